package command

import "github.com/redoubtdb/redoubt/internal/base/contract/link"

// ReadOptions say how read commands are executed on the applied state.
type ReadOptions struct {
	// Clock is the caller's wall clock in milliseconds, from which TTLs are computed. Expiry itself follows log time.
	Clock int64
	// Micros are the microseconds that Clock leaves out.
	Micros int64
	// LeaderClock says that Clock is the leader's. A key that has expired by Clock but not in log time then abandons
	// the read, so that the caller advances log time and retries.
	LeaderClock bool
	// EstimatedLogTime hides the keys and fields that expire up to that time, although log time has not reached it. It
	// must be 0 unless the read may be stale, because an entry that this node lacks may have extended their lives.
	EstimatedLogTime int64
	// Corrections is how many corrections of log time the node knew of before it read Clock and EstimatedLogTime. If the
	// state has had another number, the read goes by log time alone.
	Corrections uint8
	// NoWait abandons a View that would have to wait for the machine's lock.
	NoWait bool
	// NoTouch leaves the keys' access times alone (CLIENT NO-TOUCH).
	NoTouch bool
	// Uncounted leaves the read out of the counts of hits and misses.
	Uncounted bool
	// Seed is for commands that choose at random.
	Seed uint64
	// OnRead, if not nil, is called before each read command, under the read lock. It must not block or call the
	// machine.
	OnRead func(c *Call)
	// ShouldStop, if not nil, is called after each call of a View with the number executed so far. If it returns true,
	// the remaining calls are not executed. It must not block.
	ShouldStop func(executed int) bool
	// User is the ACL user of the calls. The empty name is unrestricted.
	User string
	// Scripts controls scripts in the read. If it is nil, they run unsupervised and cannot write.
	Scripts *ScriptReads
	// Copies, if not nil, lets a long read release the machine's lock and continue on a copy of the state
	// (docs/adr/0044). For PipelinedReads it lets long ones be postponed.
	Copies CopyLimiter
	// Searches controls the searches in the read. If it is nil, they run unsupervised and do not wait for an index.
	Searches *SearchReads
	// Proxy is set by the server for a client whose proxy routes to shards.
	Proxy link.Rules
}

// CopyLimiter bounds the copies that long reads keep alive.
type CopyLimiter interface {
	// AllowCopy reports whether a read may continue on a copy. If not, the read is abandoned. It is asked again if the
	// read becomes large later. It must not block or call the machine.
	AllowCopy(LongRead) bool
}

// CopyPacer is a CopyLimiter that follows the work of a read, in steps of about 10 ns. The machine calls its methods
// instead of AllowCopy.
type CopyPacer interface {
	CopyLimiter
	// Begin is the first call of AllowCopy, with the work that the read has announced.
	Begin(read LongRead, steps int) bool
	// Pace is called about every 10 ms while a large read runs on its copy. It may block, to let other reads run. If it
	// returns false, the read is abandoned.
	Pace(read LongRead, steps int) bool
}

// LongRead describes a read that would hold the machine's lock for too long.
type LongRead struct {
	// Large is set if it is expected to take more than some tens of milliseconds.
	Large bool
	// Bytes is the size of the data in its copy. The copy keeps that much memory alive if writes replace all of them.
	Bytes int64
}

// PostponedRead is a pipelined read that was too long to run within its entry. Its reply is a Reply.Deferred.
type PostponedRead struct {
	LongRead
	// Steps is the work that it had announced when it was stopped.
	Steps int
	// Run executes it on a copy of the state that it would have seen. It may wait for the machine's lock.
	Run func(Reply)
}

// ScriptReads controls scripts that run inside a read and reports their outcome (docs/adr/0022).
type ScriptReads struct {
	// Refusal is the error for a script that tries to write. If it is empty, the script is aborted instead and Void
	// tells the caller to send it through the log.
	Refusal string
	// OOM is set if the dataset is over maxmemory. Scripts whose flags do not allow that get an OOM error.
	OOM bool
	// WritesPaused is set while writes are paused, which also pauses every script that is not declared read-only.
	WritesPaused bool
	// ShouldContinue is polled while a script runs and reports whether it may continue. spent is set once the script
	// has used the step budget of a logged script. ShouldContinue must not call the machine, and must keep returning
	// false after the first time. Killed says that a client stopped the script.
	ShouldContinue func(spent bool) bool
	Killed         bool
	// Node executes node-level commands. If it is nil, they are rejected.
	Node NodeCommands
	// UniqueTime, if not nil, returns a time in microseconds that is new, and at least the given one.
	UniqueTime func(micros int64) int64
	// Inspect is set if only Source is wanted. No script runs, and no reply is written.
	Inspect bool
	// Hurried is set if the caller cannot wait. A script that is not compiled and cached yet, or that calls a command of
	// the node, then abandons the read with ScriptNeedsNode.
	Hurried bool

	// Running is the call being executed.
	Running *Call
	// Source is the code of its script, or of its function's library.
	Source string
	// Brief is set if the last script has run as a tentative one may (see Answers).
	Brief bool
	// Void is set if a script has abandoned the read, and says why. The name is an old word for "abandoned".
	Void ScriptVoid
	// Unloaded collects the sources of scripts that must still be added to the replicated cache for EVALSHA.
	Unloaded []string
}

// ScriptVoid says why a script could not run inside a read. That read is abandoned, so all its replies must be
// discarded. "Void" is an old name for an abandoned read, and has nothing to do with a void entry.
type ScriptVoid uint8

// The reasons.
const (
	// ScriptNeedsLog means that the script must run in a log entry.
	ScriptNeedsLog ScriptVoid = 1 + iota
	// ScriptPaused means that it must wait until writes are no longer paused.
	ScriptPaused
	// ScriptNeedsNode means that it needs a reply that the node can only compute outside the read lock.
	ScriptNeedsNode
)

// NodeCommands lets a script within a read call commands that the state machine does not have, such as INFO. The
// methods are called under the machine's read lock and must not ask the machine for anything.
type NodeCommands interface {
	// Lookup finds a command in the node's table.
	Lookup(args [][]byte) *Spec
	// Allows reports whether the script's user may make a call.
	Allows(spec *Spec, args [][]byte) bool
	// Call writes the reply, or abandons the read.
	Call(c Call, r Reply)
}

// CallCounter is a Reply that collects statistics on the commands that a script calls.
type CallCounter interface {
	Reply
	// Called reports one command. errText is empty on success, rejected means that the command was not executed, and
	// spec is nil for an unknown command.
	Called(spec *Spec, errText string, rejected bool)
	// Repeated writes an error that Called has already counted.
	Repeated(text string)
}
