// Package settingsync is a node's part in the settings and the password that its cluster keeps in the log (ADR 93). It
// puts the kept values into effect, reports the node's configuration, and on the leader lets edits and agreed values
// take effect. Package keptsettings has the rules. Eviction and the archive read the state machine themselves.
package settingsync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/auth"
)

// Node is the node whose settings are kept. Any goroutine may call its methods.
type Node interface {
	// OnKeptSettings, SettingsContext and AppliedUsers are those of fsm.Machine.
	OnKeptSettings(listen func(*keptsettings.State))
	SettingsContext() keptsettings.Context
	AppliedUsers() *acl.Users
	// CaughtUp reports whether the node has applied all that was committed before its start.
	CaughtUp() bool
	Leading() bool
	// Voters returns instances.
	Voters() []string
	// Propose completes a proposal, also on a follower.
	Propose(p *command.Proposal)
	// AuditEdit notes that an edit of some nodes has taken effect with the entry at index.
	AuditEdit(name, value, nodes string, index uint64)
	// UpdateKept is that of resp.Server.
	UpdateKept(auth.Kept)
}

// Shards reaches the other shards, if there are any. Only the leader calls its methods, which shard.Manager describes.
type Shards interface {
	AgreedElsewhere(ctx context.Context) (map[string]keptsettings.Values, error)
	SyncAccess(ctx context.Context) error
	PassPassword(ctx context.Context, hash keptsettings.Value, nodes string) error
}

// Config configures a Syncer.
type Config struct {
	Node     Node
	Shards   Shards
	Settings *config.Config
	// Users are those of the configuration, or nil.
	Users  *acl.Users
	Store  Store
	Logger *slog.Logger
	// Instance is the id of the data directory, and Started is when the process read its configuration.
	Instance string
	Started  time.Time
}

// Syncer is safe for concurrent use.
type Syncer struct {
	cfg   Config
	wake  chan struct{}
	state atomic.Pointer[keptsettings.State]
	// wasKept and wasAlways say whether there was a state during the node's last run, and whether that was of level 19.
	wasKept, wasAlways bool
	stored             record // what the Store has; only Run changes it
	// disagreements describes the settings in which the shards differ. It is empty unless the node leads.
	disagreements atomic.Pointer[[]string]

	// publishing orders the calls of UpdateKept, and guards the two fields below, which are those of auth.Kept.
	publishing sync.Mutex
	last       *auth.Remembered
	editedOwn  bool
	caughtUp   atomic.Bool

	// turn orders the reports, and keeps them out of a CONFIG REWRITE. It guards the fields below. Its holder waits for
	// the log, so it is a channel: a wait for a mutex cannot be cancelled, and stops the clock of a simulation.
	turn       chan struct{}
	configured keptsettings.Values
	since      time.Time // when the node got configured
	warned     bool      // of configured
}

// New puts the kept values into effect, now and whenever they change.
func New(cfg Config) *Syncer {
	s := &Syncer{cfg: cfg, wake: make(chan struct{}, 1), turn: make(chan struct{}, 1), since: cfg.Started}
	s.configured = s.readConfiguration()
	s.load()
	cfg.Node.OnKeptSettings(func(state *keptsettings.State) {
		var values keptsettings.Values
		if state != nil {
			values = state.Values
		}
		cfg.Settings.Keep(values)
		s.publish(func() { s.state.Store(state) })
		s.Wake()
	})
	return s
}

// Wake must be called after the node's settings or its role have changed. It never blocks.
func (s *Syncer) Wake() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Undecided reports whether the cluster has kept settings during the node's last run, and the node has not got far
// enough in the log to know them again.
func (s *Syncer) Undecided() bool {
	state := s.state.Load()
	return s.wasKept && !s.cfg.Node.CaughtUp() && (state == nil || s.wasAlways && !state.Always)
}

// Run goes on after retryPeriod while the node has work left. Otherwise it looks every idlePeriod, because the voters,
// the users and other shards change without waking it.
const (
	retryPeriod = 50 * time.Millisecond
	idlePeriod  = time.Second
)

// Run works until ctx ends. It must be started once the node has caught up.
func (s *Syncer) Run(ctx context.Context) {
	s.publish(func() { s.last = nil; s.caughtUp.Store(true) })
	for pause := retryPeriod; ; {
		wait := idlePeriod
		if err := s.round(ctx); err != nil {
			s.cfg.Logger.Debug("the node's configuration is not in the log yet", "err", err)
			wait, pause = pause, min(2*pause, idlePeriod)
		} else {
			pause = retryPeriod
		}
		select {
		case <-s.wake:
		case <-tick.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

func (s *Syncer) round(ctx context.Context) error {
	if state := s.state.Load(); s.cfg.Settings.StandsIn() && (state == nil || len(state.Values) == 0) {
		return nil // Redis forgets at a restart what its configuration does not say.
	}
	if err := s.cfg.Settings.RunKeptHooks(); err != nil {
		s.cfg.Logger.Warn("a setting of the cluster is not in effect on this node", "err", err)
	}
	remembering := s.remember() // It comes first, because all that follows may wait for long.
	err := s.reportIfChanged(ctx)
	if s.cfg.Node.Leading() {
		err = errors.Join(err, s.applyEdits(ctx))
	}
	if err == nil {
		s.settleOwnPassword()
	}
	if !s.cfg.Node.Leading() {
		s.disagreements.Store(nil)
		return errors.Join(remembering, err)
	}
	return errors.Join(remembering, err, s.agree(ctx), s.syncShards(ctx))
}

func (s *Syncer) takeTurn(ctx context.Context) error {
	select {
	case s.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Syncer) endTurn() { <-s.turn }

// propose returns nil once this node has applied the entry. If the state machine refuses the change, the next round
// starts from the state that there is.
func (s *Syncer) propose(ctx context.Context, change keptsettings.Change) (index uint64, _ error) {
	p := command.NewProposal(command.Discard)
	p.Forward = true
	p.AddCall(0, change.Call())
	s.cfg.Node.Propose(p)
	select {
	case <-p.Done:
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if p.Outcome != command.Applied {
		return 0, fmt.Errorf("log a %s: %w", change.Op, p.Err)
	}
	return p.Index, nil
}
