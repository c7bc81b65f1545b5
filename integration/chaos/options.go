package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/fault"
	"github.com/redoubtdb/redoubt/integration/chaos/workload"
	"github.com/redoubtdb/redoubt/internal/testkit/writebehind"
)

// options are the settings of a run.
type options struct {
	minutes           float64
	zoneRoundTrip     time.Duration
	once, evicts      bool
	namesCache, elle  bool
	nodes, shards     int
	faults, workloads []string
	modes             []string
	seed              uint64
	rate, clients     int
	memoryMiB         int64
	dir, binary       string
	toolBinary        string
	control           string
	flags             []string // server flags
	replayArgs        []string // the flags that reproduce this run, including the seed
}

// Limits on flag values.
const (
	minutesMax = 24 * 60
	nodesMin   = 3
	nodesMax   = 7
	shardsMax  = 8
)

func parseOptions(args []string, errOut io.Writer) (options, error) {
	var o options
	fs := flag.NewFlagSet("chaos", flag.ContinueOnError)
	fs.SetOutput(errOut)
	fs.Float64Var(&o.minutes, "minutes", 10, "how long to inject faults")
	fs.BoolVar(&o.once, "once", false, "inject each kind of fault once, for the shortest time, and then stop")
	fs.IntVar(&o.nodes, "nodes", 3, "number of nodes in each shard")
	fs.IntVar(&o.shards, "shards", 1, "number of shards, between which the slots of the workloads keep moving")
	fs.DurationVar(&o.zoneRoundTrip, "zones", 0,
		"`round trip` between three zones, such as 2ms; the nodes are spread over the zones, and each zone has a proxy")
	faults := fs.String("faults", "", "comma-separated faults: all, operator, "+strings.Join(fault.Kinds(), ", ")+" (default all)")
	workloads := fs.String("workloads", "",
		"comma-separated workloads: all, "+strings.Join(workload.Names(), ", ")+" (default all)")
	inModes := fs.String("modes", "",
		"comma-separated cluster modes: all, none, "+strings.Join(modeNames(), ", ")+" (default: drawn from the seed; for a control none)")
	fs.Uint64Var(&o.seed, "seed", 0, "random seed, which repeats the choices of a run but not its timing; 0 picks one")
	fs.IntVar(&o.rate, "rate", 0, "operations per second per workload; 0 for no limit")
	fs.IntVar(&o.clients, "clients", 0, "concurrent clients per workload; 0 for the default")
	fs.Int64Var(&o.memoryMiB, "memory", 400, "memory limit of each node in `MiB`; 0 for none")
	fs.BoolVar(&o.evicts, "evict", false, "make the nodes a small cache that evicts; only the workload "+workload.WriteBehind+" runs")
	fs.BoolVar(&o.namesCache, "evict-keys", false, "like -evict, but with maxmemory-evict-keys, so that no other key may go")
	logStore := fs.String("log-store", "", "the nodes' log-store, if not the default")
	fs.StringVar(&o.dir, "o", "", "`directory` for logs and histories (default: a temporary one, kept on failure)")
	fs.BoolVar(&o.elle, "elle", false, "write the history of the workload append to "+elleFile+" in -o, for Jepsen's checker Elle")
	fs.StringVar(&o.binary, "binary", "", "redoubt binary to test instead of a fresh build")
	fs.StringVar(&o.toolBinary, "tool-binary", "", "absolute `path` of another binary for the operator's commands")
	fs.StringVar(&o.control, "control", "", "a negative control: "+strings.Join(controlNames(), ", "))
	if err := fs.Parse(args); err != nil {
		return o, err
	}
	if fs.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", fs.Arg(0))
	}
	set := make(map[string]bool)
	fs.Visit(func(f *flag.Flag) {
		set[f.Name] = true
		if f.Name != "o" && f.Name != "binary" && f.Name != "seed" {
			o.replayArgs = append(o.replayArgs, "-"+f.Name+"="+f.Value.String())
		}
	})
	o.faults, o.workloads = strings.Split(cmp.Or(*faults, "all"), ","), strings.Split(cmp.Or(*workloads, "all"), ",")
	for o.seed == 0 {
		o.seed = rand.Uint64() >> 32 // short enough to be typed
	}
	switch {
	case *inModes == "none" || *inModes == "" && o.control != "":
	case *inModes == "":
		o.modes = drawModes(o.seed)
	case *inModes == "all":
		o.modes = modeNames()
	default:
		o.modes = strings.Split(*inModes, ",")
	}
	if o.zoneRoundTrip > 0 && !o.proxied() {
		o.modes = append(o.modes, modeProxy)
	}
	if err := o.applyControl(set); err != nil {
		return o, err
	}
	if o.evicts || o.namesCache {
		o.makeCache(set)
	}
	if *logStore != "" {
		o.flags = append(slices.Clone(o.flags), "--log-store", *logStore)
	}
	return o, o.complete()
}

// cacheFaults are the default of -evict. Many others write values that such a cache has no room for.
var cacheFaults = []string{"kill9-leader", "kill9-one", "kill9-all", "pause-leader", "transfer", "partition-leader", "power-cut-all"}

// emptyNodeBytes is the used_memory of a node without keys.
const emptyNodeBytes = 512 << 10

// makeCache carries out -evict. The policy spares the keys without a deadline, by which the faults probe the nodes.
func (o *options) makeCache(set map[string]bool) {
	limit := strconv.Itoa(emptyNodeBytes + writebehind.MemoryBytes)
	o.flags = append(slices.Clone(o.flags), "--maxmemory", limit)
	if o.namesCache {
		o.flags = append(o.flags, "--maxmemory-evict-keys", workload.Tag(workload.WriteBehind)+":*")
	} else {
		o.flags = append(o.flags, "--maxmemory-policy", "volatile-lru")
	}
	o.workloads = []string{workload.WriteBehind}
	o.memoryMiB = 0 // A memory limit may bring a maxmemory of its own.
	if !set["faults"] {
		o.faults = cacheFaults
	}
}

func (o *options) complete() error {
	if slices.Contains(o.workloads, "all") {
		o.workloads = slices.DeleteFunc(workload.Names(), o.lacksProxyFor)
	}
	o.replayArgs = append(o.replayArgs, "-seed", strconv.FormatUint(o.seed, 10))
	switch {
	case o.minutes <= 0 || o.minutes > minutesMax:
		return fmt.Errorf("-minutes must be more than 0 and at most %d", minutesMax)
	case o.nodes < nodesMin || o.nodes > nodesMax:
		return fmt.Errorf("-nodes must be %d to %d", nodesMin, nodesMax)
	case o.shards < 1 || o.shards > shardsMax:
		return fmt.Errorf("-shards must be 1 to %d", shardsMax)
	case o.rate < 0 || o.clients < 0 || o.memoryMiB < 0 || o.zoneRoundTrip < 0:
		return errors.New("-rate, -clients, -memory and -zones must not be negative")
	case o.elle && (o.dir == "" || !slices.Contains(o.workloads, "append")):
		return errors.New("-elle needs -o and the workload append")
	}
	for _, w := range o.workloads {
		if !slices.Contains(workload.Names(), w) {
			return fmt.Errorf("unknown workload %q; choose from: all, %s", w, strings.Join(workload.Names(), ", "))
		}
		if o.lacksProxyFor(w) {
			return fmt.Errorf("the workload %s needs the mode %s", w, modeProxy)
		}
	}
	flags, err := modeFlags(o.modes)
	if err != nil {
		return err
	}
	o.flags = append(slices.Clone(o.flags), flags...)
	_, _, err = fault.Choose(o.faults, o.sharded())
	return err
}

func (o *options) lacksProxyFor(name string) bool { return workload.TestsProxy(name) && !o.proxied() }

// args returns the arguments for the process inside the namespaces.
func (o *options) args() []string {
	return append(slices.Clone(o.replayArgs), "-o", o.dir, "-binary", o.binary)
}

// command returns a command line that repeats the run.
func (o *options) command() string {
	line := "go run ./integration/chaos " + strings.Join(o.replayArgs, " ")
	if o.elle {
		line += " -o DIRECTORY"
	}
	return line
}

func (o *options) sharded() bool { return o.shards > 1 }

// tags returns the hash tags of the workloads.
func (o *options) tags() (out []string) {
	for _, name := range o.workloads {
		out = append(out, workload.Tags(name)...)
	}
	return out
}

func (o *options) duration() time.Duration { return time.Duration(o.minutes * float64(time.Minute)) }
