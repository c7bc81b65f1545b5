package cluster

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// A proposal that fits into no entry, or into no RPC to the leader, is staged in parts (docs/adr/0049). One part at a
// time is in flight, so other writes and heartbeats pass between them.

const (
	// partBytesMax is the size of a part, unless entries are smaller. partOverhead covers the rest of its entry.
	partBytesMax = 2 << 20
	partOverhead = 256
	// forwardBytesMax is the largest proposal that is forwarded whole. An RPC carries 4 MiB.
	forwardBytesMax = 4<<20 - partOverhead
	// stagersMax is how many proposals a node stages at once. Further ones wait for their turn.
	stagersMax = 4
)

var errLevelUnknown = fmt.Errorf("%w: this node has not caught up since its start", command.ErrNotStarted)

// needsStagingLocked reports whether p is too large to be proposed whole, but may be staged. A node that has just
// started may not have applied the level by which the parts are encoded, so it returns an error that clients repeat.
func (pr *proposer) needsStagingLocked(p *command.Proposal) (bool, error) {
	limit := pr.n.cfg.EntryBytesMax - fsm.EntryHeaderBytes
	if p.Forward || !pr.leading {
		limit = min(limit-partOverhead/2, forwardBytesMax)
	}
	if len(p.Body) <= limit || len(p.Body) > fsm.WriteBytesMax || p.Sender.Serial != 0 {
		return false, nil
	}
	if pr.n.machine.Level() < pr.n.cfg.levelMin() {
		return false, errLevelUnknown
	}
	return true, nil
}

// stage sends the body of p through the log in parts, and then proposes p with a body that refers to them. Until then
// nothing of p can take effect, so every failure refuses it.
func (pr *proposer) stage(p *command.Proposal) {
	n, body, ended := pr.n, p.Body, p.Ended
	id := fmt.Sprintf("%016x", n.cfg.Entropy())
	if err := pr.stageParts(p, id); err != nil {
		pr.unstage(id)
		p.Finish(command.Refused, 0, err)
		return
	}
	p.Body = nil
	for range p.Units {
		p.Body = command.AppendCall(p.Body, 0, fsm.StagedCall(id))
	}
	p.Ended = func() {
		if p.Outcome != command.Applied {
			n.life.Go(func() { pr.unstage(id) })
		}
		p.Body, p.Ended = body, ended
		p.Finish(p.Outcome, p.Index, p.Err)
	}
	p.Since = n.cfg.Clock.Now()
	n.propose(p)
}

func (pr *proposer) stageParts(p *command.Proposal, id string) error {
	select {
	case pr.stagers <- struct{}{}:
		defer func() { <-pr.stagers }()
	case <-pr.n.life.Closing():
		return command.ErrClosed
	}
	// The leader cannot check what it gets in parts, and an entry that cannot be applied would stop every node.
	if _, err := fsm.CountUnits(p.Body); err != nil {
		return err
	}
	size := min(partBytesMax, pr.n.cfg.EntryBytesMax-partOverhead)
	for call := range fsm.StageCalls(pr.n.machine.Level(), id, p.Body, size) {
		reply := errorReply{Reply: command.Discard}
		part := command.NewProposal(&reply)
		part.Forward, part.ForwardAfterTransfer = p.Forward, p.ForwardAfterTransfer
		part.AddCall(0, call)
		pr.n.propose(part)
		<-part.Done
		switch {
		case part.Outcome == command.Refused:
			return part.Err
		case part.Outcome == command.Unknown:
			return fmt.Errorf("%w: a part of it was not committed: %v", command.ErrNotStarted, part.Err)
		case reply.text != "":
			return command.Rejection(reply.text)
		}
	}
	return nil
}

// unstage frees the parts of a write that has failed. If that fails too, they expire. It cannot blur an unknown
// outcome: the write is applied before it, or not at all.
func (pr *proposer) unstage(id string) {
	p := command.NewProposal(command.Discard)
	p.Forward = true
	p.AddCall(0, fsm.UnstageCall(id))
	pr.n.Propose(p)
}

// errorReply keeps the text of an error reply.
type errorReply struct {
	command.Reply
	text string
}

// Error implements command.Reply.
func (r *errorReply) Error(text string) { r.text = text }
