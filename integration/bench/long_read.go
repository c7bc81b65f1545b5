//go:build linux

package main

import (
	"math"
	"strconv"
)

// longRead measures SET alone, and while another client repeats KEYS * and receives all keys.
func (b *bench) longRead() {
	b.table = table{ratios: 1, columns: []string{"p99 ms", "p50 ms", "longest ms", "/s", "KEYS/s"}}
	b.inTurn(b.nodes, func(s *system) {
		s.fill(fillKeys, b.first())
		s.save("BGSAVE", s.members()...) // This keeps the log's size from triggering a snapshot.
		for range s.rounds {
			full := s.besideKeys("SET", 0)
			s.besideKeys("SET at a quarter of the pace", full/4)
		}
	}, "--snapshot-threshold", strconv.Itoa(math.MaxInt32))
}

// besideKeys returns the rate without KEYS.
func (s *system) besideKeys(what string, pace float64) (rate float64) {
	add := func(what string, got *sample, reads float64) {
		s.table.add(what, s.name, got.quantile(0.99), got.quantile(0.5), got.quantile(1), got.rate(), reads)
		s.settle()
	}
	alone := s.during(pace, func() { s.pause(s.cell) })
	add(what, alone, math.NaN())
	var reads *sample
	beside := s.during(pace, func() {
		l := s.load("KEYS *", shape{conns: 1, pipeline: 1, size: 1, keys: 1})
		l.limit = s.cell
		var err error
		if reads, err = l.run(s.ctx); err != nil {
			s.Fatal(err)
		}
	})
	add(what+", during KEYS *", beside, reads.rate())
	return alone.rate()
}
