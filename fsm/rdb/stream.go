package rdb

import (
	"iter"
)

// A stream is
//
//	nodes length  { ID text of 16 bytes  listpack text }*
//	entries length  last ID
//	first ID  highest deleted ID  added length                                 not in StreamOld
//	groups length  { name text  last ID  read length (not in StreamOld)
//	  pending length  { ID 16 bytes  delivered i64  deliveries length }*
//	  consumers length  { name text  seen i64  active i64 (StreamActive on)  pending length  { ID 16 bytes }* }*
//	  released length  { ID 16 bytes }* (StreamReleased) }*
//	seconds length  entries length                                             StreamProducers on
//	  producers length  { name text  length  { text  ID }* }*  length  length
//
// Released entries are pending without a consumer. Redis shows them under a consumer with an empty name, and the Reader
// does the same. The last two lines are Producers, which Reader.Stream skips in a file.
//
// An ID is two lengths, or two big-endian u64 where 16 bytes are shown. Times are little-endian milliseconds. A node's
// listpack starts with the master entry: the live and deleted entry counts, the number of field names, the names, and a
// 0. Each entry then has one of two forms:
//
//	flags  milliseconds  sequence  { value }*                element count   if entrySame is set
//	flags  milliseconds  sequence  fields  { name  value }*  element count
//
// The milliseconds and the sequence are relative to the node's ID.
const (
	entryDeleted = 1 << iota
	entrySame    // The entry has the field names of the master entry.
)

// hasActiveTime reports whether a stream type stores the active time of its consumers.
func (t Type) hasActiveTime() bool {
	return t == StreamActive || t == StreamProducers || t == StreamReleased
}

// ID names an entry of a stream.
type ID struct{ Ms, Seq uint64 }

// StreamValue describes a stream for writing or reading. When reading, the functions consume the input, so each must be
// used exactly once, to its end, in the order Nodes, Tail, Groups.
type StreamValue struct {
	NodeCount  int
	Nodes      iter.Seq[*Node]
	Tail       func() StreamTail
	GroupCount int // used only for writing
	Groups     iter.Seq[*Group]
}

// StreamTail is the stream metadata between the nodes and the groups.
type StreamTail struct {
	Entries                 int // live entries
	Last, First, MaxDeleted ID
	Added                   uint64 // entries ever added
	// Old marks the Redis 5 format, which lacks First, MaxDeleted, Added and Group.Read.
	Old bool
}

// Node is one listpack of stream entries.
type Node struct {
	ID      ID
	Names   []string // field names of the master entry
	Count   int      // live entries
	Deleted int      // tombstones, which Entries includes
	Bytes   int      // size of the listpack; set only when reading
	Entries iter.Seq[*Entry]
}

// Entry is a stream entry. Fields alternates names and values.
type Entry struct {
	ID         ID
	Deleted    bool
	SameFields bool // it has the field names of the master entry
	Fields     [][]byte
}

// Group is a consumer group.
type Group struct {
	Name          string
	Last          ID
	Read          int64             // entries read, or -1 if unknown
	PendingCount  int               // used only for writing
	Pending       iter.Seq[Pending] // in ID order; used only for writing, as the Reader lists them by consumer
	ConsumerCount int               // used only for writing
	Consumers     iter.Seq[*Consumer]
}

// Pending is an entry that was delivered and not acknowledged.
type Pending struct {
	ID                    ID
	Delivered, Deliveries int64
}

// Consumer is a member of a group.
type Consumer struct {
	Name         string
	Seen, Active int64 // milliseconds since 1970
	PendingCount int   // used only for writing
	Pending      iter.Seq[Pending]
	// Released marks the stand-in that lists a group's released entries. Only the reader of OpenNewerPayload sets it.
	Released bool
}
