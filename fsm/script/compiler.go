package script

import (
	"container/list"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// compiled is a compiled script and the flags from its shebang.
type compiled struct {
	source string
	proto  *lua.Proto
	flags  scriptFlags
	// top is the outcome of a library's top level, once an FCALL has run it.
	top topLevel
}

// validIn keeps a result from depending on what this node has compiled at another level.
func (c *compiled) validIn(tx *engine.Tx) bool {
	return c.flags&flagKeyLocking == 0 || tx.HasLevel(release.LevelKeyLocking)
}

// Compiler is a node-local cache of compiled code, which evicts the least recently used. It is safe for concurrent use,
// and a miss only costs a compilation: Cache and Functions say which scripts exist.
type Compiler struct {
	mu    sync.Mutex
	bySHA map[string]*list.Element
	// recent has a *compilerEntry for each of bySHA, the least recently used first.
	recent list.List
	bytes  int
	// memoryLimit is that of the node, or 0.
	memoryLimit int64
}

type compilerEntry struct {
	sha   string
	code  *compiled
	bytes int
}

const (
	compiledBytesMax = 64 << 20
	// compiledShare is the fraction of the node's memory limit that compiled code may take.
	compiledShare = 32
	// compilerEntryBytes is the size of a compilerEntry with its name, and its places in the map and the list.
	compilerEntryBytes = 224
)

// SetMemoryLimit tells the Compiler the memory limit of its node. Zero means none.
func (k *Compiler) SetMemoryLimit(bytes int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.memoryLimit = bytes
	k.makeRoom(0)
}

func (k *Compiler) bytesMax() int {
	if k.memoryLimit == 0 {
		return compiledBytesMax
	}
	return int(min(k.memoryLimit/compiledShare, compiledBytesMax))
}

// script returns the compiled script, compiling it if necessary.
func (k *Compiler) script(tx *engine.Tx, sha string, text []byte) (c *compiled, errText string) {
	c = k.find(sha)
	ready := c != nil && c.validIn(tx)
	if reads := tx.Scripts; reads != nil && reads.Hurried && (!ready || stateOf(tx).Cache.bySHA[sha] == nil) {
		reads.Void = command.ScriptNeedsNode
		return nil, "ERR " + errAbandoned
	}
	if ready {
		return c, ""
	}
	source := string(text)
	flags, rest, errText := parseShebang(tx, source)
	if errText != "" {
		return nil, errText
	}
	p, err := lua.Compile(rest, "user_script")
	if err != nil {
		return nil, "ERR Error compiling script (new function): " + err.Error()
	}
	c = &compiled{source: source, proto: p, flags: flags}
	k.add(sha, c)
	return c, ""
}

// makeRoom drops the least recently used code until that many more bytes fit. The caller holds the lock.
func (k *Compiler) makeRoom(bytes int) {
	for k.recent.Len() > 0 && k.bytes+bytes > k.bytesMax() {
		k.drop(k.recent.Front())
	}
}

func (k *Compiler) drop(e *list.Element) {
	dropped := k.recent.Remove(e).(*compilerEntry)
	delete(k.bySHA, dropped.sha)
	k.bytes -= dropped.bytes
}

// templateBytesMax is the size of the largest lua.Template that is worth the code which it displaces.
func (k *Compiler) templateBytesMax() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.bytesMax() / 2
}

// add caches code, in place of any with the same name. One script that exceeds the bound by itself stays too, or each
// of its calls would compile it.
func (k *Compiler) add(sha string, c *compiled) {
	bytes := compilerEntryBytes + len(c.source) + c.proto.Size()
	if c.top.template != nil {
		bytes += c.top.template.Size()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if e := k.bySHA[sha]; e != nil {
		k.drop(e)
	}
	k.makeRoom(bytes)
	if k.bySHA == nil {
		k.bySHA = map[string]*list.Element{}
	}
	k.bySHA[sha] = k.recent.PushBack(&compilerEntry{sha, c, bytes})
	k.bytes += bytes
}

func (k *Compiler) find(sha string) *compiled {
	k.mu.Lock()
	defer k.mu.Unlock()
	e := k.bySHA[sha]
	if e == nil {
		return nil
	}
	k.recent.MoveToBack(e)
	return e.Value.(*compilerEntry).code
}

func (k *Compiler) flush() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.bySHA, k.bytes = nil, 0
	k.recent.Init()
}

// Bytes returns the size of the cached code.
func (k *Compiler) Bytes() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.bytes
}
