//go:build linux

package main

import (
	"math"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

const (
	seriesCount = 100
	// seriesBegin is the time of the first sample, in milliseconds since 1970. The others follow a second apart.
	seriesBegin = 1_700_000_000_000
	// seriesReads is how often each series is read, so that the time is long enough to measure.
	seriesReads = 5
)

// timeSeries compares one node with a server that loads Redis's module. Each series gets as many samples as -keys says.
func (b *bench) timeSeries() {
	b.table = table{ratios: 1, columns: []string{"for a sample"}}
	systems := b.startBuilds(1)
	if !b.pausing.alone {
		logged := b.startWithModules(withModules)
		unlogged := b.startWithModules(withModules+" and no log", "--appendonly", "no")
		systems = append(systems, logged, unlogged)
	}
	for range b.rounds {
		for _, s := range systems {
			s.measureSeries()
		}
	}
}

func seriesKey(number int) string { return "series:" + strconv.Itoa(number) }

func (s *system) measureSeries() {
	s.ask("FLUSHALL")
	for number := range seriesCount {
		s.ask("TS.CREATE", seriesKey(number))
	}
	addr := s.members()[0].addr
	c, err := load{addr: addr, limit: loadMax}.dialRESP(addr)
	s.must(err)
	defer c.close()

	samples := float64(seriesCount * s.keys[0])
	addTime := func(command string, samples float64, do func()) {
		s.table.add("CPU ns of "+command, s.name, float64(s.cpuTime(do))/samples)
	}
	addTime("TS.MADD", samples, func() { s.writeSeries(c) })
	addTime("TS.RANGE, avg 60000", seriesReads*samples, func() { s.readSeries(c, "avg", "60000") })
	addTime("TS.RANGE, max 600000", seriesReads*samples, func() { s.readSeries(c, "max", "600000") })
	s.table.add("bytes by MEMORY USAGE", s.name, s.seriesBytes()/samples)
}

// cpuTime returns what the first server uses while do runs.
func (s *system) cpuTime(do func()) time.Duration {
	members := s.members()
	before := s.usage(members)
	do()
	micros, _ := cpu(before, s.usage(members))
	return time.Duration(micros * float64(time.Microsecond))
}

// writeSeries gives each series a sample in each command. The values drift by tenths, as the readings of a sensor do.
func (s *system) writeSeries(c client) {
	rng := rand.New(rand.NewPCG(1, 2)) // All systems get the same values.
	var tenths [seriesCount]int
	for second := range s.keys[0] {
		at := strconv.FormatInt(seriesBegin+1000*int64(second), 10)
		words := []string{"TS.MADD"}
		for number := range tenths {
			tenths[number] += int(math.Round(rng.NormFloat64()))
			value := strconv.FormatFloat(20+float64(tenths[number])/10, 'f', 1, 64)
			words = append(words, seriesKey(number), at, value)
		}
		c.add(words)
		if (second+1)%s.pipelines[0] == 0 {
			s.must(c.flush())
		}
	}
	s.must(c.flush())
}

func (s *system) readSeries(c client, aggregator, bucket string) {
	for i := range seriesReads * seriesCount {
		c.add([]string{"TS.RANGE", seriesKey(i % seriesCount), "-", "+", "AGGREGATION", aggregator, bucket})
		s.must(c.flush())
	}
}

func (s *system) seriesBytes() (sum float64) {
	addr := s.members()[0].addr
	for number := range seriesCount {
		v, err := testcluster.Ask(addr, "MEMORY", "USAGE", seriesKey(number))
		s.must(err)
		sum += float64(v.Int)
	}
	return sum
}
