package clusterclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// confirmTimeout bounds one attempt of ConfirmCurrent, which a frozen leader would otherwise hold up.
const confirmTimeout = 2 * quickTimeout

// ConfirmCurrent returns nil once the node at addr is proven to have applied every write that was acknowledged before
// the call, so that whatever is read from it afterwards is current. Otherwise its error says why that is not known. It
// tries for as long as patience, to wait for an election or for a follower to catch up.
//
// No role that a node claims is proof, because a deposed leader may not know it yet. The leader has to serve a
// linearizable read, and a follower has to reach the index at which the leader did. The
// user needs INFO, DBSIZE and REDOUBT CONSISTENCY; IsUnavailable recognizes the error of one who lacks them.
func (a *Admin) ConfirmCurrent(ctx context.Context, addr string, patience time.Duration) error {
	_, err := a.CurrentIndex(ctx, addr, patience)
	return err
}

// CurrentIndex is ConfirmCurrent, and also returns a log index that no acknowledged write was beyond. A name or a load
// balancer may lead the next connection to another node, so a copy that knows its own index is compared with that.
func (a *Admin) CurrentIndex(ctx context.Context, addr string, patience time.Duration) (uint64, error) {
	p := &currencyProof{admin: a, addr: addr}
	loop := retry.Loop{Patience: patience, Idempotent: true}
	err := loop.Run(ctx, func() error {
		err := p.try(ctx)
		if errors.Is(err, errRemovedNode) || IsUnavailable(err) || errors.Is(err, ErrPassword) || errors.As(err, new(LoginError)) {
			return retry.Final(err)
		}
		return retry.NotYet(err)
	})
	if err != nil {
		return 0, err
	}
	return p.leader.applied, nil
}

var (
	errRemovedNode   = errors.New("it was removed from its cluster")
	errKnowsNoLeader = errors.New("it has no leader")
)

// raftState is what INFO raft says about a node.
type raftState struct {
	cluster, state, term, leaderAddr string
	applied                          uint64
}

func parseRaftState(info string) (raftState, error) {
	f := respclient.ParseInfo(info)
	applied, err := strconv.ParseUint(f["raft_applied_index"], 10, 64)
	if err != nil {
		return raftState{}, errors.New("its INFO does not show a log index")
	}
	return raftState{
		cluster: f["raft_cluster_id"], state: f["raft_state"], term: f["raft_term"], leaderAddr: f["raft_leader_addr"],
		applied: applied,
	}, nil
}

// currencyProof is the state of one call of ConfirmCurrent.
type currencyProof struct {
	admin *Admin
	addr  string
	// leader is the leader's state after its read. It is kept, because under load a follower may never reach the newest
	// index.
	leader *raftState
}

func (p *currencyProof) try(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx) // A deadline would not end the wait for a reply.
	defer cancel()
	timer := time.AfterFunc(confirmTimeout, cancel)
	err := p.compareWithLeader(ctx)
	if !timer.Stop() && err != nil {
		return errors.New("it or its leader does not answer")
	}
	return err
}

func (p *currencyProof) compareWithLeader(ctx context.Context) error {
	info, err := p.admin.Inspect(ctx, p.addr, "INFO", "raft")
	if err != nil {
		return err
	}
	node, err := parseRaftState(info.Str)
	switch {
	case err != nil:
		return err
	case node.state == nodestate.Removed:
		return errRemovedNode
	case node.state == nodestate.Leader:
		p.leader, err = p.readAtLeader(ctx, p.addr)
		return err
	case p.leader == nil && node.leaderAddr == "":
		return errKnowsNoLeader
	case p.leader == nil:
		if p.admin.Options.TLS {
			_, _ = p.admin.Status(ctx, p.addr) // It tells of separate ports for TLS. Without it the plain address is tried.
		}
		if p.leader, err = p.readAtLeader(ctx, node.leaderAddr); err != nil {
			return err
		}
	}
	if leader := *p.leader; leader.cluster != node.cluster {
		p.leader = nil
		return errors.New("the address of its leader belongs to another cluster")
	} else if node.applied < leader.applied {
		return fmt.Errorf("it is at log index %d, and its leader at %d", node.applied, leader.applied)
	}
	return nil
}

// readAtLeader has a leader serve a linearizable read, and returns its state afterwards. A follower may answer the
// read without asking anybody, so the node must lead in one term before and after it.
func (p *currencyProof) readAtLeader(ctx context.Context, addr string) (*raftState, error) {
	replies, err := p.admin.doInTurn(ctx, addr, [][]string{
		{"REDOUBT", "CONSISTENCY", "LINEARIZABLE"}, {"INFO", "raft"}, {"DBSIZE"}, {"INFO", "raft"},
	})
	if err != nil {
		return nil, fmt.Errorf("the leader at %s has not confirmed a read: %w", addr, err)
	}
	before, beforeErr := parseRaftState(replies[1].Str)
	after, afterErr := parseRaftState(replies[3].Str)
	if err := cmp.Or(beforeErr, afterErr); err != nil {
		return nil, err
	}
	if before.state != nodestate.Leader || after.state != nodestate.Leader || before.term != after.term {
		return nil, fmt.Errorf("the node at %s no longer leads", addr)
	}
	return &after, nil
}

// doInTurn sends commands on one connection, each after the reply to the one before. It stops at the first error.
func (a *Admin) doInTurn(ctx context.Context, addr string, commands [][]string) (replies []respclient.Value, _ error) {
	c, err := Dial(ctx, addr, a.Options)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer closeOnCancel(ctx, c)()
	c.Timeout = ReplyTimeout
	for _, words := range commands {
		v, err := c.Do(words...)
		if err = cmp.Or(err, NodeError(v)); err != nil {
			return nil, err
		}
		replies = append(replies, v)
	}
	return replies, nil
}
