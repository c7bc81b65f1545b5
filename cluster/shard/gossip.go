package shard

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

// gossip passes ShardInfos on and asks for newer ones. While nothing changes, it and its reply carry no ShardInfo.
type gossip struct {
	Infos []*slots.ShardInfo `json:"pages,omitempty"`
	// Have names the ShardInfos that the sender asks about, with its versions. With All, it also wants those not named.
	Have map[string]infoVersion `json:"have,omitempty"`
	All  bool                   `json:"all,omitempty"`
	// These pass from a leader to its followers: its marks, and whether it still waits for others after its start.
	Unreachable []string     `json:"unreachable,omitempty"`
	Foreign     foreignAddrs `json:"foreign,omitempty"`
	Starting    bool         `json:"starting,omitempty"`
}

type gossipReply struct {
	Infos    []*slots.ShardInfo `json:"pages,omitempty"`
	Digest   uint64             `json:"digest"`
	Revision leaderRevision     `json:"stamp"`
}

// leaderRevision identifies a leader and its report. The revision is zero in a cluster without other shards.
type leaderRevision struct {
	slots.Revision
	Term uint64 `json:"term"`
}

func (m *Manager) leaderRevision() (st leaderRevision) {
	if s := m.machine.Slots(); s != nil {
		st.Revision = s.Revision
	}
	st.Term, _, _ = m.node.LeaderTerm()
	return st
}

func (m *Manager) gossip(ctx context.Context, shard string, g gossip) (reply gossipReply, err error) {
	if err = m.ask(ctx, shardRequest{shard, methodGossip, g, &reply}); err != nil {
		return reply, err
	}
	if err = m.checkOwnInfo(shard, reply.Infos); err != nil {
		return reply, err
	}
	m.dir.learn(m.dir.clusterID(), reply.Infos...)
	return reply, nil
}

func (m *Manager) handleGossip(_ context.Context, req request[gossip]) (gossipReply, error) {
	if m.machine.Slots() == nil { // The revision makes the sender start an exchange, which shows whether this is a shard.
		return gossipReply{Revision: m.leaderRevision()}, nil
	}
	if err := m.checkOwnInfo(req.from, req.Body.Infos); err != nil {
		return gossipReply{}, err
	}
	_, unreachable := m.dir.summary()
	reply := m.answerGossip(req)
	for _, p := range req.Body.Infos {
		if p != nil && slices.Contains(unreachable, p.Shard) { // It is back.
			trySignal(m.dir.contact(p.Shard).wake)
		}
	}
	return reply, nil
}

func (m *Manager) handleTable(_ context.Context, req request[gossip]) (gossipReply, error) {
	m.dir.adoptMarks(req.Body.Unreachable, req.Body.Foreign)
	if !req.Body.Starting {
		m.dir.endWait("")
	}
	return m.answerGossip(req), nil
}

func (m *Manager) answerGossip(req request[gossip]) gossipReply {
	m.dir.learn(req.Cluster, req.Body.Infos...)
	reply := gossipReply{Revision: m.leaderRevision()}
	if req.Body.All {
		reply.Infos, reply.Digest = m.dir.infosAfter(req.Body.Have)
		return reply
	}
	for id, have := range req.Body.Have {
		if p := m.dir.info(id); versionOf(p).after(have) {
			reply.Infos = append(reply.Infos, p)
		}
	}
	reply.Digest, _ = m.dir.summary()
	return reply
}

// syncFollower keeps a follower's routing table equal to this leader's until ctx ends.
func (m *Manager) syncFollower(ctx context.Context, follower transport.Target) {
	sent := m.dir.versions()
	for pause := retryMin; ctx.Err() == nil; {
		table := m.RoutingTable()
		if err := m.sendTable(ctx, follower, sent); err != nil {
			tick.Wait(ctx, pause)
			pause = min(2*pause, refreshPeriod)
			continue
		}
		pause = retryMin
		m.awaitTableChange(ctx, table, tick.After(checkPeriod))
	}
}

// awaitTableChange sleeps through the batches of a move, which leave the routing table as it is.
func (m *Manager) awaitTableChange(ctx context.Context, table *slots.RoutingTable, limit <-chan time.Time) {
	for changed := m.Changed(); m.RoutingTable() == table; changed = m.Changed() {
		select {
		case <-changed:
		case <-limit:
			return
		case <-ctx.Done():
			return
		}
	}
}

// sendTable sends the ShardInfos that are newer than sent, and updates that. If the digests then differ, as after a
// lost message or a restart, the two nodes give each other everything.
func (m *Manager) sendTable(ctx context.Context, follower transport.Target, sent map[string]infoVersion) error {
	var reply gossipReply
	send := func(g gossip) error {
		g.Starting = m.dir.starting() // It is read first, so that the marks are not older than the end of the wait.
		_, g.Unreachable = m.dir.summary()
		g.Foreign = m.dir.foreignAddrs()
		resp, err := m.askNode(ctx, shardRequest{m.node.ShardID(), methodTable, g, &reply}, follower)
		return cmp.Or(err, resp.err())
	}
	infos, digest := m.dir.infosAfter(sent)
	for _, p := range infos {
		sent[p.Shard] = versionOf(p)
	}
	if err := send(gossip{Infos: infos}); err != nil || reply.Digest == digest {
		return err
	}
	infos, _ = m.dir.infosAfter(nil)
	if err := send(gossip{Infos: infos, Have: m.dir.versions(), All: true}); err != nil {
		return err
	}
	m.dir.learn(m.dir.clusterID(), reply.Infos...)
	return nil
}
