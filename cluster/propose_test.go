package cluster

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// idleProposer returns a proposer without Raft, which the test drives directly.
func idleProposer() (*Node, *proposer) {
	serial := uint64(0)
	n := &Node{
		machine: fsm.New(),
		cfg:     Config{Clock: new(SystemClock), BatchBytesGoal: 1000, EntryBytesMax: 2000, BatchInflight: 4, QueueBytesMax: 3000},
		life:    lifecycle.New(),
	}
	n.cfg.Entropy = func() uint64 { serial++; return serial }
	n.cfg.WriteTimeout = func() time.Duration { return time.Second }
	n.origin = 7
	n.proposer = newProposer(n)
	n.newPathParts()
	return n, n.proposer
}

func proposalOf(size int) *command.Proposal {
	p := command.NewProposal(command.Discard)
	p.AddCall(0, [][]byte{[]byte("SET"), []byte("k"), bytes.Repeat([]byte("x"), size)})
	return p
}

func hasEnded(p *command.Proposal) bool {
	select {
	case <-p.Done:
		return true
	default:
		return false
	}
}

func TestProposerBatchesUpToTheGoal(t *testing.T) {
	n, pr := idleProposer()
	pr.start()
	var all []*command.Proposal
	for range 5 {
		p := proposalOf(300)
		all = append(all, p)
		n.Propose(p)
	}
	var counts []int
	for entry, data := pr.nextEntry(); entry != nil; entry, data = pr.nextEntry() {
		counts = append(counts, len(entry.proposals))
		h, body, err := fsm.DecodeEntry(data)
		if err != nil || h.Kind != fsm.EntryCalls || h.Origin != 7 || h.Serial != entry.serial || h.Time == 0 {
			t.Fatalf("entry %+v: %v", h, err)
		}
		units := 0
		var r command.UnitReader
		for r.Reset(body); r.Next() != nil; {
			units++
		}
		if r.Err() != nil || units != len(entry.proposals) {
			t.Fatalf("%d units of %d proposals: %v", units, len(entry.proposals), r.Err())
		}
	}
	if len(counts) != 2 || counts[0] != 3 || counts[1] != 2 {
		t.Errorf("entries of %v proposals", counts)
	}
	if pr.queueBytes != 0 || len(pr.queue) != 0 {
		t.Errorf("%d bytes of %d proposals left in the queue", pr.queueBytes, len(pr.queue))
	}
	for _, p := range all {
		if hasEnded(p) {
			t.Error("a proposal in flight has ended")
		}
	}
}

func TestProposerTakesOneLargerThanTheGoal(t *testing.T) {
	n, pr := idleProposer()
	pr.start()
	n.Propose(proposalOf(1500))
	n.Propose(proposalOf(10))
	if entry, _ := pr.nextEntry(); entry == nil || len(entry.proposals) != 1 {
		t.Fatalf("flight %+v", entry)
	}
}

// A large BatchBytesGoal must not combine writes into a request that exceeds the transport's frame limit.
func TestForwardedBatchFitsOneRPC(t *testing.T) {
	n, pr := idleProposer()
	n.cfg.BatchBytesGoal, n.cfg.EntryBytesMax, n.cfg.QueueBytesMax = 16<<20, 16<<20, 16<<20
	for range 20 {
		p := proposalOf(256 << 10)
		p.Forward = true
		n.Propose(p)
	}
	if entry, data := pr.nextEntry(); entry == nil || len(data) > forwardBytesGoal {
		t.Errorf("a forwarded batch of %d bytes", len(data))
	}
}

func TestProposerRefusals(t *testing.T) {
	tests := []struct {
		name    string
		prepare func(*Node, *proposer)
		size    int
		want    error
	}{
		{"before the term", func(*Node, *proposer) {}, 10, command.ErrNotLeader},
		{"too large", func(_ *Node, pr *proposer) { pr.start() }, fsm.WriteBytesMax + 1, command.ErrTooLarge},
		{"queue full", func(n *Node, pr *proposer) {
			pr.start()
			n.Propose(proposalOf(1900))
		}, 1900, command.ErrQueueFull},
		{"after the term", func(_ *Node, pr *proposer) { pr.start(); pr.stop(command.ErrNotLeader) }, 10, command.ErrNotLeader},
		{"closed", func(_ *Node, pr *proposer) { pr.start(); pr.close(command.ErrClosed) }, 10, command.ErrClosed},
		{"closed before a term that comes late", func(_ *Node, pr *proposer) { pr.close(command.ErrFailed); pr.start() }, 10, command.ErrFailed},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			n, pr := idleProposer()
			tt.prepare(n, pr)
			p := proposalOf(tt.size)
			n.Propose(p)
			if !hasEnded(p) || p.Outcome != command.Refused || !errors.Is(p.Err, tt.want) {
				t.Errorf("outcome %d, %v; want refused, %v", p.Outcome, p.Err, tt.want)
			}
		})
	}
}

func TestFullQueueTakesWritesAgain(t *testing.T) {
	n, pr := idleProposer()
	pr.start()
	refuses := func() bool {
		p := proposalOf(1900)
		n.Propose(p)
		return hasEnded(p)
	}
	if refuses() {
		t.Fatal("an empty queue refuses a write")
	}
	if !refuses() {
		t.Fatal("the queue is not full")
	}
	pr.nextEntry()
	if refuses() {
		t.Error("the queue has drained, and still refuses a write")
	}
}

func TestProposerHoldAndStop(t *testing.T) {
	n, pr := idleProposer()
	pr.start()
	inflight := proposalOf(10)
	n.Propose(inflight)
	entry, _ := pr.nextEntry()
	pr.setPaused(true)
	waiting := proposalOf(10)
	n.Propose(waiting)
	if got, _ := pr.nextEntry(); got != nil {
		t.Fatal("a held proposer made an entry")
	}
	pr.setPaused(false)
	pr.stop(command.ErrNotLeader)
	if !hasEnded(waiting) || waiting.Outcome != command.Refused {
		t.Errorf("what waited ended as %d", waiting.Outcome)
	}
	if hasEnded(inflight) {
		t.Error("what was in flight ended with the term")
	}
	pr.tokens <- struct{}{} // as step does
	pr.abort(entry.serial, command.Unknown, command.ErrLeadershipLost)
	if !hasEnded(inflight) || inflight.Outcome != command.Unknown {
		t.Errorf("what was in flight ended as %d", inflight.Outcome)
	}
	pr.abort(entry.serial, command.Unknown, command.ErrLeadershipLost) // completing it twice has no effect
	if pr.claim(entry.serial) != nil {
		t.Error("a flight was ended and is still there to be applied")
	}
}

func TestProposerTimeout(t *testing.T) {
	n, pr := idleProposer()
	pr.start()
	p := proposalOf(10)
	n.Propose(p)
	entry, _ := pr.nextEntry()
	pr.tokens <- struct{}{}
	deadline := entry.proposedAt.Add(n.cfg.WriteTimeout())
	pr.expireAt(deadline, command.ErrWriteTimeout)
	if hasEnded(p) {
		t.Error("ended at its deadline, not after")
	}
	pr.expireAt(deadline.Add(1), command.ErrWriteTimeout)
	if !hasEnded(p) || p.Outcome != command.Unknown || !errors.Is(p.Err, command.ErrWriteTimeout) {
		t.Errorf("outcome %d, %v", p.Outcome, p.Err)
	}
}

// Clients of different ports share entries, and each waits for its own time.
func TestProposalsOfAnEntryTimeOutApart(t *testing.T) {
	n, pr := idleProposer()
	pr.start()
	hasty, patient := proposalOf(10), proposalOf(10)
	hasty.Reply, patient.Timeout = &errorReply{Reply: command.Discard}, time.Minute
	n.Propose(hasty, patient)
	entry, _ := pr.nextEntry()
	pr.tokens <- struct{}{}
	pr.expireAt(entry.proposedAt.Add(time.Minute), command.ErrWriteTimeout)
	if !hasEnded(hasty) || hasty.Outcome != command.Unknown || hasEnded(patient) {
		t.Fatalf("outcomes %d and %d", hasty.Outcome, patient.Outcome)
	}
	if to := entry.targets[0]; to.Reply == hasty.Reply || to.Units != 1 {
		t.Errorf("the entry would still write to a client that has its answer: %+v", to)
	}
	pr.finish(pr.claim(entry.serial), command.Applied, 9, nil)
	if hasEnded(hasty) || !hasEnded(patient) || patient.Outcome != command.Applied {
		t.Errorf("outcomes %d and %d", hasty.Outcome, patient.Outcome)
	}
}
