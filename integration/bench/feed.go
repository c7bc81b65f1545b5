//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	feedName   = "all"
	feedStream = changefeed.StreamPrefix + feedName
	// feedCostKeys is how many keys SET is compared on. -keys sizes the scan.
	feedCostKeys = 100_000
)

// feed measures what a change feed over all keys costs, how soon its readers have a write, and how its scan delays
// writes. -run picks "SET", "reader" or "scan".
func (b *bench) feed() {
	for _, part := range []struct {
		name    string
		measure func()
	}{{"SET", b.feedCost}, {"reader", b.feedDelay}, {"scan", b.feedScan}} {
		if b.only.MatchString(part.name) {
			b.scoped(part.measure)
		}
	}
}

// nextTable begins a table that is printed after the present one.
func (b *bench) nextTable(ratios int, columns ...string) {
	b.table = table{ratios: ratios, columns: columns, before: new(b.table)}
}

// feedCost compares two clusters. The one with the feed is the system "redoubt", so the ratios are its shares.
func (b *bench) feedCost() {
	b.nextTable(2, loadColumns...)
	systems := []*system{b.startRedoubt(b.nodes), b.startCluster("without a feed", b.redoubtOptions(b.nodes))}
	systems[0].ask("FEED", "CREATE", feedName)
	set := workload{name: "SET", commands: fillKeys, fill: fillKeys}
	for round := range b.rounds {
		for _, at := range b.shapes(set, b.sizes[0], min(b.keys[0], feedCostKeys)) {
			for i := range systems {
				systems[(i+round)%len(systems)].measure(set, at)
			}
		}
	}
}

func (b *bench) feedDelay() {
	b.nextTable(0, "p50 ms", "p99 ms", "the write's p50 ms", "the write's p99 ms")
	s := b.startRedoubt(b.nodes)
	s.ask("FEED", "CREATE", feedName)
	s.ask("XGROUP", "CREATE", feedStream, "g", "$")
	for range b.rounds {
		s.measureDelay("XREADGROUP", "GROUP", "g", "c", "NOACK", "BLOCK", "0", "STREAMS", feedStream, ">")
		s.measureDelay("XREAD", "BLOCK", "0", "STREAMS", feedStream, "$")
		s.ask("XGROUP", "SETID", feedStream, "g", "$")
	}
}

// measureDelay writes one key at a time, each when the reader has blocked. A record that arrives before the write's
// acknowledgement counts as no delay.
func (s *system) measureDelay(read ...string) {
	lead := s.cluster.Leader()
	reader, writer, value := lead.Dial(), lead.Dial(), filler(s.sizes[0])
	defer reader.Close()
	defer writer.Close()
	var delays, writes latencies
	for end, more := time.Now().Add(s.cell), true; more; more = time.Now().Before(end) {
		var arrived time.Time
		done := make(chan error, 1)
		go func() {
			err := refusal(reader.Do(read...))
			arrived = time.Now()
			done <- err
		}()
		for len(done) == 0 && lead.InfoInt("clients", "blocked_clients") == 0 {
			s.endIfInterrupted()
		}
		sent := time.Now()
		s.must(refusal(writer.Do("SET", "key", value)))
		acknowledged := time.Now()
		s.must(<-done)
		delays.add(arrived.Sub(acknowledged))
		writes.add(acknowledged.Sub(sent))
	}
	s.table.add("from the acknowledgement to a blocked "+read[0], s.name,
		delays.quantile(0.5), delays.quantile(0.99), writes.quantile(0.5), writes.quantile(0.99))
}

// refusal returns the error of a call, or that of its reply.
func refusal(v respclient.Value, err error) error {
	if err == nil && v.IsError() {
		return fmt.Errorf("%w: %s", errReply, v.Str)
	}
	return err
}

// feedScan measures writes before and during a scan, at half the rate that the cluster sustains beside a consumer.
func (b *bench) feedScan() {
	b.nextTable(0, "p99 ms", "longest ms", "usual p99 ms", "times the usual", "s", "SETs a second")
	s := b.startRedoubt(b.nodes, manualSnapshots...)
	s.fill(fillKeys, b.first())
	s.compact()
	s.ask("FEED", "CREATE", feedName)
	s.ask("XGROUP", "CREATE", feedStream, "g", "$")
	consuming, stop := s.consume()
	defer stop()
	pace := float64(b.pausing.pace)
	if pace == 0 {
		pace = s.during(0, func() { s.pause(s.cell) }).rate() / 2
	}
	usual := s.during(pace, func() { s.pause(s.cell) })
	what := fmt.Sprintf("scan of %d keys", b.keys[0])
	got := s.during(pace, func() {
		if scanned, ended := s.scanFeed(consuming); !ended {
			what += fmt.Sprintf(", UNFINISHED at %s", scanned)
		}
	})
	p99, usualP99 := got.quantile(0.99), usual.quantile(0.99)
	s.table.add(what, s.name, p99, got.quantile(1), usualP99, p99/usualP99, got.took.Seconds(), pace)
}

// consume reads the feed until stop is called. The context ends if it fails, as it does at a gap. It uses NOACK, since
// decoding the IDs would cost as much CPU as the server uses.
func (s *system) consume() (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(s.ctx)
	l := s.load("XREADGROUP GROUP g c NOACK COUNT 1000 BLOCK 0 STREAMS "+feedStream+" >", shape{1, 1, 1, 1})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, err := l.run(ctx)
		cancel(errors.Join(errors.New("the consumer has ended"), err))
	}()
	return ctx, func() {
		cancel(nil)
		<-ended
	}
}

// scanFeed returns when the scan has ended, or after -period-max.
func (s *system) scanFeed(consuming context.Context) (scanned string, ended bool) {
	s.ask("FEED", "SCAN", feedName)
	addr := s.members()[0].addr
	for end := time.Now().Add(s.pausing.periodMax); !ended && time.Now().Before(end); {
		s.pause(100 * time.Millisecond)
		v, err := testcluster.Ask(addr, "FEED", "INFO", feedName)
		s.must(errors.Join(err, context.Cause(consuming)))
		scanned, ended = v.Fields()["scanned-keys"], v.Fields()["scanning"] == "0"
	}
	return scanned, ended
}
