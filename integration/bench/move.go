//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

const (
	// The source starts with the first sourceSlots slots, and the target with the rest.
	sourceSlots = slots.Count / 2
	// movePoll is the interval at which the progress of a move is asked for.
	movePoll = 50 * time.Millisecond
	// moveStallMax is how long a migration may make no progress.
	moveStallMax = 5 * time.Minute
)

// moveOptions are the settings that only the mode "move" has.
type moveOptions struct {
	slots, fields, rate int
	valkey              string
}

func (o *moveOptions) register(fs *flag.FlagSet) {
	fs.IntVar(&o.slots, "slots", 4000, "move: number of slots, over which -keys are spread")
	fs.IntVar(&o.fields, "fields", 5_000_000, "move: fields of the one large hash")
	fs.IntVar(&o.rate, "rate", 20_000, "move: writes a second to the moving slots")
	fs.StringVar(&o.valkey, "valkey", "", "move, valkey, cost-by-command: a valkey-server of version 9 to compare with")
}

// choices adds a flag that takes some of the names, or "all". It stores their indexes in ascending order.
func choices[T ~int](fs *flag.FlagSet, to *[]T, name string, names []string, usage string) {
	allowed := "all, or some of " + strings.Join(names, ",")
	fs.Func(name, usage+": "+allowed, func(text string) error {
		chosen := strings.Split(text, ",")
		*to = nil
		for i, name := range names {
			if text == "all" || slices.Contains(chosen, name) {
				*to = append(*to, T(i))
			}
		}
		if len(*to) < len(chosen) {
			return errors.New("expected " + allowed)
		}
		return nil
	})
}

func (o *moveOptions) validate() error {
	switch {
	case o.slots < 1 || o.slots >= sourceSlots:
		return fmt.Errorf("-slots must be 1 to %d", sourceSlots-1)
	case o.fields < 0 || o.rate < 0:
		return errors.New("-fields and -rate must not be negative")
	}
	return nil
}

// pair is a cluster of two shards.
type pair interface {
	// addrs returns the RESP addresses of the nodes of each shard.
	addrs() (source, target []string)
	// migrate moves the slots, and returns when the target owns them.
	migrate()
	// finish waits until the source has deleted its copy, and returns the number of keys in each shard.
	finish() (source, target int)
}

// moves measures one move of slots under load in each system that -run selects, each alone on the machine.
func (b *bench) moves() {
	b.table = table{ratios: 1, columns: []string{"result"}}
	for _, s := range []struct {
		name    string
		applies bool
		start   func() pair
	}{
		{redoubt, true, func() pair { return b.startRedoubtPair(b.redoubtOptions(b.nodes)) }},
		{valkeyAtomic, b.move.valkey != "", b.startValkeyPair},
		{redisReshard, true, b.startReshardPair},
	} {
		if s.applies && b.only.MatchString(s.name) {
			b.scoped(func() { b.measureMove(s.name, s.start()) })
		}
	}
}

func (b *bench) fillPair(name string, p pair) (*dataset, *routes) {
	data, r := newDataset(b.move.slots, b.keys[0], b.sizes[0], b.move.fields), &routes{seeds: slices.Concat(p.addrs())}
	b.Logf("%s: writing %d keys and a hash of %d fields", name, len(data.keys), len(data.fields))
	if err := data.fill(b.ctx, r); err != nil {
		b.Fatal(err)
	}
	return data, r
}

func (b *bench) measureMove(name string, p pair) {
	_, targets := p.addrs()
	data, r := b.fillPair(name, p)
	t := b.startTraffic(data, r, targets)
	b.pause(b.cell)
	b.Logf("%s: moving %d slots", name, data.slots)
	before := t.nextPeriod()
	p.migrate()
	testcluster.AwaitWithin(b, replyTimeout, "the target serves the slots", t.arrived)
	during := t.nextPeriod()
	b.pause(b.cell)
	left, arrived := p.finish()
	after := t.nextPeriod()
	t.stop()
	b.addMoveRows(name, t, before, during, after)
	b.verifyMove(name, t, left, arrived)
	b.table.add("keys and fields verified", name, float64(len(data.keys)+len(data.fields)))
}

// verifyMove checks all data, and the numbers of keys that are left at the source and have arrived at the target.
func (b *bench) verifyMove(name string, t *traffic, left, arrived int) {
	b.Logf("%s: verifying", name)
	if err := t.verify(); err != nil {
		b.Fatalf("%s: %v", name, err)
	}
	// Each shard also has the key of one probe that stays.
	if want := len(t.data.keys) + min(1, len(t.data.fields)) + movingProbes + 1; left != 1 || arrived != want {
		b.Fatalf("%s: the source has %d keys and the target %d, not 1 and %d", name, left, arrived, want)
	}
}

func (b *bench) addMoveRows(name string, t *traffic, before, during, after *period) {
	add := func(what string, value float64) { b.table.add(what, name, value) }
	seconds := during.writes.took.Seconds()
	add("move, s", seconds)
	add("keys/s", float64(len(t.data.keys))/seconds)
	add("MiB/s of names and values", float64(t.data.bytes.Load())/(1<<20)/seconds)
	add("pause at the hand-over, p50 ms", median(t.pauses()))
	add("pause at the hand-over, worst ms", slices.Max(t.pauses()))
	add("failed writes", float64(t.failed.Load()))
	if text := t.firstFailure.Load(); text != nil {
		b.Logf("%s: the first failed write: %s", name, *text)
	}
	for i, p := range []*period{before, during, after} {
		when := []string{"before: ", "during: ", "after: "}[i]
		add(when+"writes/s", p.writes.rate())
		add(when+"moving slots, longest ms", p.writes.quantile(1))
		add(when+"other slots, p50 ms", p.staying.quantile(0.5))
		add(when+"other slots, p99 ms", p.staying.quantile(0.99))
		add(when+"other slots, longest ms", p.staying.quantile(1))
	}
}
