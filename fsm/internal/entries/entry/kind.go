package entry

import "fmt"

// Kind identifies the format of an entry's body.
type Kind uint8

// The entry kinds. Their numbers are stored in logs and must never change. The types of the bodies are in package fsm.
const (
	// Calls holds units of commands.
	Calls Kind = 1
	// Tick has no body. It only advances log time.
	Tick Kind = 2
	// Expire removes expired keys and then expired hash fields. The body is a u32 that limits how many.
	Expire Kind = 3
	// Init creates the cluster. The body is a Genesis in JSON. Only the first one counts.
	Init Kind = 4
	// TermStart marks the start of a leader's term. The body is a TermStart in JSON.
	TermStart Kind = 5
	// Member records a node's metadata. The body is a Member in JSON.
	Member Kind = 6
	// Forget drops the metadata of a removed node. The body is its id.
	Forget Kind = 7
	// Unblock unblocks blocked calls. The body is { waiter u64  reason u8 }*.
	Unblock Kind = 8
	// Evict removes keys that have not changed since the leader chose them. The body is { db uvarint  version
	// uvarint  key length uvarint  key }*.
	Evict Kind = 9
	// CallsOOM holds units that were proposed while the leader was over maxmemory with nothing to evict. Commands
	// that need memory are rejected in it.
	CallsOOM Kind = 10
	// Recover starts a new generation of a cluster that lost its quorum. The body is a Recovery in JSON.
	Recover Kind = 11
	// Import holds an ImportStep followed by units. See AppendImport.
	Import Kind = 12
	// Restore holds a RestoreStep and possibly a part of a backup. See AppendRestore.
	Restore Kind = 13
	// Level raises the cluster's level. The body is a u32. From LevelRedis8 on, a second one may choose the version.
	Level Kind = 17
	// Forwarded holds units that a follower forwarded; the header has that follower's origin and serial. The body
	// is { term u64  flags u8  units }. In any other term the entry is outdated, and all nodes skip it.
	Forwarded Kind = 18
	// Compare has no body. It marks an index at which nodes compare their states. See Machine.TakeCheckpoint.
	Compare Kind = 14
	// Slots holds a slots.Step, followed by a batch of a move if the step is slots.OpBatch. See AppendSlots.
	Slots Kind = 19
	// Messages holds messages that were published in other shards. The body is { channel  message }*, each a
	// uvarint length and bytes.
	Messages Kind = 20
	// Budget sets the memory budget. The body is a Budget in JSON. It needs LevelGuards.
	Budget Kind = 21
	// Void only advances log time. Without a body it stands in for an entry that was made void. A body in JSON is
	// the verdict on such an entry, which package cluster acts on.
	Void Kind = 23
	// PutBack reverses a blocking pop. The body is { after u64  units }. It has no effect unless its index is
	// after + 1. It needs LevelGuards. Only releases up to 1.2.0 log it.
	PutBack Kind = 24
	// Feeds advances the change feeds. The body is a FeedStep in JSON. It needs LevelFeeds.
	Feeds Kind = 25
	// Mail is like Messages, with a shardmail.Header in front. It needs LevelMail.
	Mail Kind = 26
	// CorrectTime sets log time, and shifts all that is measured in it. The body is a TimeCorrection in JSON. It needs
	// LevelTimeCorrection.
	CorrectTime Kind = 27
)

var kindNames = [...]string{
	Calls: "calls", Tick: "tick", Expire: "expire", Init: "init", TermStart: "lead", Member: "member",
	Forget: "forget", Unblock: "unblock", Evict: "evict", CallsOOM: "calls while memory is full",
	Recover: "recover", Import: "import", Restore: "restore", Compare: "compare", Level: "level",
	Forwarded: "forwarded calls", Slots: "slots", Messages: "messages", Budget: "budget", Void: "void",
	PutBack: "put back", Feeds: "feeds", Mail: "mail", CorrectTime: "correct time",
}

// Known reports whether this build can apply the kind.
func (k Kind) Known() bool { return int(k) < len(kindNames) && kindNames[k] != "" }

// String returns the name that people see.
func (k Kind) String() string {
	if k.Known() {
		return kindNames[k]
	}
	return fmt.Sprintf("EntryKind(%d)", uint8(k))
}

// IsBookkeeping reports whether entries of this kind hold no write: a cluster logs them by itself, and no client waits
// for them. Data may be deleted on the strength of this, so a new kind counts as a write until it is listed here.
func (k Kind) IsBookkeeping() bool {
	switch k {
	case Init, TermStart, Member, Forget, Level, Tick, Compare, Budget, Expire, Recover, Feeds:
		return true
	}
	return false
}
