package nodesim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// machine is a place where a node can run, with a supervisor that restarts it. world.mu guards its fields.
type machine struct {
	number int
	// apart gives the machine an address and a loopback interface of its own, and leaves raft-addr to the node.
	apart    bool
	shard    *shard
	settings map[string]string // the flags of the next start
	flags    []string          // come last, and so override all others
	volume   *volume
	on       bool     // the operator wants it to run
	process  *process // nil while none runs
	diskFull atomic.Bool
	// foreign hides the node from the clients and the checks, because the operator means it to be in another cluster.
	foreign bool
	// lastExit is why the last process has ended.
	lastExit error
	// restartFlags are those that the program has added when it restarted itself. Its supervisor does not know them.
	restartFlags []string
	// edit is the one that the operator has last made in its file or flags, or nil.
	edit *edit
	// keepsMark gives the machine a configuration file, beside which its node finds its mark again. mark has the fields of
	// the mark that the last process has left, or is nil.
	keepsMark bool
	mark      map[string]string
	// levelMax is that of server.Simulation. It stands in for the last release.
	levelMax fsm.Level

	earlier   []*volume // copies of its volume, oldest first
	unmounted []*volume // volumes that the operator has replaced by mistake
}

func (m *machine) String() string   { return fmt.Sprint("n", m.number) }
func (m *machine) respPort() int    { return 20000 + m.number }
func (m *machine) respAddr() string { return fmt.Sprint(m.ip(), ":", m.respPort()) }

func (m *machine) ip() string {
	if m.apart {
		return fmt.Sprint("192.0.2.", m.number)
	}
	return loopback
}

func (m *machine) raftAddr() string {
	if m.apart {
		return m.ip() + ":7379"
	}
	return fmt.Sprint(loopback, ":", 20100+m.number)
}

// addressFlags are those that say where the node listens.
func (m *machine) addressFlags() []string {
	if m.apart {
		return []string{"--bind=" + loopback + " " + m.ip(), fmt.Sprint("--port=", m.respPort()), "--protected-mode=no"}
	}
	return []string{"--resp-addr=" + m.respAddr(), "--raft-addr=" + m.raftAddr()}
}

func (m *machine) standalonePort() int    { return 20200 + m.number }
func (m *machine) standaloneAddr() string { return fmt.Sprint(m.ip(), ":", m.standalonePort()) }

func (m *machine) httpAPIPort() int    { return 20300 + m.number }
func (m *machine) httpAPIAddr() string { return fmt.Sprint(m.ip(), ":", m.httpAPIPort()) }

func addresses(machines ...*machine) string {
	var all []string
	for _, m := range machines {
		all = append(all, m.respAddr())
	}
	return strings.Join(all, ",")
}

// process is one run of the program.
type process struct {
	host    *host
	signals chan os.Signal
	started time.Time
	node    atomic.Pointer[cluster.Node] // nil until it serves clients
	verdict func() life.Verdict          // set before node
	gone    chan struct{}                // closed once its machine has taken the volume back

	volume *volume // the one that it has opened
	path   string  // at which it has opened that volume
	// deleted is set if that volume was deleted. newcomerDigest is that of a volume that was mounted in its place.
	deleted        bool
	newcomerDigest string
	// stalled keeps the node from applying entries, and waitsToApply is set once that has held one back.
	stalled, waitsToApply atomic.Bool
	// losesPower ends the process in the middle of its next append to the log.
	losesPower atomic.Bool
}

func (p *process) noteStart(n *cluster.Node, verdict func() life.Verdict) {
	p.verdict = verdict
	p.node.Store(n)
}

func (p *process) beforeApply() {
	for p.stalled.Load() && !p.host.isDead() {
		p.waitsToApply.Store(true)
		time.Sleep(pollPeriod)
	}
	p.waitsToApply.Store(false)
}

func (m *machine) diskSpace() (free, total uint64) {
	const diskBytes = 1 << 30
	if m.diskFull.Load() {
		return 0, diskBytes
	}
	return diskBytes, diskBytes
}

const (
	// restartDelay is how long a supervisor waits after a failure. It is enough for an election.
	restartDelay = 5 * time.Second
	// segmentBytes keeps copies of volumes cheap.
	segmentBytes = 64 << 10
)

// set changes the settings of machines for their next start. An empty value removes one.
func (w *world) set(name, value string, machines ...*machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range machines {
		m.settings[name] = value
	}
}

// start switches machines on.
func (w *world) start(machines ...*machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range machines {
		m.on = true
		w.superviseLocked(m)
	}
}

func (w *world) superviseLocked(m *machine) {
	if !m.on || m.process != nil {
		return
	}
	settings := maps.Clone(m.settings)
	if m.volume.rewound && m.volume.flagged {
		settings["old-copy"] = "yes"
	}
	var args []string
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if settings[name] != "" {
			args = append(args, "--"+name+"="+settings[name])
		}
	}
	args = append(args, m.restartFlags...)
	w.notef("%s starts with %s", m, strings.Join(args, " "))
	path := m.volume.path
	args = append(args, m.addressFlags()...)
	args = append(args, "--dir="+path,
		fmt.Sprint("--standalone-port=", m.standalonePort()), fmt.Sprint("--http-api-port=", m.httpAPIPort()),
		"--disk-reserve-bytes=1mb")
	if w.archiveDir != "" {
		args = append(args, "--archive-url="+objstore.FolderURL(w.archiveDir))
	}
	args = append(args, w.tuningFlagsLocked(m)...)
	args = append(args, w.bringMarkLocked(m)...)
	args = append(args, m.flags...)
	p := &process{host: &host{board: w.board, machine: m}, signals: make(chan os.Signal, 2), gone: make(chan struct{})}
	p.started = time.Now()
	p.volume, p.path = m.volume, path
	m.process = p
	sim := server.Simulation{
		Network: p.host, Logger: slog.New(&processLog{w: w, m: m, p: p}), Signals: p.signals,
		SegmentBytes: segmentBytes, OnStarted: p.noteStart,
		WrapLog:   func(s raft.LogStore) raft.LogStore { return watchedLog{s, w, m, p} },
		DiskSpace: m.diskSpace, BeforeApply: p.beforeApply, LevelMax: m.levelMax,
	}
	w.running.Go(func() {
		err := sim.Run(args)
		w.bury(m, p, err)
		<-p.gone
		time.Sleep(restartDelay) // A process that was cut short leaves goroutines, which may still write.
		_ = os.RemoveAll(path)
	})
}

var errKilled = errors.New("killed")

// bury ends a process at once, as SIGKILL does. Goroutines cannot be killed, so it takes the process off the network,
// gives the machine a copy of the volume as it is now, and lets the process stop on the original.
func (w *world) bury(m *machine, p *process, cause error) {
	p.host.die()
	w.stopTheWorld(func() {
		if m.process != p {
			return
		}
		w.notef("%s has ended: %v", m, cause)
		if p.newcomerDigest != "" && p.newcomerDigest != m.volume.digest() {
			w.violatef("changed another directory: %s has written into the one that was mounted while it ran", m)
		}
		if _, err := os.Stat(m.volume.notesPath()); m.volume.hasNotes && err != nil {
			w.violatef("took the operator's file: %s has moved or deleted it", m)
		}
		if p.volume != m.volume && !p.deleted {
			p.volume.path = w.copyOf(p.volume).path
		}
		w.keepMarkLocked(m, p)
		m.process = nil
		m.lastExit = cause
		m.volume = w.copyOf(m.volume)
		delay := restartDelay
		if m.on && errors.Is(cause, server.ErrRestart) {
			delay = time.Millisecond
			m.restartFlags = append(m.restartFlags, server.RestartFlags(cause)...)
		} else {
			m.restartFlags = nil
		}
		time.AfterFunc(delay, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.superviseLocked(m)
		})
		close(p.gone)
		p.signal()
	})
}

func (p *process) signal() {
	select {
	case p.signals <- syscall.SIGTERM:
	default:
	}
}

// switchOff keeps machines from being restarted, and returns their processes.
func (w *world) switchOff(machines []*machine) map[*machine]*process {
	w.mu.Lock()
	defer w.mu.Unlock()
	running := make(map[*machine]*process)
	for _, m := range machines {
		m.on = false
		m.restartFlags = nil
		if m.process != nil {
			running[m] = m.process
		}
	}
	return running
}

// kill cuts the power of machines, all in one moment.
func (w *world) kill(machines ...*machine) {
	running := w.switchOff(machines)
	for _, p := range running {
		p.host.die()
	}
	for m, p := range running {
		w.bury(m, p, errKilled)
	}
}

// stop shuts a machine down gracefully.
func (w *world) stop(m *machine) {
	if p := w.switchOff([]*machine{m})[m]; p != nil {
		p.signal()
		<-p.gone
	}
}

// nodeOf returns the node that serves on a machine, or nil.
func (w *world) nodeOf(m *machine) *cluster.Node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return m.nodeLocked()
}

func (m *machine) nodeLocked() *cluster.Node {
	if m.foreign || m.process == nil || m.process.host.isDead() {
		return nil
	}
	return m.process.node.Load()
}

// lookAt returns the node that serves on a machine, even a foreign one, and its verdict. The node may be nil.
func (w *world) lookAt(m *machine) (*cluster.Node, life.Verdict) {
	p := w.processOf(m)
	if p == nil || p.host.isDead() || p.node.Load() == nil {
		return nil, life.Verdict{}
	}
	return p.node.Load(), p.verdict()
}

// noSteps are the beginnings of messages that tell of no change in the node.
var noSteps = []string{
	"raft", "failed to", "could not", "refused a node", "another node refuses", "no known leader", "no cluster yet",
	"the leader has changed", "a node is unreachable", "a node is reachable", "this cluster has", "setting changed",
}

// logIndent sets the lines of the nodes' logs apart in the trace.
const logIndent = "  "

// processLog puts a process's log into the trace. Each of its messages is a step at which a node can be killed.
type processLog struct {
	w *world
	m *machine
	p *process
}

func (l *processLog) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo
}
func (l *processLog) WithAttrs([]slog.Attr) slog.Handler { return l }
func (l *processLog) WithGroup(string) slog.Handler      { return l }

func (l *processLog) Handle(_ context.Context, r slog.Record) error {
	if l.p.host.isDead() {
		return nil
	}
	line := r.Message
	for a := range r.Attrs {
		line += " " + a.String()
	}
	l.w.notef(logIndent+"%s %s %s", l.m, r.Level, line)
	if !slices.ContainsFunc(noSteps, func(prefix string) bool { return strings.HasPrefix(r.Message, prefix) }) {
		l.w.step(l.m, r.Message)
	}
	return nil
}

// watchedLog makes a step of every configuration that a node stores.
type watchedLog struct {
	raft.LogStore
	w *world
	m *machine
	p *process
}

func (l watchedLog) StoreLogs(entries []*raft.Log) error {
	if l.p.losesPower.Swap(false) {
		return l.tear(entries)
	}
	err := l.LogStore.StoreLogs(entries)
	l.w.noteConfigurations(l.m.shard, entries)
	for _, e := range slices.Backward(entries) {
		if e.Type == raft.LogConfiguration && !l.p.host.isDead() {
			l.w.notef("  %s stores entry %d: %v", l.m, e.Index, raft.DecodeConfiguration(e.Data).Servers)
			l.w.step(l.m, fmt.Sprint("configuration ", e.Index))
			break
		}
	}
	if l.p.host.isDead() {
		return errKilled // A killed sole voter would go on committing, and would archive what its volume lacks.
	}
	return err
}
