package script

import (
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Cache is the replicated script cache that EVALSHA uses. As in Redis 7.4, scripts from SCRIPT LOAD stay until SCRIPT
// FLUSH, and those from EVAL are evicted. Only their use in the log counts, because nodes must evict the same ones.
type Cache struct {
	bySHA map[string]*CachedScript
	// Order lists the scripts that stay, in load order. It is append-only, because snapshots share it.
	Order []*CachedScript
	// recent lists the other scripts, the least recently used first.
	recent []*CachedScript
	// Bytes is the size of all scripts, and recentBytes that of recent.
	Bytes, recentBytes int
	// shared is set while a copy may be reading bySHA.
	shared bool
	// evictions counts for TakeEvictions, and is not replicated.
	evictions uint64
}

// TakeEvictions returns how many scripts have made room for others since the last call.
func (s *Cache) TakeEvictions() uint64 {
	n := s.evictions
	s.evictions = 0
	return n
}

// Copy returns a read-only copy that other goroutines may use while s changes.
func (s *Cache) Copy() *Cache {
	s.shared = true
	c := *s
	c.recent = nil
	return &c
}

// CachedScript is one script of the Cache.
type CachedScript struct{ Source string }

// Len returns the number of scripts.
func (s *Cache) Len() int { return len(s.bySHA) }

// Evictable returns the scripts that are not in Order, the least recently used first.
func (s *Cache) Evictable() []*CachedScript { return slices.Clone(s.recent) }

const (
	scriptsMax           = 10000
	evictableMax         = 500
	scriptCacheBytesMax  = 64 << 20
	errScriptCacheIsFull = "ERR the script cache is full (10000 scripts or 64 MiB); SCRIPT FLUSH empties it"
)

// add caches a script for good. It returns false if the cache is full.
func (s *Cache) add(sha, source string) bool {
	i := s.indexInRecent(sha)
	switch {
	case s.bySHA[sha] != nil && i < 0:
		return true
	case len(s.Order) >= scriptsMax || !s.hasRoom(len(source)):
		return false
	case i >= 0:
		s.evict(i)
	}
	s.Order = append(s.Order, s.insert(sha, source))
	return true
}

// cacheEvaluated caches the script of an EVAL, if there is room. The scripts of an import stay, because its source
// relies on them.
func cacheEvaluated(tx *engine.Tx, s *Cache, sha, source string) {
	if !tx.HasLevel(release.LevelGuards) || tx.Imports {
		s.add(sha, source)
		return
	}
	s.addEvictable(sha, source)
}

func (s *Cache) addEvictable(sha, source string) bool {
	if s.bySHA[sha] != nil {
		s.touch(sha)
		return true
	}
	if !s.hasRoom(len(source)) {
		return false
	}
	if len(s.recent) == evictableMax {
		s.evictOldest()
	}
	e := s.insert(sha, source)
	s.recent, s.recentBytes = append(s.recent, e), s.recentBytes+len(source)
	return true
}

// cacheAdmits reports whether cacheEvaluated would cache a new script.
func cacheAdmits(tx *engine.Tx, s *Cache, bytes int) bool {
	return s.hasRoom(bytes) && (len(s.Order) < scriptsMax || tx.HasLevel(release.LevelGuards))
}

// hasRoom reports whether evictions can make room for a script of that size.
func (s *Cache) hasRoom(bytes int) bool { return s.Bytes-s.recentBytes+bytes <= scriptCacheBytesMax }

// touch records the use of a script.
func (s *Cache) touch(sha string) {
	if i := s.indexInRecent(sha); i >= 0 {
		e := s.recent[i]
		s.recent = append(slices.Delete(s.recent, i, i+1), e)
	}
}

// indexInRecent searches from the end, where the scripts are that run often.
func (s *Cache) indexInRecent(sha string) int {
	e := s.bySHA[sha]
	for i, o := range slices.Backward(s.recent) {
		if o == e {
			return i
		}
	}
	return -1
}

// insert adds a script to bySHA, and evicts others until it fits.
func (s *Cache) insert(sha, source string) *CachedScript {
	for s.Bytes+len(source) > scriptCacheBytesMax {
		s.evictOldest()
	}
	e := &CachedScript{source}
	s.own()[sha] = e
	s.Bytes += len(source)
	return e
}

func (s *Cache) evictOldest() {
	s.evict(0)
	s.evictions++
}

// evict removes recent[i].
func (s *Cache) evict(i int) {
	source := s.recent[i].Source
	delete(s.own(), SHA(source))
	s.recent = slices.Delete(s.recent, i, i+1)
	s.Bytes, s.recentBytes = s.Bytes-len(source), s.recentBytes-len(source)
}

// own returns bySHA for changing it.
func (s *Cache) own() map[string]*CachedScript {
	if s.shared {
		s.bySHA, s.shared = maps.Clone(s.bySHA), false
	}
	if s.bySHA == nil {
		s.bySHA = map[string]*CachedScript{}
	}
	return s.bySHA
}

// findScript returns the source for a SHA-1. A log entry may use only the replicated cache, but a read may also use any
// script that this node has compiled recently.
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
func (s *Cache) Load(payload []byte) bool { return loadScripts(payload, s.add) }

// LoadEvictable is Load for the scripts of Evictable.
func (s *Cache) LoadEvictable(payload []byte) bool { return loadScripts(payload, s.addEvictable) }

func loadScripts(payload []byte, add func(sha, source string) bool) bool {
	d := store.Decoder{Rest: payload}
	for len(d.Rest) > 0 && !d.Bad {
		source := string(d.Bytes())
		if d.Bad || !add(SHA(source), source) {
			return false
		}
	}
	return true
}
