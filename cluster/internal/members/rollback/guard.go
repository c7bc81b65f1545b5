package rollback

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Config describes the node at its start, before Raft has handled a message.
type Config struct {
	ID, Instance string
	Saved        State
	Log          Log
	// OldCopy is the operator's word that the directory is an old copy.
	OldCopy bool
	// Addr is the node's Raft address. HasArchive is set if the caller serves BeginArchiveLook.
	Addr       string
	HasArchive bool
	// AwaitsOthers reports whether a sole voter may have members of which it does not know. It is optional, and must not
	// call the Guard.
	AwaitsOthers func() bool
	// ElectionTimeout is Raft's. A candidate counts votes for up to twice as long.
	ElectionTimeout time.Duration
	Logger          *slog.Logger
}

// Guard decides whether a node may vote and acknowledge entries. The node is in one of three states:
//
//   - Unchecked, after a start. It deals only with members that have told it what they remember, and only once it has
//     tried all others. It votes only once a voter has vouched for it (company.go).
//   - Behind, once a member remembers more than its directory holds. It takes entries only from a leader that is
//     certainly current, and votes only after a roll call of all voters.
//   - Trusted, once no member objects, or it has caught up with a confirmed leader.
type Guard struct {
	cfg     Config
	started time.Time
	trusted atomic.Bool // written under mu

	mu       sync.Mutex
	state    State // as it is to be saved
	saved    State
	log      Log // its lists of members are current; see compare for the rest
	peers    map[string]peer
	contacts map[string]contact // by member
	archive  archiveLook
	// lastRound is when noticeJump was last called.
	lastRound time.Time
	admitted  admission
	notice    string    // see Notice
	noticeAt  time.Time // when it was given
	changed   chan struct{}
}

// peer is what an untrusted node has learned about another member. An entry exists once the member was tried.
type peer struct {
	starting bool    // it is up, but cannot answer yet
	refuses  bool    // it is up, and has another secret
	report   *Report // its latest one
}

// heard reports whether the member has told what it remembers.
func (p peer) heard() bool { return p.report != nil }

// admission is what a node that is behind may do.
type admission struct {
	term uint64    // it may follow leaders from this term on; 0 for none
	best *Position // after a roll call it may vote, in later terms, for a log that is at least as up to date
}

// acceptsLog reports whether a roll call has found no log that is more up to date than one that ends at last.
func (a admission) acceptsLog(last Position) bool { return a.best != nil && last.Compare(*a.best) >= 0 }

// New returns the Guard of a starting node.
func New(cfg Config) *Guard {
	g := &Guard{
		cfg: cfg, started: time.Now(), state: cfg.Saved, saved: cfg.Saved, log: cfg.Log,
		peers: make(map[string]peer), changed: make(chan struct{}),
		contacts: make(map[string]contact), lastRound: time.Now().Round(0),
	}
	for _, id := range cfg.Log.Voters {
		g.lastContact(id)
	}
	g.state.Awaits = ""
	g.state.Progress = make(map[string]Progress)
	maps.Copy(g.state.Progress, cfg.Saved.Progress)
	switch {
	case cfg.Saved.Behind != "":
		g.fallBehind(cfg.Saved.Behind)
	case cfg.OldCopy:
		g.fallBehind("it was started with --old-copy, or after a clone had taken its place")
	}
	g.advance()
	return g
}

// Changed returns a channel that is closed when a decision of the Guard may have changed.
func (g *Guard) Changed() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.changed
}

func (g *Guard) notify() {
	close(g.changed)
	g.changed = make(chan struct{})
}

// Report returns the node's side of an exchange, without the parts that come from a History.
func (g *Guard) Report(now Log) Report {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.noticeJump()
	g.log = now
	g.advance() // Config.AwaitsOthers may have changed.
	g.reviewWait()
	// An untrusted node says nothing about itself, because that would overwrite the evidence against it.
	if own := (Progress{g.cfg.Instance, g.state.Epoch, now.Term, now.Synced}); g.epochSaved() && own.after(g.state.Progress[g.cfg.ID]) {
		g.state.Progress[g.cfg.ID] = own
	}
	maps.DeleteFunc(g.state.Progress, func(id string, _ Progress) bool { return !slices.Contains(now.Members, id) })
	maps.DeleteFunc(g.contacts, func(id string, _ contact) bool { return !slices.Contains(now.Members, id) })
	return Report{
		Log: now, Progress: maps.Clone(g.state.Progress), Behind: g.state.Behind != "", Trusted: g.trusted.Load(),
		Awaits: g.state.Awaits,
	}
}

func (g *Guard) epochSaved() bool { return g.trusted.Load() && g.state.Epoch == g.saved.Epoch }

// Observe takes in a member's report. now must have been read after the report arrived.
func (g *Guard) Observe(from string, r Report, now Log) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.log = now
	// A directory that has only the member's name remembers nothing in its place, unless it has succeeded the member.
	if now.knowsOtherwise(from, r.Instance) && r.Last.Compare(now.Last) <= 0 {
		g.failed(from, false)
		return
	}
	if slices.Contains(now.Members, from) {
		g.contacts[from] = contact{time.Now(), r.Awaits, r.Behind}
	}
	for _, id := range now.Members {
		if p, old := r.Progress[id], g.state.Progress[id]; p.after(old) {
			g.state.Progress[id] = p
			if p.Epoch != old.Epoch {
				g.notify() // A start is saved at once: the member may be copied and stopped next.
			}
		}
	}
	g.compare(from, r.Progress[g.cfg.ID], now)
	g.record(from, peer{report: &r})
}

// compare checks what a member remembers of this node.
func (g *Guard) compare(from string, p Progress, now Log) {
	if g.state.Behind != "" {
		return
	}
	if !g.trusted.Load() {
		now = g.cfg.Log // What the node has received since its start says nothing about its directory.
	} else if p.Epoch > g.state.Epoch {
		g.trust() // The member has missed that the node has recovered. A later epoch replaces its record.
		return
	} else if !g.epochSaved() {
		return
	}
	// A trusted node gets this far too, because a virtual machine can be put back together with its memory.
	switch {
	case p.Instance != g.cfg.Instance || p.Epoch < g.state.Epoch:
	case p.Index > now.Last.Index:
		g.fallBehind(fmt.Sprintf("%s remembers it at entry %d, but its log ended at %d", from, p.Index, now.Last.Index))
	case p.Term > now.Term:
		g.fallBehind(fmt.Sprintf("%s remembers it in term %d, but its term was %d", from, p.Term, now.Term))
	case p.Epoch > g.state.Epoch:
		g.fallBehind(fmt.Sprintf("%s remembers a start at %s that its directory does not know",
			from, time.UnixMilli(p.Epoch).UTC().Format(time.RFC3339)))
	}
}

func (g *Guard) fallBehind(why string) {
	if g.trusted.Swap(false) {
		g.started = time.Now()
		clear(g.peers)
	}
	g.state.Behind, g.admitted = why, admission{}
	g.cfg.Logger.Error("OLD COPY: this node's data went back in time; it neither votes nor counts toward a commit until it "+
		"has caught up; see docs/operate/DISASTER.md", "evidence", why)
	g.notify()
}

// Failed records that a member gave no answer, perhaps because it is still starting.
func (g *Guard) Failed(id string, starting bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.failed(id, starting)
}

func (g *Guard) failed(id string, starting bool) {
	if old := g.peers[id]; !old.heard() {
		g.record(id, peer{starting: starting})
	}
}

// peersMax bounds the peers of an untrusted node. Its configuration may be outdated, so it also hears from others.
const peersMax = 256

func (g *Guard) record(id string, p peer) {
	old, known := g.peers[id]
	noRoom := !known && len(g.peers) >= peersMax
	if g.trusted.Load() || noRoom {
		return
	}
	g.peers[id] = p
	if !known || old.heard() != p.heard() {
		g.notify()
	}
	g.advance()
}

// advance draws the conclusions that need an answer from everybody.
func (g *Guard) advance() {
	switch {
	case g.trusted.Load():
	case g.state.Behind != "":
		g.rollCall()
	case g.log.hasOnlyVoter(g.cfg.ID) && g.awaitsOthers(): // A member that has joined since may still object.
	case len(g.log.Members) > 0 && g.all(g.log.Members, func(p peer, _ bool) bool { return p.heard() }):
		g.trust()
	}
}

func (g *Guard) awaitsOthers() bool { return g.cfg.AwaitsOthers != nil && g.cfg.AwaitsOthers() }

func (l Log) hasOnlyVoter(id string) bool { return len(l.Voters) == 1 && l.votes(id) }

// all reports whether ok holds for each of the nodes except this one.
func (g *Guard) all(ids []string, ok func(p peer, tried bool) bool) bool {
	return !slices.ContainsFunc(ids, func(id string) bool {
		p, tried := g.peers[id]
		return id != g.cfg.ID && !ok(p, tried)
	})
}

func (g *Guard) trust() {
	if g.state.Behind != "" {
		g.cfg.Logger.Warn("this node has caught up from its old copy, and votes again")
	}
	g.state.Epoch = max(time.Now().UnixMilli(), g.state.Epoch+1, g.state.Progress[g.cfg.ID].Epoch+1)
	g.state.Behind, g.state.Awaits, g.state.Addr = "", "", g.cfg.Addr
	g.trusted.Store(true)
	g.notify()
}

// Trusted reports whether the node takes part in everything.
func (g *Guard) Trusted() bool { return g.trusted.Load() }

// Behind returns the evidence of a rollback that the node has not recovered from, or "".
func (g *Guard) Behind() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.Behind
}

// State returns the state to save, and whether it differs from the saved one. It is urgent if more than terms and
// indexes has changed.
func (g *Guard) State() (s State, changed, urgent bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s = g.state
	s.Progress = maps.Clone(s.Progress)
	delete(s.Progress, g.cfg.ID)
	urgent = s.Epoch != g.saved.Epoch || s.Behind != g.saved.Behind || s.Forgotten != g.saved.Forgotten ||
		s.Awaits != g.saved.Awaits || s.Addr != g.saved.Addr || !slices.Equal(s.Absent, g.saved.Absent) ||
		!maps.EqualFunc(s.Progress, g.saved.Progress, func(p, q Progress) bool { return p.Epoch == q.Epoch })
	return s, urgent || !maps.Equal(s.Progress, g.saved.Progress), urgent
}

// Saved records that a result of State is durable.
func (g *Guard) Saved(s State) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.Epoch != g.saved.Epoch || s.Behind != g.saved.Behind {
		g.notify()
	}
	g.saved = s
}
