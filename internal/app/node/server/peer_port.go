package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/peerport"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
)

func (s *server) loadPeerPort(book *cluster.AddressBook) (err error) {
	client := &memberClient{cfg: s.cfg, log: s.log, network: s.sim.Network, shuns: s.member.Shuns}
	s.peerPort, err = peerport.Load(peerport.Config{
		Settings: s.cfg, Store: s.dir.Stable(), Fixed: s.program.single != nil, Book: book,
		Ask: client.ask, Talk: client.talk, OnCall: s.member.NoteCall,
		ClusterID: func() string { return s.dir.Identity().ClusterID },
		Network:   s.sim.Network, IsLocal: s.sim.isLocal, Source: s.sim.source, Logger: s.log,
	})
	return err
}

// serveNode serves the operations of REDOUBT ADMIN whose argument is a peerport.Request in JSON.
func (b *backend) serveNode(ctx context.Context, op string, args []string) error {
	var req peerport.Request
	if len(args) != 1 || json.Unmarshal([]byte(args[0]), &req) != nil {
		return callnotes.Refusal(errors.New(op + " takes a description of the node as JSON"))
	}
	if op == peerport.OpCall {
		return callnotes.Refusal(b.s.peerPort.AnswerCall(ctx, req))
	}
	if err := b.s.peerPort.Admit(ctx, req); err != nil {
		return callnotes.Refusal(err)
	}
	return markRefusal(b.Node.Admin(ctx, cluster.AdminRequest{Op: cluster.OpJoin, Member: req.Member}))
}

// FindMember implements resp.Backend.
func (b *backend) FindMember(ctx context.Context, addr string) (id, respAddr string, ok bool) {
	m, ok := b.s.peerPort.FindMember(ctx, b.Machine.Cluster().Members, addr)
	return m.ID, m.RespAddr, ok
}

// MayBeCalled implements resp.Backend.
func (b *backend) MayBeCalled() bool { return b.s.peerPort.MayBeCalled() }

// Challenge implements resp.Backend.
func (b *backend) Challenge(nonce string) string { return b.s.peerPort.Challenge(nonce) }

// AnswerProof implements resp.Backend.
func (b *backend) AnswerProof(ctx context.Context, challenge, message, proof string) (string, error) {
	return b.s.peerPort.AnswerProof(ctx, challenge, message, proof)
}

// CheckCall implements resp.Backend.
func (b *backend) CheckCall(challenge, proof string, words []string) error {
	return b.s.peerPort.CheckCall(challenge, proof, words)
}

// JoinFailure implements resp.Backend.
func (b *backend) JoinFailure() string {
	_, why := b.s.explain()
	return cmp.Or(why, b.Node.Obstacle())
}

// HasEnded implements resp.Backend.
func (b *backend) HasEnded(ctx context.Context, id string) bool {
	return b.s.peerPort.HasEnded(ctx, id)
}
