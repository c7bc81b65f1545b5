package route

import (
	"crypto/sha1" // Redis names scripts so.
	"encoding/hex"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// Each shard has its own cache of scripts. Libraries take it that a script which has run once can be called by its
// digest, and in a pipeline or transaction they cannot recover from NOSCRIPT. So before a shard first gets EVALSHA, the
// proxy loads the script there. It takes the source from what it has seen, or else from another shard. A script
// that no shard has any more was flushed or evicted, and stays unknown as it would at one server.

const (
	// The sources that are kept have these limits, and so has the list of the shards that have them.
	sourceBytesMax = 8 << 20
	sourcesMax     = 2000
	placementsMax  = 20000
	// placementLasts is how long a shard is believed to have a script. Another proxy may flush it.
	placementLasts = time.Minute
	// scriptsPerRunMax limits the scripts that are looked after for one round trip or transaction.
	scriptsPerRunMax = 256
)

type scriptID [sha1.Size]byte

func (id scriptID) String() string { return hex.EncodeToString(id[:]) }

// appendScript adds the script that a command calls by its digest, if there is one and it is not listed yet.
func appendScript(ids []scriptID, c relay.Call) []scriptID {
	if (!is(c, "evalsha") && !is(c, "evalsha_ro")) || len(ids) >= scriptsPerRunMax {
		return ids
	}
	var id scriptID
	digest := argAt(c, 1)
	if len(digest) != hex.EncodedLen(len(id)) {
		return ids
	}
	if _, err := hex.Decode(id[:], digest); err != nil || slices.Contains(ids, id) {
		return ids
	}
	return append(ids, id)
}

// argAt returns one of the first words of a command, or nil.
func argAt(c relay.Call, index int) []byte {
	var scratch [3][]byte
	if args := c.AppendArgs(scratch[:0], index+1); index < len(args) {
		return args[index]
	}
	return nil
}

// placedScript is a script at a shard. It has the user too, because one who may not load it must not speak for others.
type placedScript struct {
	id    scriptID
	shard Shard
	user  string
}

// keptScript is a script whose source the proxy has seen, while the cluster had those shards.
type keptScript struct {
	id     scriptID
	shards []Shard
}

// mayBeLost reports whether the only shard that had the script may have been removed.
func (k keptScript) mayBeLost(table *Table) bool {
	return slices.ContainsFunc(k.shards, func(s Shard) bool { return !table.Has(s) })
}

// scriptStore has what a proxy knows of scripts. The zero value is ready, and it is safe for concurrent use.
type scriptStore struct {
	mu sync.RWMutex
	// ids has the sources, so that one which is sent again need not be hashed.
	ids   map[string]keptScript
	bytes int
	// placed says when there was last nothing more to do for a script.
	placed map[placedScript]time.Time
}

// noteScripting follows a command of the group scripting.
func (r *Router) noteScripting(c relay.Call, reply relay.Reply) {
	s := &r.cluster.scripts
	switch {
	case is(c, "script|flush") && (!reply.IsError() || reply.HasCode("UNKNOWN")):
		s.flush()
	case reply.HasCode("NOSCRIPT"): // The library loads it again, but at one shard only.
		for _, id := range appendScript(nil, c) {
			s.unplace(id, r.table, r.main.User())
		}
	case reply.IsError():
	case is(c, "eval"), is(c, "eval_ro"):
		s.keep(argAt(c, 1), r.table)
	case is(c, "script|load"):
		s.keep(argAt(c, 2), r.table)
	}
}

func (s *scriptStore) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ids = nil
	s.bytes = 0
	s.placed = nil
}

// keep drops any sources to make room.
func (s *scriptStore) keep(source []byte, table *Table) {
	s.mu.RLock()
	known, kept := s.ids[string(source)]
	s.mu.RUnlock()
	if kept && !known.mayBeLost(table) || len(source) > sourceBytesMax/8 {
		return
	}
	script := keptScript{id: sha1.Sum(source)}
	for _, o := range table.Owners {
		script.shards = append(script.shards, o.Shard)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, kept := s.ids[string(source)]; kept {
		s.ids[string(source)] = script
		return
	}
	s.bytes += len(source)
	for other := range s.ids {
		if s.bytes <= sourceBytesMax && len(s.ids) < sourcesMax {
			break
		}
		s.bytes -= len(other)
		delete(s.ids, other)
	}
	if s.ids == nil {
		s.ids = make(map[string]keptScript)
	}
	s.ids[string(source)] = script
}

func (s *scriptStore) sourceOf(wanted scriptID) (source string, _ keptScript, kept bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for source, script := range s.ids {
		if script.id == wanted {
			return source, script, true
		}
	}
	return "", keptScript{}, false
}

func (s *scriptStore) unplace(id scriptID, table *Table, user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range table.Owners {
		delete(s.placed, placedScript{id, o.Shard, user})
	}
}

func (s *scriptStore) isPlaced(now time.Time, p placedScript) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	at, placed := s.placed[p]
	return placed && now.Sub(at) < placementLasts
}

func (s *scriptStore) place(now time.Time, p placedScript) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.placed == nil || len(s.placed) >= placementsMax {
		s.placed = make(map[placedScript]time.Time)
	}
	s.placed[p] = now
}

// missingScripts returns the scripts of a run that its shard may lack.
func (r *Router) missingScripts(now time.Time, next run) (missing []placedScript) {
	for _, id := range next.scripts {
		if p := (placedScript{id, next.shard, r.main.User()}); !r.sought[p] && !r.cluster.scripts.isPlaced(now, p) {
			missing = append(missing, p)
		}
	}
	return missing
}

// mayLackScript reports whether a command calls a script that is not known to be at a shard.
func (r *Router) mayLackScript(now time.Time, shard Shard, c relay.Call) bool {
	return slices.ContainsFunc(appendScript(nil, c), func(id scriptID) bool {
		return !r.cluster.scripts.isPlaced(now, placedScript{id, shard, r.main.User()})
	})
}

// noScript is the reply to SCRIPT EXISTS of a shard that lacks the script.
const noScript = "*1\r\n:0\r\n"

// scriptSearch loads a script at a shard if that lacks it. If it fails, the application gets NOSCRIPT.
type scriptSearch struct {
	*fanOut
	placedScript
	// after is the step that follows the search, or nil.
	after func()
}

// provideScript takes the next steps of a fan-out. They answer no command.
func provideScript(f *fanOut, p placedScript, after func()) {
	r, s := f.router, &scriptSearch{f, p, after}
	if r.sought == nil {
		r.sought = make(map[placedScript]bool)
	}
	r.sought[p] = true
	exists := f.send(p.shard, encode("SCRIPT", "EXISTS", p.id.String()))
	f.then(func() {
		if string(exists.reply) != noScript {
			s.finish(exists)
		} else {
			s.askOthers()
		}
	})
}

func (s *scriptSearch) askOthers() {
	store, table := &s.router.cluster.scripts, s.table()
	others := table.where(func(o *Owner) bool { return o.Shard != s.shard && o.Shard.Led() })
	source, script, kept := store.sourceOf(s.id)
	if kept && (script.mayBeLost(table) || len(others) < len(table.Owners)-1) {
		s.load(source)
		return
	}
	question, mayHave := "SHOW", func(e *subrequest) bool { return !e.failed() }
	if kept {
		question, mayHave = "EXISTS", func(e *subrequest) bool { return string(e.reply) != noScript }
	}
	answers := s.sendEach(others, verbatim(encode("SCRIPT", question, s.id.String())))
	s.then(func() {
		i := slices.IndexFunc(answers, mayHave)
		if i < 0 {
			s.then(s.after)
			return
		}
		if !kept {
			source = answers[i].reply.Text()
			store.keep([]byte(source), table)
		}
		s.load(source)
	})
}

func (s *scriptSearch) load(source string) {
	load := s.send(s.shard, encode("SCRIPT", "LOAD", source))
	s.then(func() { s.finish(load) })
}

func (s *scriptSearch) finish(last *subrequest) {
	if !last.failed() || last.reply.HasCode("NOPERM") {
		s.router.cluster.scripts.place(s.now, s.placedScript)
	}
	s.then(s.after)
}
