package shard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// The pause after a failure doubles from retryMin to retryMax.
const (
	retryMin = 10 * time.Millisecond
	retryMax = 250 * time.Millisecond
)

// shardRequest is a request for a shard. The body of the response is decoded into out, which may be nil.
type shardRequest struct {
	shard   string
	method  byte
	in, out any
}

// thisNode stands for the asking node itself.
var thisNode = transport.Target{}

// ask puts a request to the leader of a shard, which may be this one. It tries each known node at most once.
func (m *Manager) ask(ctx context.Context, q shardRequest) error {
	if q.shard == m.node.ShardID() {
		return m.askAmong(ctx, q, thisNode)
	}
	info := m.dir.info(q.shard)
	targets := targetsOf(info)
	switch {
	case info == nil:
		return transient{errNoAddress}
	case len(targets) == 0:
		return transient{errForgotten}
	}
	if leader := m.dir.contact(q.shard).leader.Load().at; leader.Addr != "" {
		targets = slices.Insert(targets, 0, leader)
	}
	return m.askAmong(ctx, q, targets...)
}

// askAmong tries the given nodes, and the leaders that they name, until a leader answers.
func (m *Manager) askAmong(ctx context.Context, q shardRequest, targets ...transport.Target) error {
	var failure error
	for i := 0; i < len(targets) && ctx.Err() == nil; i++ {
		if slices.Contains(targets[:i], targets[i]) {
			continue
		}
		switch resp, err := m.askNode(ctx, q, targets[i]); {
		case err != nil:
			failure = cmp.Or(failure, err)
		case !resp.Elsewhere:
			if i > 0 && q.shard != "" {
				m.dir.contact(q.shard).setLeader(targets[i])
			}
			return resp.err()
		case resp.LeaderAddr != "":
			targets = slices.Insert(targets, i+1, targetOf(&slots.Node{Name: resp.LeaderName, RaftAddr: resp.LeaderAddr}))
		default:
			failure = errNoLeader
		}
	}
	return transient{cmp.Or(failure, ctx.Err(), errNoLeader)}
}

// askNode returns an error only if the node did not respond.
func (m *Manager) askNode(ctx context.Context, q shardRequest, to transport.Target) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, timeoutOf(q.method))
	defer cancel()
	resp := response{Body: q.out}
	req := request[any]{Cluster: m.dir.clusterID(), To: q.shard, Body: q.in}
	req.Follows, req.OrSuccessor = m.generationFor(q)
	body, err := json.Marshal(req)
	switch {
	case err != nil:
	case to == thisNode:
		body, err = m.handlers[q.method](ctx, transport.Identity{ClusterID: q.shard}, body)
	default:
		body, err = m.send(ctx, q.shard, to, q.method, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &resp)
	}
	return resp, err
}

// retry repeats try while its error matches ErrTryAgain, until ctx ends or the manager is closed.
func (m *Manager) retry(ctx context.Context, try func() error) error {
	err := try()
	for pause := retryMin; errors.Is(err, ErrTryAgain) && m.ctx.Err() == nil && tick.Sleep(ctx, pause); pause = min(2*pause, retryMax) {
		if next := try(); !ended(ctx) || !errors.Is(next, ErrTryAgain) { // A try that was cut short explains nothing.
			err = next
		}
	}
	return err
}

// ended also holds in the moment when a call has met the deadline of ctx, and ctx has not noticed it yet.
func ended(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || limited && !time.Now().Before(deadline)
}
