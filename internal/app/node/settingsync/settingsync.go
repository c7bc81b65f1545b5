// Package settingsync is a node's part in the settings that its cluster keeps in the log (ADR 93). It puts the kept
// values into effect in the node's Config, reports the node's configuration, and on the leader lets edits take effect.
// Package keptsettings has the rules. Eviction and the archive read the kept values from the state machine themselves.
package settingsync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Node is the node whose settings are kept. Any goroutine may call its methods.
type Node interface {
	// OnKeptSettings is that of fsm.Machine.
	OnKeptSettings(listen func(*keptsettings.State))
	// CaughtUp reports whether the node has applied all that was committed before its start.
	CaughtUp() bool
	Leading() bool
	// Members returns the node id of each member by instance, and the instances of the voters.
	Members() (ids map[string]string, voters []string)
	// Propose completes a proposal, also on a follower.
	Propose(p *command.Proposal)
	// AuditEdit notes that an edit of some nodes has taken effect with the entry at index.
	AuditEdit(name, value, nodes string, index uint64)
}

// Store remembers across restarts whether the cluster keeps its settings.
type Store interface {
	LoadSettings(v any) error
	SaveSettings(v any) error
}

// Config configures a Syncer.
type Config struct {
	Node     Node
	Settings *config.Config
	Store    Store
	Logger   *slog.Logger
	// Instance is the id of the data directory, and Started is when the process read its configuration.
	Instance string
	Started  time.Time
}

// record is what a Store holds.
type record struct {
	Kept bool `json:"kept"`
	// Unreported, if not nil, is the first report of a founder, which waits outside the log; see deferFirstReport.
	Unreported keptsettings.Values `json:"unreported,omitzero"`
}

// Syncer is safe for concurrent use.
type Syncer struct {
	cfg     Config
	wake    chan struct{}
	state   atomic.Pointer[keptsettings.State]
	wasKept atomic.Bool // what the Store has
	// unreported is that of the Store too. Only Run uses the field.
	unreported keptsettings.Values

	// turn orders the reports, and keeps them out of a CONFIG REWRITE. It guards the fields below. Its holder waits for
	// the log, so it is a channel: a wait for a mutex cannot be cancelled, and stops the clock of a simulation.
	turn       chan struct{}
	configured keptsettings.Values
	since      time.Time // when the node got configured
	warned     bool      // of configured
}

// New puts the kept values into effect, now and whenever they change.
func New(cfg Config) *Syncer {
	s := &Syncer{cfg: cfg, wake: make(chan struct{}, 1), configured: cfg.Settings.Configured(), since: cfg.Started}
	s.turn = make(chan struct{}, 1)
	var stored record
	if err := cfg.Store.LoadSettings(&stored); err != nil {
		stored.Kept = true // The file exists only if the cluster has kept its settings at some time.
	}
	s.wasKept.Store(stored.Kept)
	s.unreported = stored.Unreported
	cfg.Node.OnKeptSettings(func(state *keptsettings.State) {
		var values keptsettings.Values
		if state != nil {
			values = state.Values
		}
		cfg.Settings.Keep(values)
		s.state.Store(state)
		s.Wake()
	})
	return s
}

// Wake must be called after the node's configuration has changed. It never blocks.
func (s *Syncer) Wake() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Undecided reports whether the cluster has kept its settings during the node's last run, and the node has not got far
// enough in the log to know that again.
func (s *Syncer) Undecided() bool {
	return s.state.Load() == nil && s.wasKept.Load() && !s.cfg.Node.CaughtUp()
}

// How soon Run goes on while the node has work left, and while an edit waits for a change of the voters or the leader.
const (
	retryPeriod = 50 * time.Millisecond
	waitPeriod  = time.Second
)

// Run works until ctx ends. It must be started once the node has caught up.
func (s *Syncer) Run(ctx context.Context) {
	for pause := retryPeriod; ; {
		var again <-chan time.Time
		if done := s.round(ctx); !done {
			again = tick.After(pause)
			pause = min(2*pause, waitPeriod)
		} else {
			pause = retryPeriod
		}
		select {
		case <-s.wake:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

func (s *Syncer) round(ctx context.Context) (done bool) {
	err := s.remember()
	err = errors.Join(err, s.reportIfChanged(ctx), s.applyEdits(ctx))
	if err != nil {
		s.cfg.Logger.Debug("the node's configuration is not in the log yet", "err", err)
	}
	state := s.state.Load()
	return err == nil && (state == nil || len(state.Waiting) == 0)
}

func (s *Syncer) remember() error {
	kept := s.state.Load() != nil
	if kept == s.wasKept.Load() {
		return nil
	}
	return s.save(record{Kept: kept})
}

func (s *Syncer) save(r record) error {
	err := s.cfg.Store.SaveSettings(r)
	if err == nil {
		s.wasKept.Store(r.Kept)
		s.unreported = r.Unreported
	}
	return err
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

var errNoMember = errors.New("the log does not list this node yet")

func (s *Syncer) reportIfChanged(ctx context.Context) error {
	if err := s.takeTurn(ctx); err != nil {
		return err
	}
	defer s.endTurn()
	s.readConfigured()
	state := s.state.Load()
	if state == nil {
		return nil
	}
	last, hasReported := state.Reports[s.cfg.Instance]
	if hasReported && maps.Equal(last.Given, s.configured) {
		s.warnOfIgnored(state)
		return nil
	}
	ids, _ := s.cfg.Node.Members()
	if ids[s.cfg.Instance] == "" {
		return errNoMember
	}
	if len(ids) == 1 && isAsFounded(state) {
		if deferred, err := s.deferFirstReport(ctx); deferred || err != nil {
			return err
		}
	}
	return s.report(ctx, nil)
}

// isAsFounded reports whether the log has had no change of the settings since its first entry.
func isAsFounded(state *keptsettings.State) bool {
	for _, origin := range state.Origins {
		if origin.Op != keptsettings.OpFound {
			return false
		}
	}
	return len(state.Reports) == 0
}

// deferFirstReport keeps the report of a lone founder in its data directory. A node may leave its own cluster to join
// another only while its log has no write, and a report would count as a write. A CONFIG SET or the report of a second
// node ends the wait. So does an edit, which the log can see only if it gets the deferred report first.
// The caller needs the turn.
func (s *Syncer) deferFirstReport(ctx context.Context) (deferred bool, err error) {
	switch {
	case s.unreported == nil:
		return true, s.save(record{Kept: true, Unreported: s.configured})
	case maps.Equal(s.unreported, s.configured):
		return true, nil
	}
	_, err = s.propose(ctx, keptsettings.Change{Op: keptsettings.OpReport, Instance: s.cfg.Instance, Values: s.unreported})
	return false, err
}

// readConfigured needs the turn.
func (s *Syncer) readConfigured() {
	if now := s.cfg.Settings.Configured(); !maps.Equal(now, s.configured) {
		s.configured, s.since, s.warned = now, time.Now(), false
	}
}

// report needs the turn.
func (s *Syncer) report(ctx context.Context, rewritten keptsettings.Values) error {
	_, err := s.propose(ctx, keptsettings.Change{
		Op: keptsettings.OpReport, Instance: s.cfg.Instance, Values: s.configured, Rewritten: rewritten,
		AgeMillis: time.Since(s.since).Milliseconds(),
	})
	return err
}

// warnOfIgnored names the configured values that are not in effect. It needs the turn.
func (s *Syncer) warnOfIgnored(state *keptsettings.State) {
	if s.warned {
		return
	}
	s.warned = true
	for _, name := range slices.Sorted(maps.Keys(s.configured)) {
		own, kept := s.configured[name], state.Values[name]
		if own.Same(kept) {
			continue
		}
		text := "the cluster keeps another value than this node's configuration has"
		isOwnEdit := func(e keptsettings.Edit) bool { return e.Name == name && slices.Contains(e.Instances, s.cfg.Instance) }
		if slices.ContainsFunc(state.Waiting, isOwnEdit) {
			text = "this node's edit takes effect once a majority of the voters have started with it"
		}
		s.cfg.Logger.Warn(text, "name", name, "configured", config.ShowKept(name, own), "kept", config.ShowKept(name, kept))
	}
}

// applyEdits is left to the leader, because only the leader is sure to know the voters.
func (s *Syncer) applyEdits(ctx context.Context) error {
	state := s.state.Load()
	if state == nil || !s.cfg.Node.Leading() {
		return nil
	}
	_, voters := s.cfg.Node.Members()
	due, _ := state.Due(voters)
	if len(due) == 0 {
		return nil
	}
	index, err := s.propose(ctx, keptsettings.Change{Op: keptsettings.OpEdit, Voters: voters})
	after := s.state.Load()
	if err != nil || after == nil {
		return err
	}
	for _, name := range keptsettings.Names {
		if origin := after.Origins[name]; origin.Op == keptsettings.OpEdit && origin != state.Origins[name] {
			s.cfg.Node.AuditEdit(name, config.ShowKept(name, after.Values[name]), origin.By, index)
		}
	}
	return nil
}

// propose returns nil once this node has applied the entry. The state machine refuses a report or an edit only if the
// cluster no longer keeps its settings, and then there is nothing to do.
func (s *Syncer) propose(ctx context.Context, change keptsettings.Change) (index uint64, _ error) {
	body, err := json.Marshal(change)
	if err != nil {
		return 0, err
	}
	p := command.NewProposal(command.Discard)
	p.Forward = true
	p.AddCall(0, [][]byte{[]byte(keptsettings.Call), body})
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

// Waiting describes the edits that wait and would change a value.
func (s *Syncer) Waiting() (texts []string) {
	state := s.state.Load()
	if state == nil || len(state.Waiting) == 0 {
		return nil
	}
	ids, voters := s.cfg.Node.Members()
	_, conflict := state.Due(voters)
	for _, e := range state.Waiting {
		e.Instances = slices.DeleteFunc(slices.Clone(e.Instances), func(instance string) bool { return ids[instance] == "" })
		if len(e.Instances) == 0 || e.Value.Same(state.Values[e.Name]) {
			continue
		}
		why := fmt.Sprintf("%d of the %d voters have started with it, and it needs %d", e.Votes(voters), len(voters), len(voters)/2+1)
		if others := holdersWithoutVote(state, e); len(others.Instances) > 0 {
			why += fmt.Sprintf("; the value is no edit on %s, but `%s` would put it into effect", others.Nodes(ids),
				config.SetCommand(e.Name, config.Argument(e.Name, e.Value)))
		}
		if conflict != "" && e.Votes(voters) > len(voters)/2 {
			why = conflict
		}
		texts = append(texts, fmt.Sprintf("the edit `%s %s` of %s is waiting: %s. `%s` would cancel it",
			e.Name, config.ShowKept(e.Name, e.Value), e.Nodes(ids), why,
			config.SetCommand(e.Name, config.Argument(e.Name, state.Values[e.Name]))))
	}
	return texts
}

// holdersWithoutVote returns the nodes that have the value of a waiting edit, and do not count for it. They have had it
// from their first start, or have got it after it was cancelled.
func holdersWithoutVote(state *keptsettings.State, e keptsettings.Edit) (holders keptsettings.Edit) {
	for instance, report := range state.Reports {
		if given, ok := report.Given[e.Name]; ok && given.Same(e.Value) && !slices.Contains(e.Instances, instance) {
			holders.Instances = append(holders.Instances, instance)
		}
	}
	return holders
}
