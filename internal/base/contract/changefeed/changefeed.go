// Package changefeed has what the state machine, the server and consumers share about change feeds
// (docs/build/FEEDS.md): the names of their streams, the vocabulary of their records, and their status.
package changefeed

import "slices"

import "strings"

const (
	// StreamPrefix begins the name of every feed's stream.
	StreamPrefix = "__feed__:"
	// Apply is the subcommand of FEED by which a shard copies the definition of another.
	Apply = "_APPLY"
)

// StreamName returns the name of a feed's stream. shard is empty in a cluster without other shards.
func StreamName(feed, shard string) string {
	if shard == "" {
		return StreamPrefix + feed
	}
	return StreamPrefix + feed + ":" + shard
}

// ParseStreamName reverses StreamName. ok is false for the name of an ordinary key.
func ParseStreamName(name string) (feed, shard string, ok bool) {
	rest, ok := strings.CutPrefix(name, StreamPrefix)
	feed, shard, _ = strings.Cut(rest, ":")
	return feed, shard, ok
}

// IsStreamName reports whether an argument begins with StreamPrefix.
func IsStreamName(arg []byte) bool {
	return len(arg) >= len(StreamPrefix) && string(arg[:len(StreamPrefix)]) == StreamPrefix
}

// Mentioned reports whether any argument of a call could name a feed's stream. It is cheap enough for every call.
func Mentioned(args [][]byte) bool {
	return slices.ContainsFunc(args, IsStreamName)
}

// The values of a record's field "op".
const (
	OpPut       = "put"
	OpPatch     = "patch"
	OpTTL       = "ttl"
	OpDel       = "del"
	OpStale     = "stale"
	OpFlush     = "flush"
	OpScanBegin = "scan-begin"
	OpScanEnd   = "scan-end"
	OpSlotsOut  = "slots-out"
	OpSlotsIn   = "slots-in"
)

// The codes of the errors that concern feeds.
const (
	CodeGap    = "FEEDGAP"  // the reader has missed records
	CodeFull   = "FEEDFULL" // a write was refused because a group is too far behind
	CodeNoFeed = "NOFEED"   // no feed has that name
	// CodePending says that a group has no room for another pending entry or consumer.
	CodePending = "FEEDPENDING"
)

// ChangeIsDone reports whether an error is what a subcommand of FEED gets when it is repeated.
func ChangeIsDone(subcommand, errText string) bool {
	return strings.EqualFold(subcommand, "drop") && strings.HasPrefix(errText, CodeNoFeed) ||
		strings.HasPrefix(errText, "BUSYFEED") && strings.HasSuffix(errText, "exists already")
}

// Details is the value, in JSON, of the records that are not about one key.
type Details struct {
	// Slots has the hash slots that the record covers, such as "0-99,200". It is empty without shards.
	Slots string `json:"slots,omitempty"`
	// Shard is the other side of a move. For slots-in, After is the ID of slots-out in that shard's stream.
	Shard string `json:"shard,omitempty"`
	After string `json:"after,omitempty"`
}

// Status describes a feed in one shard.
type Status struct {
	Name   string `json:"name"`
	Stream string `json:"stream"`
	// Records and Bytes are what it holds now. Added counts all records since it was created.
	Records  int64 `json:"records"`
	Bytes    int64 `json:"bytes"`
	MaxBytes int64 `json:"max_bytes"`
	Added    int64 `json:"added"`
	// HistoryMillis estimates how long a record is kept at the recent rate of writes. It is 0 if that is unknown.
	HistoryMillis int64 `json:"history_ms"`
	Scanning      bool  `json:"scanning,omitempty"`
	// Refusing is set while writes to the feed's keys are refused.
	Refusing bool          `json:"refusing,omitempty"`
	Groups   []GroupStatus `json:"groups,omitempty"`
	// GroupBytes is the memory of the groups, with their consumers and pending entries. It is not part of Bytes.
	GroupBytes    int64 `json:"group_bytes,omitempty"`
	MaxGroupBytes int64 `json:"max_group_bytes,omitempty"`
	// Denied has the printable names of the users who have lately been refused a read, and still lack the permission.
	Denied []string `json:"denied,omitempty"`
}

// GroupStatus describes a consumer group of a feed.
type GroupStatus struct {
	// Name is printable, except in FEED INFO. A name that is not is quoted as in redis-cli, and a long one is shortened.
	Name string `json:"name"`
	// Unread counts the kept records that the group has not been given, and Pending those it has not acknowledged.
	Unread  int64 `json:"unread"`
	Pending int64 `json:"pending"`
	// BehindBytes is the size of the records from the oldest of those on, and BehindMillis is the age of that one.
	BehindBytes  int64 `json:"behind_bytes"`
	BehindMillis int64 `json:"behind_ms"`
	// Slow is set if the group has no gap yet, but has used up half of MAXBYTES or MAXAGE.
	Slow bool `json:"slow,omitempty"`
	// Gap is set if the group has lost records, and gets CodeGap.
	Gap bool `json:"gap,omitempty"`
	// Full is set if the group has no room for another pending entry, and gets CodePending.
	Full bool `json:"full,omitempty"`
}
