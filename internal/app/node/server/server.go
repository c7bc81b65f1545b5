package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/node/gctuner"
	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/app/node/takeover"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/base/process/sdnotify"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/rename"
)

// LoadConfig reads the file and the flags. The error lists every problem, and warnings are returned even on error.
func LoadConfig(flags *pflag.FlagSet, file string) (cfg *config.Config, warnings []config.Warning, err error) {
	cfg = config.New()
	if file != "" {
		warnings, err = cfg.ParseFile(file)
	}
	more, err := CompleteConfig(cfg, flags, err)
	return cfg, append(warnings, more...), err
}

// CompleteConfig applies the flags and the environment, and checks the result. Its error includes that of the file.
func CompleteConfig(cfg *config.Config, flags *pflag.FlagSet, fileError error) ([]config.Warning, error) {
	warnings, flagError := cfg.ApplyFlags(flags)
	_, userError := auth.ConfiguredUsers(cfg, commandTable())
	_, renameError := rename.Parse(cfg, commandTable())
	err := config.JoinErrors(fileError, flagError, userError, renameError)
	if err == nil {
		err = cfg.ResolveAuto(autoEvidence(cfg).Find)
	}
	if err == nil {
		err = cfg.Validate()
	}
	return warnings, err
}

// Run runs a node with the results of LoadConfig until it is told to stop or fails. The process must then exit.
func Run(cfg *config.Config, warnings []config.Warning, version string) error {
	return run(&process{cfg: cfg, program: program{version: version}}, warnings)
}

func run(p *process, warnings []config.Warning) error {
	cfg := p.cfg
	if err := p.checkDir(cfg); err != nil {
		return err
	}
	if err := applyFirstStartDefaults(cfg); err != nil {
		return err
	}
	// A closed terminal or log pipe must not kill the server.
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE)
	logs, err := openLogs(cfg)
	if err != nil {
		return err
	}
	if text := config.Summary(warnings); text != "" {
		logs.slog.Warn(text)
	}
	cautions := Cautions(cfg)
	if p.program.single != nil {
		cautions = append(cautions, p.program.single.Cautions...)
	}
	for _, text := range cautions {
		logs.slog.Warn(text)
	}
	limitThreads(int(cfg.Int("io-threads")))
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	memory := sysinfo.MemoryLimit()
	limitHeap(logs.slog, memory)
	signals := make(chan os.Signal, 2)
	p.logs, p.signals = logs, signals
	// Nothing waits for the tuner: the exit must not be delayed by a collection of a large heap.
	go gctuner.Run(ctx, p.describeToTuner)
	defer heaproom.Watch(gctuner.HeapLimit(sysinfo.MachineMemory()), p.dataBytes)()
	// Nothing waits for this either, since it may itself wait for a state machine that hangs.
	go p.followMemoryLimit(ctx, memory, sysinfo.ReadMemoryLimit)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	switch err = p.serve(); {
	case storage.IsDiskFull(err):
		return awaitDiskSpace(cfg, logs, signals, err)
	case errors.Is(err, ErrRestart):
		return fmt.Errorf("%w, but could not: %w", err, reexec(RestartFlags(err)...))
	}
	return err
}

// ErrRestart ends a node that has changed its data directory, and is to run again as a new process.
var ErrRestart = errors.New("the node is to start again")

// RestartFlags returns the flags that a node adds to its earlier ones when it runs again after an ErrRestart.
func RestartFlags(err error) []string {
	if errors.Is(err, errOldCopyTookOver) {
		return []string{"--old-copy=no"}
	}
	return nil
}

// process is what a node gets from the program that runs it.
type process struct {
	cfg     *config.Config
	logs    *logs
	program program
	signals chan os.Signal
	sim     Simulation // the zero value outside of simulations
	// current is nil until a server begins to open its node.
	current atomic.Pointer[server]
}

// program says which build runs the node, and under which name.
type program struct {
	version string
	single  *Single // nil unless the node stands in for one Redis
}

// serve starts a node, and returns when it has stopped.
func (p *process) serve() error {
	log := p.logs.slog
	var s *server
	var err error
	startEnded := make(chan struct{})
	if !awaitStart(p.signals, func() { s, err = p.start(); close(startEnded) }) {
		log.Info("stopping before the node has started")
		go func() { // A real process exits first, but a simulated one must leave nothing running.
			<-startEnded
			if err == nil {
				s.abort()
			}
		}()
		return nil
	}
	if err != nil {
		p.logs.logFatal("not started", err)
		return err
	}
	if p.sim.OnStarted != nil {
		p.sim.OnStarted(s.node, s.member.Verdict)
	}
	sdnotify.Send(notifyReady, log)
	select {
	case sig := <-p.signals:
		log.Info("stopping", "signal", sig.String())
	case <-s.stop:
		log.Info("stopping", "by", "SHUTDOWN")
	case err := <-s.fatal:
		return s.endAfter(err)
	}
	sdnotify.Send(notifyStopping, log)
	// A second signal or a stalled disk cuts the graceful shutdown short. The goroutine then ends with the process.
	stopped := make(chan error, 1)
	go func() { stopped <- s.shutdown() }()
	select {
	case err = <-stopped:
	case <-p.signals:
		err = errors.New("stopped immediately by a second signal")
	case err = <-s.fatal:
		p.logs.logFatal("stopping immediately", err)
	}
	return err
}

// endAfter stops a node that cannot go on. Some causes are followed by work on the closed data directory and a restart.
func (s *server) endAfter(cause error) error {
	var pin *dirpin.Pin
	if leadsToRestart(cause) { // After any other cause the disk may hang.
		pin = dirpin.New(s.dir.Path()) // The check below shows that this is the node's own directory.
		defer pin.Close()
	}
	if misplaced := s.checkPlace(); misplaced != nil {
		s.holdData(cause, misplaced)
		return nil
	}
	if pin == nil {
		s.abort()
		s.logs.logFatal("stopped", cause)
		return cause
	}
	// Only the directory itself, while it is open, can tell an earlier copy of its own files.
	checkDir := func() error { return cmp.Or(pin.Check(), dirpin.Refusal(s.dir.Misplaced())) }
	err := s.prepareRestart(cause, checkDir)
	if errors.Is(err, ErrRestart) {
		err = cmp.Or(checkDir(), err) // The new process would take whatever the path leads to.
	}
	if !errors.Is(err, ErrRestart) {
		s.logs.logFatal("stopped", err)
	}
	return err
}

func leadsToRestart(cause error) bool {
	_, isOrder := errors.AsType[*takeover.Order](cause)
	return isOrder || join.Restarts(cause)
}

// prepareRestart stops the node, and returns ErrRestart if it may run again. Stopping can take seconds, in which
// another directory may take the place of its own, and checkDir then fails.
func (s *server) prepareRestart(cause error, checkDir func() error) error {
	if order, ok := errors.AsType[*takeover.Order](cause); ok {
		return s.restartFor(order, checkDir)
	}
	s.abort()
	return cmp.Or(s.newJoiner(checkDir).Conclude(cause), ErrRestart)
}

// describeToTuner may be called from any goroutine, at any time.
func (p *process) describeToTuner() gctuner.Node {
	s := p.current.Load()
	if s == nil {
		return gctuner.Node{}
	}
	node, progress := s.opened.Load(), s.warmUp.tracker.Progress()
	return gctuner.Node{
		DataBytes: uint64(p.dataBytes()), Leading: node != nil && node.Leading(),
		Starting: node == nil || s.stillLoads(progress), SnapshotRead: uint64(progress.SnapshotRead),
	}
}

// dataBytes returns the heap that the dataset takes, or 0 until the snapshot is loaded.
func (p *process) dataBytes() int64 {
	if s := p.current.Load(); s != nil && s.opened.Load() != nil {
		return s.opened.Load().Machine().HeldMemory()
	}
	return 0
}

// startGracePeriod is how long a stop signal waits for a start in progress.
const startGracePeriod = time.Second

// awaitStart runs start and reports whether it finished. A signal that arrives meanwhile stays in the channel, so that
// a node that has just begun to serve stops gracefully. A long replay or a hung disk cannot be interrupted, so after
// startGracePeriod the goroutine is left to end with the process. The data is then as after a crash.
func awaitStart(signals chan os.Signal, start func()) bool {
	done := make(chan struct{})
	go func() { start(); close(done) }()
	select {
	case <-done:
		return true
	case sig := <-signals:
		select {
		case signals <- sig:
		default: // Later signals have filled the channel.
		}
	}
	select {
	case <-done:
		return true
	case <-time.After(startGracePeriod):
		return false
	}
}

// limitThreads lowers GOMAXPROCS to n. Zero means no limit.
func limitThreads(n int) {
	if 0 < n && n < runtime.GOMAXPROCS(0) {
		runtime.GOMAXPROCS(n)
	}
}

// shutdown transfers leadership, answers in-flight requests and stops the node.
func (s *server) shutdown() error {
	s.stopping.Store(true)
	s.awaitQuorum()
	s.node.SetStopping(cluster.StopLeaving)
	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.Duration("handover-timeout-ms"))
	defer cancel()
	if s.node.Leading() {
		if err := s.node.TransferLeadership(ctx, ""); err != nil {
			s.log.Info("leadership transfer failed", "err", err)
		}
	}
	s.resp.AwaitDrained()
	s.resp.Close(s.cfg.Duration("shutdown-timeout"))
	return s.closeAll()
}

// abort stops the node after a failure, without transferring leadership or waiting long. The disk may be stuck, and
// a goroutine that a failed write has ended may still hold the lock that clients wait for.
func (s *server) abort() {
	done := make(chan struct{})
	go func() {
		s.resp.Close(abortTimeout)
		_ = s.closeAll()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(3 * abortTimeout):
	}
}

const abortTimeout = time.Second

func (s *server) closeAll() error {
	s.member.Close()
	var errs []error
	s.closeOnce.Do(func() {
		if s.http != nil {
			errs = append(errs, s.http.Close())
		}
		if s.node != nil {
			errs = append(errs, s.node.Close())
		}
		if s.shards != nil {
			s.shards.Close()
		}
		s.stopBackground()
		s.spawned.Wait()
		if s.transport != nil {
			errs = append(errs, s.transport.Close())
		}
		if s.peerPort != nil {
			errs = append(errs, s.peerPort.Key.Close())
		}
		errs = append(errs, s.dir.Close())
	})
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	return nil
}
