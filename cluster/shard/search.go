package shard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/allshards"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// searchTimeout bounds one shard's part of a search, with its wait for an index.
const searchTimeout = time.Minute

// SearchShards runs a search on all shards. It returns shares that have each slot exactly once, or an error reply.
func (m *Manager) SearchShards(ctx context.Context, args [][]byte) (shares []command.SearchShare, refusal string) {
	return allshards.Search(ctx, leaders{m}, args)
}

// ChangeIndexes proposes a change of a search index on all shards. It returns an error reply, or "".
func (m *Manager) ChangeIndexes(ctx context.Context, db int, args [][]byte) (refusal string) {
	return allshards.Change(ctx, leaders{m}, allshards.Call{DB: db, Args: args})
}

// leaders implements allshards.Shards.
type leaders struct{ *Manager }

func (l leaders) Search(ctx context.Context, shard string, c allshards.Call) (a allshards.Answer, err error) {
	err = l.ask(ctx, shardRequest{shard, methodSearch, c, &a})
	return a, err
}

// Change first asks whether the shard can take the call at all. That tells a shard without a leader from one whose
// answer was lost.
func (l leaders) Change(ctx context.Context, shard string, c allshards.Call) (a allshards.Answer, err error) {
	if err := l.ask(ctx, shardRequest{shard, methodIndexes, allshards.Call{}, nil}); err != nil {
		return a, fmt.Errorf("%w: %w", allshards.ErrNotApplied, err)
	}
	err = l.ask(ctx, shardRequest{shard, methodIndexes, c, &a})
	return a, err
}

func (m *Manager) handleSearch(ctx context.Context, r request[allshards.Call]) (allshards.Answer, error) {
	if m.cfg.Search == nil || len(r.Body.Args) == 0 {
		return allshards.Answer{}, errors.New("this node does not search")
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	share, refusal, err := m.cfg.Search(ctx, r.Body.Args)
	if err != nil {
		return allshards.Answer{}, transient{err}
	}
	return allshards.Answer{Share: share, Refusal: []byte(refusal)}, nil
}

func (m *Manager) handleIndexes(_ context.Context, r request[allshards.Call]) (a allshards.Answer, err error) {
	c := &r.Body
	_, args, _ := acl.CutUser(c.Args)
	switch {
	case m.machine.Level() < fsm.LevelDocuments:
		return a, errors.New("not all nodes of the shard support search yet")
	case len(c.Args) == 0:
		return a, nil
	case len(args) < 2 || c.DB < 0 || !fsm.Importable(args, m.machine.Level()):
		return a, errors.New("the change is not valid in this cluster")
	}
	reply := &errorReply{Reply: command.Discard}
	p := command.NewProposal(reply)
	p.AddCall(c.DB, c.Args)
	m.node.Propose(p)
	if <-p.Done; p.Outcome != command.Applied {
		return a, transient{p.Err}
	}
	a.Refusal, a.Differs = []byte(reply.text), reply.text == command.ErrIndexExists && !m.machine.HasIndex(args[1:])
	return a, nil
}
