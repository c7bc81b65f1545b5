package script

import (
	"maps"
	"sync"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/lua"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// Cache is the replicated script cache that EVALSHA uses. When it is full, SCRIPT LOAD fails, and EVAL runs its script
// without caching it.
type Cache struct {
	bySHA map[string]*CachedScript
	// Order lists the scripts in load order. It is append-only, because snapshots share it.
	Order []*CachedScript
	Bytes int
	// shared is set while a copy may be reading bySHA.
	shared bool
}

// Copy returns a read-only copy that other goroutines may use while s changes.
func (s *Cache) Copy() *Cache {
	s.shared = true
	return new(*s)
}

// CachedScript is one script of the Cache.
type CachedScript struct{ Source string }

const (
	scriptsMax           = 10000
	scriptCacheBytesMax  = 64 << 20
	errScriptCacheIsFull = "ERR the script cache is full (10000 scripts or 64 MiB); SCRIPT FLUSH empties it"
)

// add caches a script. It returns false if the cache is full.
func (s *Cache) add(sha, source string) bool {
	if s.bySHA[sha] != nil {
		return true
	}
	if !s.fits(len(source)) {
		return false
	}
	if s.shared {
		s.bySHA, s.shared = maps.Clone(s.bySHA), false
	}
	if s.bySHA == nil {
		s.bySHA = map[string]*CachedScript{}
	}
	e := &CachedScript{source}
	s.bySHA[sha] = e
	s.Order = append(s.Order, e)
	s.Bytes += len(source)
	return true
}

func (s *Cache) fits(bytes int) bool {
	return len(s.Order) < scriptsMax && s.Bytes+bytes <= scriptCacheBytesMax
}

// compiled is a compiled script and the flags from its shebang.
type compiled struct {
	source string
	proto  *lua.Proto
	flags  scriptFlags
}

// Compiler is a node-local cache of compiled code. It is safe for concurrent use, and a miss only costs a compilation.
type Compiler struct {
	mu    sync.Mutex
	bySHA map[string]*compiled
	bytes int
}

const compiledBytesMax = 64 << 20

// script returns the compiled script, compiling it if necessary.
func (k *Compiler) script(sha string, text []byte) (c *compiled, errText string) {
	if c = k.find(sha); c != nil {
		return c, ""
	}
	source := string(text)
	flags, rest, errText := parseShebang(source)
	if errText != "" {
		return nil, errText
	}
	p, err := lua.Compile(rest, "user_script")
	if err != nil {
		return nil, "ERR Error compiling script (new function): " + err.Error()
	}
	c = &compiled{source, p, flags}
	k.add(sha, c)
	return c, ""
}

func (k *Compiler) add(sha string, c *compiled) {
	k.mu.Lock()
	defer k.mu.Unlock()
	size := c.proto.Size() + len(c.source)
	if k.bySHA == nil || k.bytes+size > compiledBytesMax {
		k.bySHA, k.bytes = map[string]*compiled{}, 0
	}
	if k.bySHA[sha] == nil {
		k.bySHA[sha] = c
		k.bytes += size
	}
}

func (k *Compiler) find(sha string) *compiled {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.bySHA[sha]
}

func (k *Compiler) flush() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.bySHA, k.bytes = nil, 0
}

// findScript returns the source for a SHA-1. A log entry may use only the replicated cache, but a read may also use any
// script that this node has compiled.
func findScript(tx *engine.Tx, sha string) (source string, ok bool) {
	if s := stateOf(tx).Cache.bySHA[sha]; s != nil {
		return s.Source, true
	}
	if !tx.Write {
		if c := stateOf(tx).Compiler.find(sha); c != nil {
			return c.source, true
		}
	}
	return "", false
}

// Load adds the scripts of a snapshot record. It returns false if the record is malformed.
func (s *Cache) Load(payload []byte) bool {
	d := store.Decoder{Rest: payload}
	for len(d.Rest) > 0 && !d.Bad {
		source := string(d.Bytes())
		if d.Bad || !s.add(SHA(source), source) {
			return false
		}
	}
	return true
}

// Bytes returns the size of the cached code.
func (k *Compiler) Bytes() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.bytes
}
