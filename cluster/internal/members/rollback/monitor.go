package rollback

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// Host is the node that a Monitor guards.
type Host interface {
	// Applied returns the last applied index. WaitFor returns a channel that is closed once index is applied, and a
	// function that cancels the wait. WaitApplied blocks until then.
	Applied() uint64
	WaitFor(index uint64) (<-chan struct{}, func())
	WaitApplied(ctx context.Context, index uint64) error
	// SnapshotIndex returns the index of the newest snapshot.
	SnapshotIndex() uint64
	// ConfirmOwnLeadership has a quorum confirm this node if it leads. It returns the term and the end of the log.
	ConfirmOwnLeadership() (term, last uint64, leads bool, err error)
	// Abort keeps all further messages from Raft, and stops the node. Failed returns the node's fatal error, or nil.
	Abort(err error)
	Failed() error
	// LeadsAloneWithout reports whether this node is the leader and only voter of m's cluster, and has never heard of m.
	// ReviewDirectory is called when Monitor.Forgotten has a new result.
	LeadsAloneWithout(m ForgottenMember) bool
	ReviewDirectory()
}

// MonitorConfig configures a Monitor. All fields but Store, AwaitsOthers, ArchiveEnd and OnForkedCaller are required.
type MonitorConfig struct {
	ID, Instance string
	OldCopy      bool          // see cluster.Config
	AwaitsOthers func() bool   // see Config
	Addr         func() string // returns the present Raft address
	// ArchiveEnd returns the last entry of the cluster's archive, or 0 if it has none.
	ArchiveEnd func(context.Context) (uint64, error)
	// InstanceOf returns the data directory of a member, or "".
	InstanceOf func(id string) string
	// OnForkedCaller is told the sender of each Raft message that is refused because it comes from across a fork.
	OnForkedCaller func(id string)
	Profile        api.Profile
	Store          Store
	// SyncsLog reports whether entries are synced before they are acknowledged. If not, a power cut may shorten the
	// log.
	SyncsLog func() bool
	// Stopping is closed when Raft's shutdown begins.
	Stopping <-chan struct{}

	Raft   *raftview.View
	Log    raft.LogStore
	RPC    *peerrpc.Client
	Life   *lifecycle.Group
	Logger *slog.Logger
}

// Monitor connects a Guard and a History to a node: it carries the reports, saves the state, and names the messages
// that must be kept from Raft (screen.go, fork.go).
type Monitor struct {
	cfg     MonitorConfig
	host    Host
	guard   *Guard
	history History
	// committedAtStart is the index that the previous process knew to be committed. A restarted node applies nothing
	// until it has a leader.
	committedAtStart uint64
	forgotten        atomic.Pointer[ForgottenMember]

	mu    sync.Mutex
	told  map[string]told   // by node ID
	heard map[string]Report // the last report of at most peersMax nodes, by ID

	saveMu sync.Mutex // held by save
	saved  struct {
		at        time.Time
		history   []Mark
		committed uint64
		failed    bool
	}
}

// NewMonitor must be called after Raft has loaded its state, and before it handles its first message.
func NewMonitor(cfg MonitorConfig, host Host) *Monitor {
	r := &Monitor{cfg: cfg, host: host, told: make(map[string]told), heard: make(map[string]Report)}
	var saved savedProgress
	if err := cfg.Store.LoadProgress(&saved); err != nil {
		cfg.Logger.Warn("ignoring the saved progress of the members: this node may be taken for an old copy", "err",
			err)
		saved = savedProgress{}
	}
	r.loadHistory(saved)
	r.forgotten.Store(&saved.Forgotten)
	r.saved.committed = r.committed()
	r.guard = New(Config{
		ID: cfg.ID, Instance: cfg.Instance, Saved: saved.State, Log: r.log(),
		OldCopy: cfg.OldCopy, AwaitsOthers: cfg.AwaitsOthers, ElectionTimeout: cfg.Profile.Election, Logger: cfg.Logger,
		Addr: cfg.Addr(), HasArchive: cfg.ArchiveEnd != nil && cfg.SyncsLog(), // Without syncs, a power cut shortens logs.
	})
	return r
}

// Start starts the monitor's goroutines, which end when Raft stops.
func (r *Monitor) Start() {
	r.cfg.Life.Go(r.reportLoop)
	r.cfg.Life.Go(r.recoverLoop)
	r.cfg.Life.Go(r.saveLoop)
	r.cfg.Life.Go(r.saveCommittedLoop)
}

// Guard returns the guard, for questions about this node's standing.
func (r *Monitor) Guard() *Guard { return r.guard }

// told is the last report that was sent to a member.
type told struct {
	own     Progress
	at      time.Time
	pending bool
}

// Store is the part of a cluster.Storage that lets its node notice rollbacks.
type Store interface {
	LoadProgress(v any) error
	SaveProgress(v any) error
	Committed() uint64
	SaveCommitted(index uint64) error
}

// savedProgress is the content of the progress file.
type savedProgress struct {
	State
	History []Mark            `json:"terms,omitempty"`
	Shared  map[string]uint64 `json:"shared,omitempty"`
	// Committed survives a power cut, which Store.Committed need not.
	Committed uint64 `json:"committed,omitempty"`
}

const (
	// reportPeriod is the longest time between two reports to a member. It also informs a restarted node that cannot
	// dial this one.
	reportPeriod = 2 * time.Second
	// uncheckedRetry is how often an untrusted node asks.
	uncheckedRetry = 50 * time.Millisecond
	// progressSavePeriod bounds the age of the other members' progress on disk.
	progressSavePeriod = time.Second
)

func (r *Monitor) log() Log {
	l := Log{Synced: r.host.Applied(), Instances: make(map[string]string)}
	if !r.cfg.SyncsLog() {
		l.Synced = 0
	}
	l.Last.Index, l.Last.Term = r.cfg.Raft.LastEntry()
	l.Term = r.cfg.Raft.CurrentTerm()
	for _, s := range r.cfg.Raft.Servers() {
		l.Members = append(l.Members, string(s.ID))
		l.Instances[string(s.ID)] = r.cfg.InstanceOf(string(s.ID))
		if s.Suffrage == raft.Voter {
			l.Voters = append(l.Voters, string(s.ID))
		}
	}
	return l
}

func (r *Monitor) report() Report {
	report := r.guard.Report(r.log())
	report.Committed = r.lastCommitted()
	report.History, report.Shared = r.history.Marks(), r.history.Shared()
	return report
}

// HandleReport serves peerrpc.MethodProgress.
func (r *Monitor) HandleReport(peer transport.Identity, req []byte) ([]byte, error) {
	var theirs Report
	if err := json.Unmarshal(req, &theirs); err != nil {
		return nil, err
	}
	theirs.Instance = peer.Instance
	forked := r.contradicts(theirs)
	if forked {
		r.setForked(peer.NodeID, true)
	} else {
		r.noteShared(peer.NodeID, theirs)
	}
	r.checkForgotten(peer, theirs)
	r.observe(peer.NodeID, theirs)
	own := r.report()
	own.Forked = forked
	return json.Marshal(own)
}

// observe takes in a report that has been checked for a fork.
func (r *Monitor) observe(id string, theirs Report) {
	r.guard.Observe(id, theirs, r.log())
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.heard) == peersMax {
		clear(r.heard)
	}
	r.heard[id] = theirs
}

func (r *Monitor) lastReport(id string) Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.heard[id]
}

// exchange sends a report to a member and takes in the response.
func (r *Monitor) exchange(id string, own Report) error {
	s, _ := r.cfg.Raft.Server(id)
	s.ID = raft.ServerID(id) // The address book may know a member that an outdated configuration lacks.
	theirs, err := r.call(r.cfg.RPC.TargetByID(s), own)
	if errors.Is(err, transport.ErrAuth) {
		r.guard.Refused(id)
	} else if err != nil {
		r.guard.Failed(id, errors.Is(err, transport.ErrStarting))
	} else {
		forked := theirs.Forked || r.contradicts(theirs)
		r.setForked(id, forked)
		if !forked {
			r.noteShared(id, theirs)
		}
		r.observe(id, theirs)
	}
	return err
}

func (r *Monitor) call(to transport.Target, own Report) (theirs Report, err error) {
	body, err := json.Marshal(own)
	if err != nil {
		return theirs, err
	}
	deadline := r.cfg.RPC.Now().Add(api.StatusTimeout(r.cfg.Profile))
	resp, peer, err := r.cfg.RPC.CallUntil(context.Background(), deadline, to, peerrpc.MethodProgress, body)
	if err == nil {
		err = json.Unmarshal(resp, &theirs)
	}
	theirs.Instance = peer.Instance
	return theirs, err
}

// tell starts an exchange with a member, unless one is under way or would bring nothing new.
func (r *Monitor) tell(id string, own Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, now := r.told[id], told{own.Progress[r.cfg.ID], time.Now(), true}
	current := r.guard.Trusted() && r.hasLeader() && last.own == now.own && now.at.Sub(last.at) < reportPeriod
	if id == r.cfg.ID || last.pending || current {
		return
	}
	r.told[id] = now
	r.cfg.Life.Go(func() {
		_ = r.exchange(id, own) // The guard has been told.
		r.mu.Lock()
		now.pending = false
		r.told[id] = now
		r.mu.Unlock()
	})
}

// hasLeader reports whether this node leads or has just heard from its leader. A leader calls its members all the time.
// Without one each member does so, because that is how a node that has lost its data learns that it is expected, before
// it begins a cluster of its own.
func (r *Monitor) hasLeader() bool {
	return r.cfg.Raft.State() == raft.Leader || time.Since(r.cfg.Raft.LastContact()) < r.cfg.Profile.Suspicion
}

func (r *Monitor) reportLoop() {
	for {
		changed, own := r.guard.Changed(), r.report()
		for _, id := range own.Members {
			r.tell(id, own)
		}
		r.forgetOthers(own.Members)
		r.guard.NoteAddr(r.cfg.Addr())
		if r.hasLeader() {
			r.guard.NoteCompany()
		}
		if r.guard.BeginArchiveLook() {
			r.cfg.Life.Go(r.lookAtArchive)
		}
		period := tick.Idle
		if !r.guard.Trusted() {
			period = uncheckedRetry
		}
		lifecycle.Sleep(tick.Until(period), changed, r.cfg.Stopping)
		if lifecycle.IsClosed(r.cfg.Stopping) {
			return
		}
	}
}

func (r *Monitor) lookAtArchive() {
	ctx, cancel := context.WithTimeout(context.Background(), archivePatience)
	defer cancel()
	end, err := r.cfg.ArchiveEnd(ctx)
	if err != nil {
		r.cfg.Logger.Warn("the archive cannot tell whether this node is an old copy", "err", err)
	}
	r.guard.EndArchiveLook(end)
}

func (r *Monitor) forgetOthers(members []string) {
	r.history.KeepShared(members)
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, last := range r.told {
		if !last.pending && !slices.Contains(members, id) {
			delete(r.told, id)
		}
	}
}

// recoverLoop lets an untrusted node catch up with a confirmed leader.
func (r *Monitor) recoverLoop() {
	for {
		if changed := r.guard.Changed(); r.guard.Trusted() {
			select {
			case <-changed:
				continue
			case <-r.cfg.Stopping:
				return
			}
		}
		ctx, cancel := context.WithTimeout(context.Background(), peerrpc.Timeout)
		r.guard.Recover(
			func() (Position, bool) { return r.confirmLeader(ctx) },
			func(index uint64) bool { return r.host.WaitApplied(ctx, index) == nil })
		cancel()
		if !lifecycle.Sleep(uncheckedRetry, r.cfg.Stopping, nil) {
			return
		}
	}
}

// confirmLeader has a quorum confirm the leader, and returns its term and the end of its log.
func (r *Monitor) confirmLeader(ctx context.Context) (end Position, ok bool) {
	if term, last, leads, err := r.host.ConfirmOwnLeadership(); leads {
		return Position{Term: term, Index: last}, err == nil
	}
	leader, known := r.cfg.RPC.Leader()
	if !known {
		return end, false
	}
	if _, err := r.cfg.RPC.Call(ctx, leader, peerrpc.MethodReadIndex, nil); err != nil {
		return end, false
	}
	resp, err := r.cfg.RPC.Call(ctx, leader, peerrpc.MethodProbe, probe.Request(0))
	if err != nil {
		return end, false
	}
	p, err := probe.Decode(resp)
	return Position{Term: p.Term, Index: p.LastIndex}, err == nil && p.Term != 0
}

func (r *Monitor) saveLoop() {
	for running := true; running; {
		changed := r.guard.Changed()
		running = !lifecycle.IsClosed(r.cfg.Stopping)
		r.save(!running) // The last round saves what is left.
		lifecycle.Sleep(tick.Until(tick.Idle), changed, r.cfg.Stopping)
	}
}

// save writes the progress file if it is outdated. Unless all is set, it puts off a change of mere terms and indexes,
// and the retry of a failed write.
func (r *Monitor) save(all bool) {
	if r.host.Failed() != nil {
		return
	}
	r.saveMu.Lock()
	defer r.saveMu.Unlock()
	state, differs, urgent := r.guard.State()
	history := r.history.Marks()
	if !slices.Equal(history, r.saved.history) {
		differs, urgent = true, true
	}
	committed := r.committed()
	differs = differs || committed != r.saved.committed
	cannotWait := urgent && !r.saved.failed // A disk that has just failed is not asked again at once.
	due := all || cannotWait || time.Since(r.saved.at) >= progressSavePeriod
	if !due || !differs {
		return
	}
	err := r.cfg.Store.SaveProgress(savedProgress{state, history, r.history.Shared(), committed})
	if err == nil {
		r.guard.Saved(state)
		r.saved.history, r.saved.committed = history, committed
	} else if !r.saved.failed {
		r.cfg.Logger.Warn("failed to save the progress of the members: an old copy may go unnoticed", "err", err)
	}
	r.saved.at, r.saved.failed = time.Now(), err != nil
}
