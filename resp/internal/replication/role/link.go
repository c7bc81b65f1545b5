package role

import (
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/resp/info"
)

// Redis's operators wait for a replica's link to be up before they stop the next server. So the link is up only on a
// node that has caught up, serves reads, and votes unless it is a standby. One that is on its way there is syncing.

// describeLink fills in the state of a follower's link, given out.Node and out.Sync.
func (v *View) describeLink(out *info.Role) {
	node := &out.Node
	heard, ago := v.backend.LinkUp()
	out.LastContact = ago
	if out.Sync.Halted || node.LeaderID == node.ID || node.State == info.StateRemoved {
		return
	}
	if out.Sync.Behind || out.Sync.AwaitsVote || v.backend.Loading() {
		// Raft records no contact while it reads a snapshot, which may be the first that it gets from its leader.
		out.Syncing = heard || node.LeaderID != "" && out.Sync.TotalBytes > 0
		return
	}
	out.LinkUp = heard && node.State != info.StateJoining
}

// describeImport fills in the link of a leader that presents itself as a replica of an import's source.
func describeImport(out *info.Role, im *info.Import) {
	out.Master, out.Imports = false, im
	out.Host, out.Port = im.Host, im.Port
	out.LinkUp = im.LinkUp && im.Synced
	out.Syncing = im.LinkUp && !im.Synced
	out.LastContact = im.LastContact
	out.Sync = loading.Sync{
		Never: !im.Synced || im.LastContact < 0, Bytes: im.Bytes, TotalBytes: im.Total, Idle: im.LastContact,
	}
}

// formerMaster returns the address of the last leader that this node has followed, or "". A Redis replica also goes on
// naming a master that it cannot reach.
func (v *View) formerMaster(others []Replica) string {
	last := v.lastLeader.Load()
	for _, r := range others {
		if last != nil && r.ID == last.id {
			return r.RespAddr
		}
	}
	return ""
}

// needsSnapshot reports whether a member lacks entries that this node's log, which begins at firstIndex, has dropped.
func needsSnapshot(r *Replica, firstIndex uint64) bool { return r.Applied+1 < firstIndex }
