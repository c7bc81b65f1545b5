package relay

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// kind says whether a command may share a round trip with others, and whether it may be sent again.
type kind uint8

const (
	// kindRead is a read of data, such as GET. It becomes part of the batch if a write follows it.
	kindRead kind = iota
	// kindQuery, such as INFO or KEYS, changes nothing either. But most commands of this kind cannot be part of a
	// batch, so a write that follows has to wait for the next round trip.
	kindQuery
	kindWrite
	kindMulti

	// A command of any of the following kinds gets a round trip of its own. The exceptions are a command that is queued
	// in a transaction, the EXEC of that transaction, and a few commands such as SELECT, which newer nodes allow in a
	// batch (mixed.go).
	kindBlockingWrite
	kindBlockingRead
	// kindSetting, such as SELECT or AUTH, changes the connection in a way that the Session can restore at another
	// node.
	kindSetting
	// kindOnce may change the node that gets it, so such a command is never sent again.
	kindOnce
	// kindUnknown is a command that the proxy does not know, because the command is newer or has been renamed. It may
	// write, so it is sent as a batch. It may also change its node, so it is not sent again after that node is lost.
	kindUnknown

	// Commands of the following kinds are never queued in a transaction.
	kindExec
	kindControl // DISCARD, WATCH or RESET
	kindQuit
	kindSubscription
	kindOpaque // After such a command, as after MONITOR, replies can no longer be matched to commands.
	kindLink   // REDOUBT LINK, which only the proxy may send
	kindEmpty  // an empty line, which gets no reply
)

func (k kind) blocks() bool { return k == kindBlockingWrite || k == kindBlockingRead }
func (k kind) writes() bool { return k == kindWrite || k == kindBlockingWrite || k == kindUnknown }
func (k kind) queues() bool { return k < kindExec && k != kindMulti }

// kindByEffect gives the kind of a command by the effect that the table of commands states for it. An effect that is
// not listed here gives kindOnce.
var kindByEffect = map[effect.Effect]kind{
	effect.Query:           kindQuery,
	effect.ConnectionQuery: kindQuery,
	effect.Setting:         kindSetting,
	effect.Label:           kindSetting,
	effect.Wait:            kindBlockingRead,
	effect.Subscription:    kindSubscription,
	effect.OwnProtocol:     kindOpaque,
	effect.Multi:           kindMulti,
	effect.Exec:            kindExec,
	effect.Control:         kindControl,
	effect.Quit:            kindQuit,
}

// call is a complete command in the Session's input.
type call struct {
	spec *command.Spec // nil if the command is not known
	size int
	kind kind
	pops bool // see pops
}

// is reports whether the command has one of the names.
func (c call) is(names ...string) bool { return c.spec != nil && slices.Contains(names, c.spec.Name) }

// classify returns the call for the bytes of a complete command. To save time, it parses only as many arguments as it
// needs to find the kind.
func classify(table *command.Table, raw []byte) call {
	var first [2][]byte
	args := appendArgs(first[:0], raw, len(first))
	c := call{spec: table.Lookup(args), size: len(raw)}
	switch {
	case len(args) == 0:
		c.kind = kindEmpty
	case len(args) > 1 && bytes.EqualFold(args[0], []byte("redoubt")) && bytes.EqualFold(args[1], []byte("link")):
		c.kind = kindLink
	case c.spec == nil, slices.ContainsFunc(c.spec.Subcommands, (*command.Spec).InFSM):
		// Either the proxy does not know the command at all, or it knows the command but not this subcommand. In the
		// second case, other subcommands run in the state machine, so this one may well write.
		c.kind = kindUnknown
	default:
		c.kind = kindOf(c.spec, raw)
		c.pops = c.kind.writes() && pops(c.spec)
	}
	return c
}

// classifySubrequest classifies a REDOUBT LINK command that the Router has given to a helper.
//
// "REDOUBT LINK OWNING digest command" wraps another command. The shard runs that command only if it owns exactly the
// slots that the Router expects, for which the digest stands. OWNING therefore gets the kind of the wrapped command.
// The Router's other LINK commands are safe to send again, so they get kindQuery.
func classifySubrequest(table *command.Table, raw []byte) call {
	c := call{kind: kindQuery}
	if args := argsOf(raw); string(args[2]) == "OWNING" {
		c = classify(table, respclient.AppendCommand(nil, args[4:]...))
	}
	c.size = len(raw)
	return c
}

func kindOf(spec *command.Spec, raw []byte) kind {
	if !spec.InFSM() || spec.Effect != effect.Unstated {
		if k, listed := kindByEffect[spec.Effect]; listed {
			return k
		}
		return kindOnce
	}
	_, blocks := timeoutOf(spec, raw)
	switch {
	case spec.Is(command.AllowBusy):
		// Commands such as SCRIPT KILL must work while a long script is running, and no further entry of the Raft log
		// can be applied. A write may first have to open a link, which takes such an entry, and so would wait for the
		// script. These commands therefore get kindOnce, which is sent without a link.
		return kindOnce
	case blocks && spec.Is(command.Write):
		return kindBlockingWrite
	case blocks:
		return kindBlockingRead
	case spec.Is(command.Write), spec.MayLog():
		return kindWrite
	case spec.Is(command.Blocking), spec.Module == command.SearchModule, !spec.Is(command.ReadOnly):
	case spec.Is(command.Fast), spec.NamesAllKeys():
		return kindRead
	}
	return kindQuery
}

// timeoutOf returns how long a command waits for data, where 0 means forever. blocks is false if it does not wait.
func timeoutOf(spec *command.Spec, raw []byte) (timeout time.Duration, blocks bool) {
	if spec.Timeout == nil {
		return 0, false
	}
	args := argsOf(raw)
	if !spec.ArityOK(len(args)) {
		return 0, false
	}
	millis, blocks := spec.Timeout(args)
	if millis > 100*365*24*time.Hour.Milliseconds() { // A Duration would overflow.
		return 0, blocks
	}
	return time.Duration(millis) * time.Millisecond, blocks
}

// withTimeout returns a copy of a blocking command in which the timeout is replaced by the given one.
func withTimeout(spec *command.Spec, raw []byte, timeout time.Duration) []byte {
	args := argsOf(raw)
	index, unit := spec.TimeoutPlace(args)
	millis := max(timeout.Milliseconds(), 1)
	switch {
	case index == 0: // The timeout's argument was not found, because it is spelled in an unusual way.
		return raw
	case unit == time.Second:
		args[index] = strconv.AppendFloat(nil, float64(millis)/1000, 'f', 3, 64)
	default:
		args[index] = strconv.AppendInt(nil, millis, 10)
	}
	return respclient.AppendCommand(nil, args...)
}
