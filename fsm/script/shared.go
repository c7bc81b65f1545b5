package script

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A run shares the long elements of a large sorted set, set or hash with that collection, and is not charged for them
// (docs/adr/0019). This is sound if the run has not changed the key before it reads them. They are then either still
// part of the data or kept by the undo log, and the budget counts both. Lists and streams keep their elements in
// buffers that later writes change, so those are copied.

// From these sizes on, an element is an immutable allocation of its own in every layout, and never part of a segment.
// They decide where a script stops, so changing them requires a new cluster level.
const (
	sharedValueBytesMin  = 16 << 10
	sharedStringBytesMin = 65
)

// sharing counts the bytes of a run's shared strings.
type sharing struct {
	// seqBefore is the modification counter when the run began. It has changed the keys with a higher version.
	seqBefore uint64
	// received is what calls have replied, and returned is what the run's result contains.
	received, returned int64
	// dropsResult is set if the run's writes stay although there is no room for its result.
	dropsResult bool
}

// sharesReply reports whether the long strings in the reply of a call, which has not run yet, may be shared.
func (run *scriptRun) sharesReply(c *command.Call) bool {
	if !returnsElements(c.Spec) || !run.tx.HasLevel(release.LevelSharedStrings) {
		return false
	}
	it := run.tx.State.At(engine.DBKey{DB: c.DB, Key: store.UnsafeString(c.Args[1])})
	if it == nil || it.CountedSize() < sharedValueBytesMin {
		return false
	}
	return !run.tx.Write || it.Version <= run.shared.seqBefore // The copy on which a long read runs has no counter.
}

// returnsElements lists the commands that reply with a range of the elements of their first key, as they are stored.
func returnsElements(spec *command.Spec) bool {
	switch spec.Name {
	case "zrange", "zrangebyscore", "zrangebylex", "zrevrange", "zrevrangebyscore", "zrevrangebylex", "zpopmin", "zpopmax",
		"smembers", "hgetall", "hkeys", "hvals":
		return true
	}
	return false
}

// sharedBytes bounds the size of the distinct strings that the run shares, however often it has read them.
func (run *scriptRun) sharedBytes() int64 { return min(run.shared.received, run.overdraft.dataBefore) }

// admitSharedResult follows measure. The reply will be a copy of shared strings that may have left the data, and the
// node's quota of replies does not know that those are still in memory.
//
// A run that has stored as much as it returns has moved the data. If it were stopped for its reply, a queue would be
// stuck for good, so only the reply is given up. Any other reply may be all that is left of the data. It must fit, or
// the run is rolled back.
func (run *scriptRun) admitSharedResult(st *lua.State) {
	returned := min(run.shared.returned, run.sharedBytes())
	if !run.wrote || returned == 0 {
		return
	}
	if stored := run.argBytes - run.garbage.argBytes; stored < returned {
		st.Charge(int(returned))
		return
	}
	run.shared.dropsResult = returned > run.tx.ResultRoom()
}
