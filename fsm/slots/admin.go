package slots

import "time"

// Action says what a Request asks for.
type Action string

// The actions, each with the fields of Request that it uses.
const (
	ActionAdd     Action = "add"     // adds the empty cluster of the node at RaftAddr as a shard without slots
	ActionRemove  Action = "remove"  // removes Shard, which must own nothing
	ActionForget  Action = "forget"  // removes the dead Shard; the shard that is asked gets its slots, empty
	ActionMigrate Action = "migrate" // queues Migration, which moves Slots from Source to Shard
	ActionCancel  Action = "cancel"  // cancels Migration, whose target is Shard
	ActionFence   Action = "fence"   // makes Shard compare its slots with all others, and take those without an owner
	ActionUnfence Action = "unfence" // lets the fenced Shard serve without the shards that it waits for

	ActionCheckAdd Action = "check-add" // fails if ActionAdd would, and changes nothing
	ActionUnshard  Action = "unshard"   // makes the only shard a plain cluster again
)

// Request is an operator's change to the shards. Any node of any shard accepts it, as REDOUBT SHARDS ADMIN and its
// JSON. A request whose outcome is unknown may be repeated.
type Request struct {
	Action   Action `json:"action"`
	Shard    string `json:"shard,omitempty"`
	RaftAddr string `json:"raft_addr,omitempty"`
	// Migration is an id of 40 hex digits that the caller chooses at random.
	Migration string `json:"migration,omitempty"`
	Source    string `json:"source,omitempty"`
	Slots     Set    `json:"slots,omitzero"`
	// IgnoreDifferences queues a migration even if its target lacks users or functions of its source.
	IgnoreDifferences bool `json:"ignore_differences,omitempty"`
}

// Status is what the leaders of all shards say now. REDOUBT SHARDS STATUS replies with its JSON. A cluster without
// other shards has an empty Cluster, and one shard that owns all slots.
type Status struct {
	Cluster string `json:"cluster,omitempty"`
	// Self is the shard of the node that was asked.
	Self   string        `json:"self"`
	Shards []ShardStatus `json:"shards"`
	// LogEnd is set by a node that has no leader or is fenced, for the plan of a recovery.
	LogEnd *LogEnd `json:"log_end,omitempty"`
}

// LogEnd has the State that a node would have if it applied its whole log. State is nil if it would be no shard.
type LogEnd struct {
	State *State `json:"state"`
}

// TimeTolerance is how far the times of a move's source and target may differ.
const TimeTolerance = time.Second

// ShardStatus describes one shard. If its leader did not answer, Error says why and ShardInfo is the last known one.
type ShardStatus struct {
	ShardInfo
	Error string `json:"error,omitempty"`
	// Keys counts the keys that the shard serves. Memory includes hidden keys, and MaxMemory is 0 without a limit.
	Keys      int64 `json:"keys"`
	Memory    int64 `json:"memory_bytes"`
	MaxMemory int64 `json:"max_memory_bytes,omitempty"`
	// IndexMemory is the part of Memory that search indexes take, and FeedMemory the part set aside for change feeds.
	IndexMemory int64 `json:"index_memory,omitempty"`
	FeedMemory  int64 `json:"feed_memory,omitempty"`
	// WriteRefusal, if not empty, says why the shard refuses ordinary writes.
	WriteRefusal string `json:"write_refusal,omitempty"`
	// EvictsAnyKey is set if the shard has one of the allkeys policies.
	EvictsAnyKey bool `json:"evicts_any_key,omitempty"`
	// Time is the shard's time in Unix milliseconds, or 0 if it is unknown. TimeOffset is by how many milliseconds it
	// is certainly ahead of the time of the node that was asked, or behind it if negative.
	Time       int64 `json:"time_ms,omitempty"`
	TimeOffset int64 `json:"time_offset_ms,omitempty"`
	// Busy is set while the shard has a pending migration, an import, a release, garbage or a fence, or has not joined.
	Busy bool `json:"busy,omitempty"`
	// Follows is the cluster id of the shard whose users and password this one copies, or "".
	Follows string `json:"follows,omitempty"`
	// FarSiteLacks has the slots that have moved to the shard and have not reached its far site. While AwaitsFarSite is
	// set, their source keeps its copy.
	FarSiteLacks  Set  `json:"far_site_lacks,omitzero"`
	AwaitsFarSite bool `json:"awaits_far_site,omitempty"`
	// These are copied from the shard's State.
	Migrations []Migration `json:"migrations,omitempty"`
	WaitingFor []string    `json:"waiting_for,omitempty"`
	Lost       Set         `json:"lost_slots,omitzero"`
}

// Usage is the size of one slot in all databases. REDOUBT SHARDS USAGE replies with a JSON array of those that the
// node's shard owns and that are not empty.
type Usage struct {
	Slot  int   `json:"slot"`
	Keys  int64 `json:"keys"`
	Bytes int64 `json:"bytes"`
}

// ClientUse is what the clients of one node have done that matters for a first shard. REDOUBT SHARDS CLIENTS replies
// with its JSON.
type ClientUse struct {
	// CrossSlot counts, by command, the calls with keys in several slots.
	CrossSlot map[string]int64 `json:"cross_slot_calls"`
	// Using has the hosts that have sent commands with keys, and Asking those that have asked where the slots are.
	Using  []string `json:"hosts_using_keys"`
	Asking []string `json:"hosts_asking_for_slots"`
}
