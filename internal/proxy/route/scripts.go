package route

import (
	"crypto/sha1" //nolint:gosec // Redis names scripts so.
	"encoding/hex"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// Each shard has its own cache of scripts. Libraries take it that a script which has run once can be called by its
// digest, and in a pipeline or transaction they cannot recover from NOSCRIPT. So before a shard first gets EVALSHA, the
// proxy loads the script there. It takes the source from what it has seen, or else from another shard.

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

// scriptStore has what a proxy knows of scripts. The zero value is ready, and it is safe for concurrent use.
type scriptStore struct {
	mu sync.RWMutex
	// ids has the sources, so that one which is sent again need not be hashed.
	ids   map[string]scriptID
	bytes int
	// placed says when there was last nothing more to do for a script.
	placed map[placedScript]time.Time
}

// note follows a command of the group scripting.
func (s *scriptStore) note(c relay.Call, reply relay.Reply) {
	switch {
	case is(c, "script|flush") && (!reply.IsError() || reply.HasCode("UNKNOWN")):
		s.flush()
	case reply.IsError():
	case is(c, "eval"), is(c, "eval_ro"):
		s.keep(argAt(c, 1))
	case is(c, "script|load"):
		s.keep(argAt(c, 2))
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
func (s *scriptStore) keep(source []byte) {
	s.mu.RLock()
	_, kept := s.ids[string(source)]
	s.mu.RUnlock()
	if kept || len(source) > sourceBytesMax/8 {
		return
	}
	id := sha1.Sum(source) //nolint:gosec // See the import.
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, kept := s.ids[string(source)]; kept {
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
		s.ids = make(map[string]scriptID)
	}
	s.ids[string(source)] = id
}

func (s *scriptStore) sourceOf(wanted scriptID) (source string, kept bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for source, id := range s.ids {
		if id == wanted {
			return source, true
		}
	}
	return "", false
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
	if r.main.Queuing() && r.main.Watching() { // A fan-out would end the watch, so it is worth it only for a new script.
		now = time.Time{}
	}
	for _, id := range next.scripts {
		if p := (placedScript{id, next.shard, r.main.User()}); !r.sought[p] && !r.cluster.scripts.isPlaced(now, p) {
			missing = append(missing, p)
		}
	}
	return missing
}

// provideScript returns a fan-out that loads a script at a shard if that lacks it. It answers no command, and if it
// fails, the application gets NOSCRIPT.
func provideScript(p placedScript) func(*fanOut) {
	return func(f *fanOut) {
		r := f.router
		if r.sought == nil {
			r.sought = make(map[placedScript]bool)
		}
		r.sought[p] = true
		exists := f.send(p.shard, encode("SCRIPT", "EXISTS", p.id.String()))
		f.then(func() {
			if string(exists.reply) != "*1\r\n:0\r\n" {
				notePlacement(f, p, exists)
			} else if source, kept := r.cluster.scripts.sourceOf(p.id); kept {
				loadScript(f, p, source)
			} else {
				fetchScript(f, p)
			}
		})
	}
}

func fetchScript(f *fanOut, p placedScript) {
	others := f.table().where(func(o *Owner) bool { return o.Shard != p.shard && o.Shard.Led() })
	subrequests := f.sendEach(others, verbatim(encode("SCRIPT", "SHOW", p.id.String())))
	f.then(func() {
		if found := slices.DeleteFunc(subrequests, (*subrequest).failed); len(found) > 0 {
			source := found[0].reply.Text()
			f.router.cluster.scripts.keep([]byte(source))
			loadScript(f, p, source)
		}
	})
}

func loadScript(f *fanOut, p placedScript, source string) {
	load := f.send(p.shard, encode("SCRIPT", "LOAD", source))
	f.then(func() { notePlacement(f, p, load) })
}

func notePlacement(f *fanOut, p placedScript, last *subrequest) {
	if !last.failed() || last.reply.HasCode("NOPERM") {
		f.router.cluster.scripts.place(f.now, p)
	}
}
