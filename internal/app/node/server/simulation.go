package server

import (
	"log/slog"
	"net/netip"
	"os"
	"time"

	"github.com/hashicorp/raft"
	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/app/node/ownaddr"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
)

// Simulation stands in for the operating system, so that many nodes can run in one process under virtual time. All that
// a node decides, from its start to its end, is the same code as in Run.
type Simulation struct {
	Network network.Network
	Logger  *slog.Logger
	// Signals stops the node as SIGTERM does. It must have room for two.
	Signals chan os.Signal
	// SegmentBytes and WrapLog are those of storage.Options.
	SegmentBytes int
	WrapLog      func(raft.LogStore) raft.LogStore
	// DiskSpace returns the free and total bytes that the node finds on its disk.
	DiskSpace func() (free, total uint64)
	// BeforeApply is called before the node applies entries, and holds no lock. It may block.
	BeforeApply func()
	// LevelMax, unless it is 0, keeps the node from beginning a cluster above that level, and from raising one.
	LevelMax fsm.Level
	// OnStarted is called once the node serves clients. Any goroutine may call verdict.
	OnStarted func(n *cluster.Node, verdict func() life.Verdict)
}

// storage returns a data directory as the node is to see it. Outside of simulations that is the directory itself.
func (sim Simulation) storage(dir storageAdapter) cluster.Storage {
	if sim.DiskSpace == nil {
		return dir
	}
	return simulatedStorage{dir, sim}
}

// levelMax returns cluster.Directory.LevelMax. Outside of simulations that is own.
func (sim Simulation) levelMax(own func() fsm.Level) func() fsm.Level {
	if sim.LevelMax == 0 {
		return own
	}
	return func() fsm.Level { return sim.LevelMax }
}

// isLocal reports whether an address is this machine's. A simulation must not depend on the real machine's addresses.
func (sim Simulation) isLocal(ip netip.Addr) bool {
	if sim.Network != nil {
		return ip.IsLoopback()
	}
	return ownaddr.IsLocal(ip)
}

// source is ownaddr.Source. A simulated machine has one address, and so no routes to choose from.
func (sim Simulation) source(to netip.Addr) (netip.Addr, bool) {
	if sim.Network != nil {
		return netip.Addr{}, false
	}
	return ownaddr.Source(to)
}

type simulatedStorage struct {
	storageAdapter
	sim Simulation
}

var _ cluster.ApplyDelayer = simulatedStorage{}

func (s simulatedStorage) DelayApply() { s.sim.BeforeApply() }

func (s simulatedStorage) DiskSpace() (free, total uint64, err error) {
	free, total = s.sim.DiskSpace()
	return free, total, nil
}

// CommandTable returns the table of the simulated nodes, for a proxy in the same process, which may build only one.
func CommandTable() *command.Table { return commandTable() }

// Run runs a node with the flags of "redoubt server" until it stops. After ErrRestart the caller must run it again,
// and add RestartFlags.
func (sim Simulation) Run(args []string) error {
	p, err := sim.newProcess(args)
	if err != nil {
		return err
	}
	return p.serve()
}

func (sim Simulation) newProcess(args []string) (*process, error) {
	flags := pflag.NewFlagSet("server", pflag.ContinueOnError)
	config.BindFlags(flags)
	file := flags.String("config", "", "")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	cfg, _, err := LoadConfig(flags, *file)
	if err != nil {
		return nil, err
	}
	if err := applyFirstStartDefaults(cfg); err != nil {
		return nil, err
	}
	l := &logs{slog: sim.Logger, level: new(slog.LevelVar)}
	l.raftLog, l.raft = newRaftLog(l.slog, time.Now)
	_ = l.setLevel("", cfg.String("loglevel")) // It never fails.
	return &process{cfg: cfg, logs: l, program: program{version: "simulated"}, signals: sim.Signals, sim: sim}, nil
}
