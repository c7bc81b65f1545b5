package cluster

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/putback"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// PutBack reverses the last blocking pop of the client whose replies go to r, unless another client can have seen it.
// The client must not have received the reply. call inserts the elements, and its first argument is the key.
func (n *Node) PutBack(r command.Reply, db int, call [][]byte) command.Outcome {
	p, ok := n.machine.NewPutBack(r, db, call)
	if !ok {
		return command.Refused
	}
	if n.Leading() {
		return n.runPutBack(p)
	}
	leader, known := n.leaderTarget()
	if !known {
		return command.Refused
	}
	var outcome command.Outcome
	switch err := n.callJSON(context.Background(), leader, methodPutBack, p, &outcome); {
	case err == nil && outcome == command.Applied:
		return command.Applied
	case transport.NeverSent(err), errors.As(err, new(*transport.RemoteError)), err == nil && outcome == command.Refused:
		return command.Refused
	}
	return command.Unknown
}

func (n *Node) runPutBack(p fsm.PutBack) command.Outcome {
	size := fsm.EntryHeaderBytes + len(fsm.AppendPutBack(nil, 0, nil)) + len(p.Units)
	if !n.Leading() || n.machine.Level() < fsm.LevelGuards || size > n.cfg.EntryBytesMax {
		return command.Refused
	}
	return n.putBacks.Run(p)
}

// startPutBacks must run before the node receives entries. A pop that is in the log by then never counts as unseen,
// because the node's previous process may have shown it to a client.
func (n *Node) startPutBacks() {
	n.putBacks = putback.New(putBackLeader{n}, n.cfg.Profile.Suspicion/2)
	inherited := n.raft.LastIndex()
	n.cfg.Peers.Handle(methodPutBack, n.handlePutBack)
	n.cfg.Peers.Handle(methodPopUnseen, func(_ transport.Identity, req []byte) ([]byte, error) {
		var q putback.Question
		if err := json.Unmarshal(req, &q); err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(context.Background(), n.cfg.Profile.Suspicion)
		defer cancel()
		return json.Marshal(q.Index > inherited && n.popUnseen(ctx, q))
	})
}

// handlePutBack validates the units first, because an entry that cannot be applied would stop every node.
func (n *Node) handlePutBack(_ transport.Identity, req []byte) ([]byte, error) {
	var p fsm.PutBack
	if err := json.Unmarshal(req, &p); err != nil {
		return nil, err
	}
	if _, err := fsm.CountUnits(p.Units); err != nil {
		return nil, err
	}
	return json.Marshal(n.runPutBack(p))
}

// popUnseen answers a question once this node has applied the entries that it is about.
func (n *Node) popUnseen(ctx context.Context, q putback.Question) bool {
	return n.appliedWithin(ctx, max(q.Index, q.After)) && n.machine.PopUnseen(q.Key, q.Index, q.After)
}

func (n *Node) appliedWithin(ctx context.Context, index uint64) bool {
	applied, stop := n.applier.waitFor(index)
	defer stop()
	select {
	case <-applied:
		return true
	case <-ctx.Done():
		return false
	}
}

// putBackLeader implements putback.Leader.
type putBackLeader struct{ n *Node }

func (l putBackLeader) Unseen(ctx context.Context, q putback.Question) bool {
	n := l.n
	if !n.Leading() || !n.popUnseen(ctx, q) {
		return false
	}
	n.notifyCommit("")
	servers := n.configuration().Servers
	answers := make(chan bool, len(servers))
	for _, s := range servers {
		n.spawn(func() { answers <- string(s.ID) == n.cfg.NodeID || l.ask(ctx, s, q) })
	}
	for range servers {
		if !<-answers {
			return false
		}
	}
	return true
}

func (l putBackLeader) ask(ctx context.Context, s raft.Server, q putback.Question) (unseen bool) {
	return l.n.callJSON(ctx, l.n.target(s), methodPopUnseen, q, &unseen) == nil && unseen
}

// HoldWrites takes the tokens that the proposer needs for its entries, and then the lock for unblock entries.
func (l putBackLeader) HoldWrites(ctx context.Context) (last uint64, release func(), ok bool) {
	var taken []chan struct{}
	release = func() {
		for _, semaphore := range taken {
			<-semaphore
		}
	}
	for _, semaphore := range []chan struct{}{l.n.proposer.tokens, l.n.blocked.flushLock} {
		for range cap(semaphore) {
			select {
			case semaphore <- struct{}{}:
				taken = append(taken, semaphore)
			case <-ctx.Done():
				return 0, release, false
			}
		}
	}
	return l.n.raft.LastIndex(), release, true
}

func (l putBackLeader) Append(kind fsm.EntryKind, body []byte) func() (uint64, error) {
	n := l.n
	f := n.raft.Apply(n.encodeEntry(kind, body, n.LogTime()), n.opTimeout())
	return func() (uint64, error) {
		if err := n.wait(f); err != nil {
			return 0, err
		}
		return f.Index(), nil
	}
}
