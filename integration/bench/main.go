//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the program at once
	switch err := run(ctx, os.Args[1:], os.Stdout, os.Stderr); {
	case errors.Is(err, flag.ErrHelp):
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// bench is a run of the program.
type bench struct {
	options
	testcluster.T
	ctx      context.Context
	progress io.Writer
	table    table
}

// options are the settings of a run.
type options struct {
	mode                          string
	conns, pipelines, sizes, keys []int
	nodes, rounds, failures       int
	cell, rest                    time.Duration
	only                          *regexp.Regexp
	extra                         extraFlags
	dir, out                      string
	topology                      topologyOptions
	peers                         peerOptions
	move                          moveOptions
	search                        searchOptions
	pausing                       pauseOptions
}

// topologyOptions say how many shards there are, and how far apart the processes are.
type topologyOptions struct {
	shards    int
	roundTrip time.Duration
}

// extraFlags are passed on to the processes of Redoubt.
type extraFlags struct{ server, proxy []string }

// peerOptions name the programs that a mode compares with.
type peerOptions struct {
	modules  []string
	baseline string
}

// A mode is a kind of measurement with its default flags. A mode that needs one value uses the first of a list.
type mode struct {
	measure                       func(*bench)
	conns, pipelines, sizes, keys []int
	cell                          time.Duration
}

var modes = map[string]mode{
	"matrix":      {(*bench).compare, []int{1, 50, 200}, []int{1, 16}, []int{3, 256}, []int{100_000}, 1800 * time.Millisecond},
	"commands":    {(*bench).compare, []int{50}, []int{1}, []int{3}, []int{100_000}, time.Second},
	"collections": {(*bench).compare, []int{1}, []int{100}, []int{3}, []int{1000, 1_000_000}, 200 * time.Millisecond},
	"distance":    {(*bench).distance, []int{1, 5, 50}, []int{1}, []int{3}, []int{10_000}, time.Second},
	"idle":        {(*bench).idle, []int{0, 1000}, []int{1}, []int{3}, []int{100_000}, time.Second},
	"memory":      {(*bench).memory, []int{50}, []int{1}, []int{100}, []int{1_000_000}, time.Second},
	"data-sets":   {(*bench).measureDataSets, []int{50}, []int{1}, []int{100}, []int{1000, 2_000_000, 20_000_000}, 20 * time.Second},
	"sizing":      {(*bench).sizing, []int{50}, []int{1}, []int{256}, []int{250_000, 1_000_000, 4_000_000}, time.Second},
	"pauses":      {(*bench).pauses, []int{50}, []int{1}, []int{256}, []int{2_000_000}, 3 * time.Second},
	"snapshot":    {pausesOf("snapshot"), []int{50}, []int{1}, []int{256}, []int{2_000_000}, 3 * time.Second},
	"long-read":   {pausesOf("KEYS"), []int{50}, []int{1}, []int{256}, []int{2_000_000}, 3 * time.Second},
	"failover":    {(*bench).failover, []int{4}, []int{1}, []int{3}, []int{1000}, time.Second},
	"regions":     {(*bench).betweenRegions, []int{4}, []int{1}, []int{3}, []int{1000}, time.Second},
	"big":         {(*bench).big, []int{10}, []int{1}, []int{100}, []int{10_000_000}, time.Second},
	"move":        {(*bench).moves, []int{4}, []int{1}, []int{100}, []int{1_000_000}, 3 * time.Second},
	"valkey":      {(*bench).besideValkey, []int{50}, []int{1}, []int{3}, []int{100_000}, 2 * time.Second},
	"as-deployed": {measure: (*bench).asDeployed, cell: time.Second},
	"proxy":       {measure: (*bench).throughProxy, cell: time.Second},
	"jobs":        {measure: (*bench).jobsThroughProxy, cell: 2 * time.Second},
	"network":     {(*bench).readsOverNetwork, []int{1}, []int{1}, []int{256}, []int{1000}, 2 * time.Second},
	"zones":       {(*bench).acrossZones, []int{1}, []int{1}, []int{100}, []int{1000}, time.Second},
	"features":    {(*bench).features, []int{1}, []int{1}, []int{100}, []int{300_000}, 400 * time.Millisecond},
	"routing":     {(*bench).routing, []int{50}, []int{1}, []int{256}, []int{10_000}, 700 * time.Millisecond},
	"modules":     {(*bench).besideModules, []int{50}, []int{1, 16}, []int{10}, []int{1_000_000}, 2 * time.Second},
	"series":      {(*bench).timeSeries, []int{1}, []int{50}, []int{3}, []int{10_000}, time.Second},
	"search":      {(*bench).searches, []int{50}, []int{1}, []int{3}, []int{1_000_000}, 3 * time.Second},
	"archive":     {(*bench).archive, []int{50}, []int{1, 16}, []int{100}, []int{100_000}, 5 * time.Second},
	"feed":        {(*bench).feed, []int{50}, []int{1, 16}, []int{100}, []int{2_000_000}, 2 * time.Second},
	"restore":     {(*bench).restore, []int{50}, []int{1}, []int{100}, []int{2_000_000}, time.Second},
	"undo":        {(*bench).undo, []int{50}, []int{1}, []int{100}, []int{5_000_000}, time.Second},
	"http":        {(*bench).httpAPI, []int{50}, []int{1, 16}, []int{100}, []int{100_000}, 2 * time.Second},
	"sites":       {(*bench).sites, []int{50}, []int{1}, []int{100}, []int{100_000}, 5 * time.Second},
	"shards":      {(*bench).shardCost, []int{50}, []int{1, 16}, []int{3}, []int{100_000}, 500 * time.Millisecond},

	"cost-by-command":     {measure: (*bench).costByCommand, cell: 200 * time.Millisecond},
	"one-connection":      {measure: (*bench).oneConnection, pipelines: []int{100}, cell: 700 * time.Millisecond},
	"work-over-a-network": {measure: (*bench).workOverNetwork},
}

func parseOptions(args []string, errOut io.Writer) (o options, err error) {
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.SetOutput(errOut)
	fs.StringVar(&o.mode, "mode", "matrix", "what is measured: "+strings.Join(slices.Sorted(maps.Keys(modes)), ", "))
	quick := fs.Bool("quick", false, "matrix, valkey: fewer or shorter measurements")
	numbers(fs, &o.conns, "conns", "numbers of connections")
	numbers(fs, &o.pipelines, "pipelines", "commands in flight on each connection")
	numbers(fs, &o.sizes, "sizes", "bytes of a value")
	numbers(fs, &o.keys, "keys", "numbers of keys, of members of a collection, or of samples of a series")
	fs.IntVar(&o.nodes, "nodes", 3, "number of nodes for Redoubt, replicated Redis and etcd")
	fs.IntVar(&o.rounds, "rounds", 3, "how often each thing is measured; the median counts")
	fs.IntVar(&o.failures, "failures", 20, "failover: how many leaders are killed, and how many hand over")
	fs.DurationVar(&o.cell, "cell", 0, "how long one measurement takes (default: the mode's)")
	fs.DurationVar(&o.rest, "rest", 10*time.Second, "idle, shards, archive: how long the nodes are idle; regions: the time between two transfers; zones: the time in which the proxy chooses its way; data-sets: the same, after the fill; memory: the pause between the fill and the second sample")
	fs.DurationVar(&o.topology.roundTrip, "round-trip", 20*time.Millisecond, "network, work-over-a-network: the distance between any two of the application and the nodes")
	only := fs.String("run", "", "only the workloads whose names or row titles match this regular expression; move: the systems; pauses, data-sets: the events")
	fs.StringVar(&o.dir, "dir", "data/bench", "where the data goes; a real disk")
	binary := fs.String("redoubt", "", "the redoubt program (default: built from the module)")
	serverArgs := fs.String("server-args", "", "further flags for every Redoubt node")
	proxyArgs := fs.String("proxy-args", "", "proxy, jobs, network, zones, features, one-connection, work-over-a-network: further flags for the proxy, but not for that of -baseline")
	fs.StringVar(&o.out, "o", "", "file that the table is written to as well")
	fs.IntVar(&o.topology.shards, "shards", 16, "shards: how many there are, the measured one included")
	fs.StringVar(&o.peers.baseline, "baseline", "", "matrix, commands, cost-by-command, as-deployed, proxy, jobs, network, zones, one-connection, work-over-a-network, routing, shards, data-sets, failover, regions, series: another redoubt program to compare with")
	fs.Func("module", "modules, series: a module that the server of -valkey loads; may be repeated", func(path string) error {
		o.peers.modules = append(o.peers.modules, path)
		return nil
	})
	o.move.register(fs)
	o.search.register(fs)
	o.pausing.register(fs)
	if err := fs.Parse(args); err != nil {
		return o, err
	}
	m, known := modes[o.mode]
	switch {
	case fs.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	case !known:
		return o, fmt.Errorf("-mode is one of %s, got %q", strings.Join(slices.Sorted(maps.Keys(modes)), ", "), o.mode)
	case o.nodes < 1 || o.rounds < 1 || o.failures < 1 || o.cell < 0 || o.rest < 0 || o.topology.roundTrip < 0:
		return o, errors.New("-nodes, -rounds and -failures must be at least 1, and -cell, -rest and -round-trip must not be negative")
	case o.topology.shards < 2:
		return o, errors.New("-shards must be at least 2")
	}
	if err := o.move.validate(); err != nil {
		return o, err
	}
	if *quick && o.mode == "matrix" {
		m.sizes, m.cell = []int{3}, 400*time.Millisecond
	}
	if *quick && o.mode == "valkey" {
		m.cell = 800 * time.Millisecond
	}
	for list, usual := range map[*[]int][]int{&o.conns: m.conns, &o.pipelines: m.pipelines, &o.sizes: m.sizes, &o.keys: m.keys} {
		if *list == nil {
			*list = usual
		}
	}
	o.cell, o.extra.server = cmp.Or(o.cell, m.cell), strings.Fields(*serverArgs)
	o.extra.proxy = strings.Fields(*proxyArgs)
	if *binary != "" {
		err = os.Setenv("REDOUBT_BIN", *binary) // testcluster takes it from there
	}
	if err == nil {
		o.only, err = regexp.Compile(*only)
	}
	return o, err
}

// numbers adds a flag that takes a list such as "1,50,200".
func numbers(fs *flag.FlagSet, to *[]int, name, usage string) {
	fs.Func(name, usage+", with commas (default: the mode's)", func(text string) error {
		*to = nil
		for field := range strings.SplitSeq(text, ",") {
			n, err := strconv.Atoi(strings.TrimSpace(field))
			if err != nil || n < 1 || n > numberMax {
				return fmt.Errorf("numbers from 1 to %d", numberMax)
			}
			*to = append(*to, n)
		}
		return nil
	})
}

const numberMax = 100_000_000

func run(ctx context.Context, args []string, out, progress io.Writer) error {
	o, err := parseOptions(args, progress)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return err
	}
	b, head := &bench{options: o, ctx: ctx, progress: progress}, ""
	failed := testcluster.Run(o.dir, progress, func(t testcluster.T) {
		b.T = t
		head = b.describe("go run ./integration/bench " + strings.Join(args, " "))
		modes[o.mode].measure(b)
	})
	if len(b.table.rows) == 0 {
		return failed
	}
	text := head + b.table.String() // Partial results are printed after a failure too.
	_, err = io.WriteString(out, text)
	if o.out != "" {
		err = errors.Join(err, os.WriteFile(o.out, []byte(text), 0o644))
	}
	return errors.Join(failed, err)
}

// scoped runs f and then stops the servers that f started.
func (b *bench) scoped(f func()) {
	outer := b.T
	err := testcluster.Run(b.dir, b.progress, func(t testcluster.T) {
		b.T = t
		f()
	})
	b.T = outer
	if err != nil {
		b.Error(err)
	}
	b.endIfInterrupted()
}

func (b *bench) endIfInterrupted() {
	if b.ctx.Err() != nil {
		b.Fatal("interrupted")
	}
}

func (b *bench) pause(d time.Duration) {
	select {
	case <-time.After(d):
	case <-b.ctx.Done():
		b.Fatal("interrupted")
	}
}
