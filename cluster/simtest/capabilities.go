package simtest

import (
	"github.com/redoubtdb/redoubt/transport"
)

var _ transport.Pipeline = (*pipeline)(nil)

// SetPipelineDepth implements cluster.Transport.
func (t raftTransport) SetPipelineDepth(requests int) { t.e.depth.Store(int64(requests)) }

// Release implements cluster.Transport. This transport retries nothing, so it only refuses further snapshots.
func (t raftTransport) Release() { t.e.released.Store(true) }

// Process implements cluster.Peers.
func (p peers) Process() string { return p.e.identity().Process }

// Drop implements cluster.Peers. The calls and pipelines on a dropped connection fail at both ends.
func (p peers) Drop(match func(peer transport.Identity) bool) int {
	dropped := 0
	for _, peer := range p.e.connected() {
		if match(peer.identity()) && p.e.disconnect(peer) {
			dropped++
		}
	}
	return dropped
}
