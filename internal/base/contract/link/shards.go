package link

import "hash/fnv"

// ErrElsewhere answers a command that this shard cannot serve now, because a slot has left or has not arrived. The
// command has not run and has taken no position, so no later write of its batch runs either. The reply is sealed.
const ErrElsewhere = "ELSEWHERE the command has not run, because this shard does not serve its slots"

// Table is the reply to REDOUBT LINK SHARDS, in JSON. It is the view of one node, and may be stale.
type Table struct {
	// Version is a hash of Sharded, Enforced and Shards, or 0 if neither flag is set. Versions have no order.
	Version uint64 `json:"version"`
	// Sharded is set from the first add-shard until unshard. Enforced is set while cluster-enforce-slots rehearses that.
	Sharded  bool `json:"sharded"`
	Enforced bool `json:"enforced"`
	// Self is the id of the node's shard. If that is Removed, it is not in Shards, which is no longer kept up to date.
	Self    string `json:"self"`
	Removed bool   `json:"removed"`
	// Shards is in the order of the ids. A cluster without shards lists itself, with all slots.
	Shards []Shard `json:"shards"`
	// Gone has the ids of the shards that the node knows to be removed.
	Gone []string `json:"gone,omitempty"`
	// Follows is the Cluster of the shard whose users and password the node's shard copies, or "".
	Follows string `json:"follows,omitempty"`
}

// Shard is an element of a Table.
type Shard struct {
	// ID is the Cluster of its nodes' Hello, up to the first dot.
	ID string `json:"id"`
	// Cluster is that whole id, of the generation that the node follows.
	Cluster string `json:"cluster,omitempty"`
	// Slots are those that are routed to the shard, as slots.Set prints them. No slot is in two shards.
	Slots string `json:"slots"`
	// Epoch is higher in the later of two owners of a slot.
	Epoch uint64 `json:"epoch"`
}

// Digest returns the positive int64 that stands for the Slots of a Shard in REDOUBT LINK OWNING and PIN. Logs store it.
func Digest(slots string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(slots))
	return max(h.Sum64()>>1, 1)
}

// Rules are what a routing proxy's command must keep to. The zero value is for all other clients.
type Rules struct {
	// Routed is set whether or not there are shards. Rehearsal is the setting cluster-enforce-slots.
	Routed, Rehearsal bool
	// Owning, unless it is 0, is the Digest of the slots that the shard must own.
	Owning uint64
}

// Pin asks a shard to keep its slots for the time of a flush. A Digest of 0 ends the pin with that Token.
type Pin struct {
	Token  string `json:"token"`
	Digest uint64 `json:"digest"`
}

// CoversAllShards reports whether a routing proxy must take a command to every shard, given its name in the table.
// Such a command cannot be part of a transaction or script, so adding one that scripts can call takes a new level.
func CoversAllShards(name string) bool {
	switch name {
	case "keys", "scan", "dbsize", "randomkey", "flushdb", "flushall", "swapdb", "script|load", "script|flush",
		"function|load", "function|delete", "function|flush", "function|restore", "acl|setuser", "acl|deluser", "acl|load":
		return true
	}
	return false
}
