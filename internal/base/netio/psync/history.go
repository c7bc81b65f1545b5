package psync

import (
	"cmp"
	"strconv"
)

// Position is how far a replica has followed the stream with the replication id ReplID.
type Position struct {
	ReplID string
	Offset int64
}

// StreamID returns the id of a server's replication stream, given its INFO. Before Redis 4 that was the run id.
func StreamID(info map[string]string) string { return cmp.Or(info["master_replid"], info["run_id"]) }

// ContinuedBy reports whether the server with the given INFO has carried on the history that leads to p, so that a new
// copy of that server may replace the replica's data.
//
// A promoted replica counts even if it lacks the last writes before p, because the failover has dropped those for all
// clients. A server that has loaded an older snapshot does not count. Both name the stream in master_replid2, but only
// the promoted replica has a backlog that reaches back into that stream. A server that has loaded an append-only file
// does not count either, since it begins a new stream, and nothing shows how old that file was.
func (p Position) ContinuedBy(info map[string]string) bool {
	number := func(field string) int64 {
		n, _ := strconv.ParseInt(info[field], 10, 64)
		return n
	}
	switch p.ReplID {
	case StreamID(info):
		return number("master_repl_offset") >= p.Offset
	case info["master_replid2"]:
		fork, backlog := number("second_repl_offset"), number("repl_backlog_first_byte_offset")
		return fork > p.Offset || 0 < backlog && backlog < fork
	}
	return false
}

// The leader refuses to end an import with these words, by which "redoubt import" tells the losses apart.
const (
	LossOfIndexes     = "the search indexes of the source could not be read from its dump"
	LossOfProtection  = "some keys of the source are under BLESS, which does not protect them from eviction here"
	LossOfSampleTimes = "some samples of TS.INCRBY or TS.DECRBY have the time of their import, not the source's"
)
