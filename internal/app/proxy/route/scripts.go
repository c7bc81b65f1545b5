package route

import (
	"crypto/sha1" // Redis names a script by its SHA-1 digest.
	"encoding/hex"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// Each shard has its own cache of scripts. But libraries assume that a script which has run once can be called by its
// digest with EVALSHA, and within a pipeline or transaction they cannot recover from the error NOSCRIPT. So before a
// shard first gets EVALSHA for a script, the proxy loads that script there. It has the source from an earlier EVAL or
// SCRIPT LOAD, or else fetches it from another shard.
//
// The proxy must not bring back a script that was flushed or evicted. So even if it has kept the source, it first asks
// the other shards whether they have the script. If none has, the proxy does not load the script, and the application
// gets NOSCRIPT, as it would from a single Redis. There is one exception. A shard that is down or has been removed
// cannot be asked, and may have been the only one with the script. In that case the proxy does load the script, if it
// has kept the source.

const (
	// sourceBytesMax limits the total size of the scripts' sources that the proxy keeps.
	sourceBytesMax = 8 << 20
	// sourcesMax limits the number of those sources.
	sourcesMax = 2000
	// placementsMax limits the number of placements. A placement is the proxy's note that a certain script need not be
	// loaded at a certain shard (scriptStore.placed).
	placementsMax = 20000
	// placementLasts is how long the proxy trusts that a shard still has a script, before it checks again. The script
	// may be flushed through another proxy, which this proxy would not notice.
	placementLasts = time.Minute
	// scriptsPerRunMax is the most scripts that the proxy checks and loads for one run or transaction.
	scriptsPerRunMax = 256
)

type scriptID [sha1.Size]byte

func (id scriptID) String() string { return hex.EncodeToString(id[:]) }

// appendScript appends the digest that an EVALSHA or EVALSHA_RO names to ids. It returns ids unchanged for any other
// command, for a digest that is invalid or listed already, and if ids is full.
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

// argAt returns the word of a command at index, where 0 is the command's name, or nil if the command is shorter. It is
// meant for small indexes.
func argAt(c relay.Call, index int) []byte {
	var scratch [3][]byte
	if args := c.AppendArgs(scratch[:0], index+1); index < len(args) {
		return args[index]
	}
	return nil
}

// placedScript identifies a script at a shard, as seen by one user. It is the key under which the proxy notes that it
// need not load the script at that shard (scriptStore.placed). The proxy also makes such a note when a user lacks the
// permission to load the script. The user is part of the key so that this note does not keep the proxy from loading the
// script for other users.
type placedScript struct {
	id    scriptID
	shard Shard
	user  string
}

// keptScript describes a script whose source the proxy keeps. shards are the shards that the cluster had when the proxy
// saw the source.
type keptScript struct {
	id     scriptID
	shards []Shard
}

// mayBeLost reports whether one of k.shards has been removed from the cluster. That shard may have been the only one
// with the script. So if no shard has the script now, that does not prove that the script was flushed.
func (k keptScript) mayBeLost(table *Table) bool {
	return slices.ContainsFunc(k.shards, func(s Shard) bool { return !table.Has(s) })
}

// scriptStore has what a proxy knows of scripts. The zero value is ready, and it is safe for concurrent use.
type scriptStore struct {
	mu sync.RWMutex
	// ids has the kept scripts, by their source. With the source as the key, a script that is sent again need not be
	// hashed again. bytes is the total size of the sources.
	ids   map[string]keptScript
	bytes int
	// placed notes which scripts the proxy need not load at which shards, with the time of each note. A note is made in
	// three cases: the shard has said that it has the script, the proxy has loaded the script there, or the shard has
	// refused the check or the loading with NOPERM. A note is trusted for placementLasts.
	placed map[placedScript]time.Time
}

// noteScripting updates the scriptStore after a command such as EVAL or SCRIPT FLUSH has got its reply.
func (r *Router) noteScripting(c relay.Call, reply relay.Reply) {
	s := &r.cluster.scripts
	switch {
	case is(c, "script|flush") && (!reply.IsError() || reply.HasCode("UNKNOWN")):
		s.flush()
	case reply.HasCode("NOSCRIPT"):
		// The library will now load the script again, but may reach only one shard with it. The other shards have
		// probably lost the script too, so they must all be checked again.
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

// keep stores the source of a script, unless the source is very large. If the store is full, keep drops arbitrary other
// sources to make room.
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

// missingScripts returns the scripts of a run that its shard may lack. It leaves out those that the Router has just
// tried to load there (Router.sought).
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

// scriptSearch is the part of a fan-out that loads a script at a shard which lacks it. If the search fails, the EVALSHA
// is sent all the same, and the shard answers NOSCRIPT.
type scriptSearch struct {
	*fanOut
	placedScript
	// after is the step that follows the search, or nil if the fan-out ends with the search.
	after func()
}

// provideScript adds steps to a fan-out that check whether a shard has a script, and load the script there if not.
// These steps answer no command of the application. The argument after is the step that follows them, or nil if the
// fan-out is to end there.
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
