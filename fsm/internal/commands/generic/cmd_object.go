package generic

import (
	"math"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var objectCommands = []engine.Command{
	objectCommand("object|encoding key", "2.2.3", objectEncoding, "Returns how a value is encoded."),
	objectCommand("object|freq key", "4.0.0", objectFreq, "Returns the access frequency of a key under an LFU policy."),
	objectCommand("object|idletime key",
		"2.2.3", objectIdletime, "Returns the seconds since a key was last accessed on this node."),
	objectCommand("object|refcount key",
		"2.2.3", objectRefcount, "Returns the reference count that Redis would report for a value."),
	group.Help("object|help", "6.2.0", cmdutil.ReplyLines(objectHelpLines)),
}

func objectCommand(syntax, since string, run engine.Executor, summary string) engine.Command {
	return engine.Command{Spec: command.Spec{
		Syntax: syntax, Arity: 3, Flags: command.ReadOnly, Group: "generic", Since: since,
		Keys: []command.KeySpec{engine.KeyAt(2, command.RO)}, Tips: engine.TipsVaries, Summary: summary, Complexity: "O(1)",
	}, Run: run}
}

var memoryCommands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "memory|usage key [SAMPLES count]", Arity: -3, Flags: command.ReadOnly, Group: "server", Since: "4.0.0",
		Keys:    []command.KeySpec{engine.KeyAt(2, command.RO)},
		Summary: "Estimates how many bytes of memory a key and its value take.", Complexity: "O(1)",
	}, Run: memoryUsage},
}

// peekOrNull looks up a key without updating its access time. For a missing key it replies null and returns nil.
func peekOrNull(tx *engine.Tx, key []byte, r command.Reply) *store.Item {
	tx.NoEvents = true
	it := tx.Peek(key)
	tx.NoEvents = false
	if it == nil {
		r.Null()
	}
	return it
}

func objectEncoding(tx *engine.Tx, c *command.Call, r command.Reply) {
	if it := peekOrNull(tx, c.Args[2], r); it != nil {
		r.BulkString(it.Value().EncodingName())
	}
}

// objectFreq reports a node-local counter. A script that must be deterministic gets the error for a non-LFU policy.
func objectFreq(tx *engine.Tx, c *command.Call, r command.Reply) {
	it := peekOrNull(tx, c.Args[2], r)
	switch {
	case it == nil:
	case tx.Eviction.Policy.By() != engine.EvictLFU || tx.Deterministic:
		r.Error("ERR An LFU maxmemory policy is not selected, access frequency not tracked. " + policySwitched)
	default:
		r.Int(tx.Eviction.LFUCounter(it.Access.Load(), tx.Clock/1000))
	}
}

const policySwitched = "Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."

// objectIdletime reports a node-local time. A script that must be deterministic always gets 0.
func objectIdletime(tx *engine.Tx, c *command.Call, r command.Reply) {
	it := peekOrNull(tx, c.Args[2], r)
	switch {
	case it == nil:
	case tx.Deterministic:
		r.Int(0)
	case tx.Eviction.Policy.By() == engine.EvictLFU:
		r.Error("ERR An LFU maxmemory policy is selected, idle time not tracked. " + policySwitched)
	default:
		r.Int(engine.IdleFor(it.Access.Load(), tx.Clock/1000))
	}
}

// Redis shares one object for each integer below sharedIntegers and reports its refcount as math.MaxInt32.
const sharedIntegers = 10000

func objectRefcount(tx *engine.Tx, c *command.Call, r command.Reply) {
	it := peekOrNull(tx, c.Args[2], r)
	if it == nil {
		return
	}
	p := tx.Eviction.Policy.By()
	// Redis does not share integers while it needs an access time or counter for each object.
	unshared := tx.Eviction.Limit > 0 && (p == engine.EvictLRU || p == engine.EvictLFU) && !tx.Deterministic
	if n, ok := it.Value().Integer(); ok && it.Enc == store.EncodingInt && n >= 0 && n < sharedIntegers && !unshared {
		r.Int(math.MaxInt32)
		return
	}
	r.Int(1)
}

var objectHelpLines = []string{
	"OBJECT <subcommand> [<arg> ...]. The subcommands are:",
	"ENCODING <key>",
	"    Tells how the value of a key is encoded.",
	"FREQ <key>",
	"    Tells how often a key is used. Needs an LFU policy of maxmemory.",
	"IDLETIME <key>",
	"    Tells for how many seconds a key has not been used on this node.",
	"REFCOUNT <key>",
	"    Tells how many references the value of a key has.",
	"HELP",
	"    Prints these lines.",
}

// memoryUsage validates SAMPLES but ignores it, because the size of every key is always tracked.
func memoryUsage(tx *engine.Tx, c *command.Call, r command.Reply) {
	for i := 3; i < len(c.Args); i += 2 {
		if !engine.IsOption(c.Args[i], "samples") || i+1 == len(c.Args) {
			r.Error(command.ErrSyntax)
			return
		}
		if _, ok := cmdutil.IntAtLeast(c.Args[i+1], 0, command.ErrSyntax, r); !ok {
			return
		}
	}
	tx.CountsHits = false // count neither a keyspace hit nor a miss
	if it := peekOrNull(tx, c.Args[2], r); it != nil {
		r.Int(it.CountedSize())
	}
}
