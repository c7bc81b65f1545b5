package cluster

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logtail"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/forward"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// flight is a write that a leader of term 3 has logged, or that a follower has put into a batch. There is no Raft.
type flight struct {
	*proposer
	write *command.Proposal
	entry *inflightEntry
}

func newFlight(t *testing.T, prepare func(*proposer, *command.Proposal)) flight {
	n, pr := idleProposer()
	n.logs = logtail.New(raft.NewInmemStore(), logtail.Hooks{IsLeader: func() bool { return true }, OnAppend: func() {}})
	testenv.Must(t, n.logs.StoreLog(&raft.Log{Index: 1, Term: 3}))
	pr.termBegan(3)
	f := flight{proposer: pr, write: proposalOf(10)}
	prepare(pr, f.write)
	n.Propose(f.write)
	f.entry, _ = pr.nextEntry()
	pr.tokens <- struct{}{}
	return f
}

func atLeader(pr *proposer, _ *command.Proposal)  { pr.start() }
func atFollower(_ *proposer, p *command.Proposal) { p.Forward = true }

func (f flight) fail(err error) {
	f.handleRaftError(entryFuture{serial: f.entry.serial, fromFollower: f.entry.fromFollower}, err)
}

func (f flight) fate() string {
	switch {
	case hasEnded(f.write):
		names := map[command.Outcome]string{command.Applied: "applied", command.Refused: "refused", command.Unknown: "unknown"}
		return names[f.write.Outcome]
	case f.hasQueued(), f.entry.forward != nil && len(f.entry.forward.outdated) > 0:
		return "sent again"
	}
	return "awaited"
}

func TestFateOfAWriteInFlight(t *testing.T) {
	type events = []func(flight)
	var (
		forwardable = func(pr *proposer, p *command.Proposal) { pr.start(); p.Forward = true }
		forFollower = func(pr *proposer, p *command.Proposal) { pr.start(); p.Sender.Serial = 1 }

		raftSays = func(err error) func(flight) { return func(f flight) { f.fail(err) } }
		begins   = func(term uint64) func(flight) { return func(f flight) { f.termBegan(term) } }
		sentIn   = func(term uint64) func(flight) { return func(f flight) { f.beginAttempt(f.entry, term) } }
		deposed  = raftSays(raft.ErrLeadershipLost)
		snapshot = func(f flight) { f.stateReplaced(errStateReplaced) }
		timeout  = func(f flight) { f.expireAll(command.ErrWriteTimeout) }
	)
	for _, c := range []struct {
		name   string
		at     func(*proposer, *command.Proposal)
		events events
		want   string
	}{
		{"Raft has not taken it", atLeader, events{raftSays(raft.ErrNotLeader)}, "refused"},
		{"Raft has not taken what may be forwarded", forwardable, events{raftSays(raft.ErrNotLeader)}, "sent again"},
		{"Raft has stopped", forwardable, events{raftSays(raft.ErrRaftShutdown)}, "unknown"},
		{"its leader is deposed", forwardable, events{deposed}, "awaited"},
		{"the leader of a follower's batch is deposed", forFollower, events{deposed}, "unknown"},
		{"its own term begins", atLeader, events{deposed, begins(3)}, "awaited"},
		{"the next term begins without it", atLeader, events{deposed, begins(4)}, "refused"},
		{"the next term has begun without it", atLeader, events{begins(4), deposed}, "refused"},
		{"a term begins while Raft has it", atLeader, events{begins(4)}, "awaited"},
		{"a snapshot may have it", atLeader, events{deposed, snapshot, begins(4)}, "unknown"},
		{"its time is over", atLeader, events{deposed, timeout}, "unknown"},

		{"the term to which it was forwarded begins", atFollower, events{sentIn(4), begins(4)}, "awaited"},
		{"the term after that begins", atFollower, events{sentIn(3), begins(4)}, "sent again"},
		{"it was forwarded once more", atFollower, events{sentIn(3), begins(4), sentIn(4)}, "awaited"},
		{"a snapshot may have what was forwarded", atFollower, events{sentIn(3), snapshot, begins(4)}, "unknown"},
		{"a snapshot precedes the forwarding", atFollower, events{snapshot}, "awaited"},
		{"the time of what was forwarded is over", atFollower, events{sentIn(3), timeout}, "unknown"},
	} {
		f := newFlight(t, c.at)
		for _, event := range c.events {
			event(f)
		}
		if got := f.fate(); got != c.want {
			t.Errorf("%s: the write is %s, want %s", c.name, got, c.want)
		}
	}
}

func TestRefusedWriteLeavesTheQueue(t *testing.T) {
	for name, refuse := range map[string]func(*proposer, error){
		"a timeout": (*proposer).expireAll, "the end of the term": (*proposer).stop,
	} {
		n, pr := idleProposer()
		pr.start()
		p := proposalOf(10)
		n.Propose(p)
		refuse(pr, command.ErrNotLeader)
		if !hasEnded(p) || p.Outcome != command.Refused || pr.hasQueued() {
			t.Errorf("after %s a write has the outcome %d, and can still be logged: %t", name, p.Outcome, pr.hasQueued())
		}
	}
}

// The entry names the follower and the term, so it would take the writes of others with it if it became outdated.
func TestFollowersBatchHasAnEntryOfItsOwn(t *testing.T) {
	n, pr := idleProposer()
	pr.start()
	batch := proposalOf(10)
	batch.Sender = command.Sender{Origin: 9, Serial: 1, Term: 3}
	n.Propose(proposalOf(10), batch, proposalOf(10))
	for _, origin := range []uint64{7, 9, 7} {
		entry, data := pr.nextEntry()
		if h, _, _ := fsm.DecodeEntry(data); len(entry.proposals) != 1 || h.Origin != origin {
			t.Fatalf("%d proposals share an entry of process %d", len(entry.proposals), h.Origin)
		}
	}
}

func TestWriteIsAcknowledgedOnlyByItsOwnEntry(t *testing.T) {
	f := newFlight(t, atLeader)
	a, batch := newApplier(f.n, f.n.machine), f.n.machine.Begin()
	defer batch.End()
	for own, origin := range []uint64{f.n.origin + 1, f.n.origin} {
		data := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryTick, Origin: origin, Serial: f.entry.serial})
		testenv.Must(t, a.applyOne(batch, &raft.Log{Index: uint64(own + 1), Data: data}))
		if len(a.claimed) != own {
			t.Errorf("an entry of process %d acknowledges %d writes of process %d", origin, len(a.claimed), f.n.origin)
		}
	}
}

func TestBatchForAnotherTermIsRefused(t *testing.T) {
	n, _ := idleProposer()
	n.serving.Store(&leaderTerm{term: 3})
	for _, term := range []uint64{2, 4} {
		req := forward.Request{Sender: command.Sender{Origin: 9, Serial: 1, Term: term}, Attempt: term}
		if r := forward.ResultOf(n.handleForward(transport.Identity{}, req.Encode())); !errors.Is(r.Err, command.ErrNotLeader) {
			t.Errorf("the leader of term 3 considers a batch for term %d: %+v", term, r)
		}
	}
}
