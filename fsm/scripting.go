package fsm

import (
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
)

// ScriptStats are the statistics of scripts and functions.
type ScriptStats struct {
	// Scripts and ScriptBytes describe the replicated script cache.
	Scripts, ScriptBytes                int
	Libraries, Functions, FunctionBytes int
	// CompiledBytes is the size of this node's cache of compiled code.
	CompiledBytes int
	// Version changes whenever the loaded functions do.
	Version uint64
	// Logged is set while a script runs inside a log entry.
	Logged bool
}

// scriptStats is written by the applying goroutine and read without the lock.
type scriptStats struct {
	logged                              atomic.Bool
	scripts, scriptBytes                atomic.Int64
	libraries, functions, functionBytes atomic.Int64
	version                             atomic.Uint64
	stops                               scriptlimit.Stops
}

// ScriptStats returns the script statistics. It does not take the machine's lock.
func (m *machine) ScriptStats() ScriptStats {
	f := &m.scriptStats
	return ScriptStats{
		Scripts: int(f.scripts.Load()), ScriptBytes: int(f.scriptBytes.Load()),
		Libraries: int(f.libraries.Load()), Functions: int(f.functions.Load()), FunctionBytes: int(f.functionBytes.Load()),
		CompiledBytes: m.compiler.Bytes(), Version: f.version.Load(), Logged: f.logged.Load(),
	}
}

// StoppedScripts returns the scripts that this node is stopping again and again. now is in Unix milliseconds. It does
// not take the machine's lock.
func (m *machine) StoppedScripts(now int64) []scriptlimit.Stopped {
	return m.scriptStats.stops.Repeated(now)
}

// runScripting executes a scripting command and updates the statistics.
func (m *machine) runScripting(tx *engine.Tx, c *command.Call, r command.Reply) {
	m.scriptStats.logged.Store(c.Spec.RunsScript())
	engine.Run(tx, c, r)
	m.scriptStats.logged.Store(false)
	if c.Spec.Is(command.Write) {
		m.scriptStats.version.Add(1)
	}
	m.countScripts()
	if tx.Limited() {
		tx.LimitMemory(m.memoryLimit(), nil)
	}
}

func (m *machine) countScripts() {
	f := &m.scriptStats
	m.counters.EvictedScripts.Add(m.scripts.TakeEvictions())
	f.scripts.Store(int64(m.scripts.Len()))
	f.scriptBytes.Store(int64(m.scripts.Bytes))
	f.libraries.Store(int64(len(m.functions.Libs)))
	f.functions.Store(int64(m.functions.Len()))
	f.functionBytes.Store(int64(m.functions.Bytes))
}

// ScriptState implements script.Owner. Only executors may call it: they run under the lock.
func (m *machine) ScriptState() script.State {
	return script.State{
		Cache: &m.scripts, Functions: &m.functions, Compiler: &m.compiler,
		Steps: m.cluster.budget.ScriptSteps, Stops: &m.scriptStats.stops,
	}
}
