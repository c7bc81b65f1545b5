package scripts

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

const (
	errBusyScript   = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
	errBusyFunction = "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."
	errNotBusy      = "NOTBUSY No scripts in execution right now."
	errUnkillable   = "UNKILLABLE Sorry the script already executed write commands against the dataset. You can " +
		"either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."
)

// Running reports whether a script has been running as a read for some milliseconds.
func (n *Node) Running() bool { return n.active.Load() }

// Busy reports whether such a script has exceeded busy-reply-threshold.
func (n *Node) Busy() bool { return n.busy.Load() }

// BusyText returns the error for a command that must not run while the node is Busy, or "" if that is over.
func (n *Node) BusyText() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r := n.slowest(); r != nil {
		return r.busyText()
	}
	return ""
}

// slowest returns the oldest read that has exceeded busy-reply-threshold, or nil. The caller holds mu.
func (n *Node) slowest() *Read {
	for _, r := range n.running {
		if r.slow {
			return r
		}
	}
	return nil
}

func (r *Read) function() bool {
	return command.IsWord(r.args[0], "fcall") || command.IsWord(r.args[0], "fcall_ro")
}

func (r *Read) busyText() string {
	if r.function() {
		return errBusyFunction
	}
	return errBusyScript
}

// Kill kills the slow scripts, or functions, that run as reads. It returns the error reply, or "".
func (n *Node) Kill(function bool) (errText string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	errText = errNotBusy
	if n.backend.ScriptStats().Logged {
		errText = errUnkillable
	}
	for _, r := range n.running {
		switch {
		case !r.slow:
		case r.function() != function:
			errText = r.busyText()
		default:
			r.killed.Store(true)
			errText = ""
		}
	}
	return errText
}

// WriteStats is FUNCTION STATS while a script runs.
func (n *Node) WriteStats(w *wire.Writer) {
	loaded := n.backend.ScriptStats()
	n.mu.Lock()
	defer n.mu.Unlock()
	w.Map(2)
	w.BulkString("running_script")
	if r := n.slowest(); r != nil {
		r.describe(w)
	} else {
		w.Null()
	}
	w.BulkString("engines")
	w.Map(1)
	w.BulkString("LUA")
	w.Map(2)
	w.IntField("libraries_count", loaded.Libraries)
	w.IntField("functions_count", loaded.Functions)
}

func (r *Read) describe(w *wire.Writer) {
	name := r.args[1]
	if !r.function() {
		name = []byte(sha1Hex(name))
	}
	w.Map(3)
	w.BulkString("name")
	w.Bulk(name)
	w.BulkString("command")
	w.Bulks(r.args)
	w.BulkString("duration_ms")
	w.Int(time.Since(r.since).Milliseconds())
}
