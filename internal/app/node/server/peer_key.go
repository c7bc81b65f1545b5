package server

import (
	"github.com/redoubtdb/redoubt/internal/app/node/peerkey"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/transport"
)

// openPeerKey returns nil if a secret or a certificate authenticates the peers. No running node gains or loses those.
func (s *server) openPeerKey() (_ transport.KeyFiles, err error) {
	if s.cfg.String("masterauth") != "" || s.cfg.NodeTLS() {
		return nil, nil
	}
	s.peerPort.Key, err = peerkey.Open(peerkey.Config{
		File: s.dir.File(peerkey.FileName), Store: s.dir.Stable(), Node: keyedNode{s},
		AdmitsAll: s.cfg.Bool("node-allow-insecure"), Logger: s.log,
	})
	return s.peerPort.Key, err
}

// keyedNode implements peerkey.Node.
type keyedNode struct{ s *server }

// NeedsLogin also counts a node without a plain port, where a certificate or the mode of a socket keeps clients out.
func (n keyedNode) NeedsLogin() bool {
	return n.s.opened.Load() != nil && (n.s.resp.AuthRequired() || n.s.cfg.Int("port") == 0)
}

func (n keyedNode) Final() bool {
	node := n.s.opened.Load()
	return node != nil && node.Machine().Level() >= release.Level130
}

func (n keyedNode) Others() (others []transport.Target, complete bool) {
	node := n.s.opened.Load()
	if node == nil {
		return nil, false
	}
	others = node.OtherMembers()
	state := node.Machine().Slots()
	if state == nil {
		return others, true
	}
	// The node's start sets s.shards before it stores the syncer.
	if n.s.syncers.settings.Load() == nil {
		return nil, false
	}
	ofShards, complete := n.s.shards.OtherNodes()
	return append(others, ofShards...), complete
}
