package simtest

import (
	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/capability"
	"github.com/redoubtdb/redoubt/transport"
)

// The simulated disks and network offer all that the real ones do, so a node takes the same paths on both.
var (
	_ capability.Storage[cluster.ApplyProgress] = (*Disk)(nil)
	_ capability.Peers[transport.Identity]      = peers{}
	_ capability.Transport                      = raftTransport{}
	_ capability.Pipeline                       = (*pipeline)(nil)
)

// SetPipelineDepth implements capability.DepthSetter.
func (t raftTransport) SetPipelineDepth(requests int) { t.e.depth.Store(int64(requests)) }

// Release implements capability.Releaser. This transport retries nothing, so it only refuses further snapshots.
func (t raftTransport) Release() { t.e.released.Store(true) }

// Process implements capability.Peers.
func (p peers) Process() string { return p.e.identity().Process }

// Drop implements capability.Peers. The calls and pipelines on a dropped connection fail at both ends.
func (p peers) Drop(match func(peer transport.Identity) bool) int {
	dropped := 0
	for _, peer := range p.e.connected() {
		if match(peer.identity()) && p.e.disconnect(peer) {
			dropped++
		}
	}
	return dropped
}
