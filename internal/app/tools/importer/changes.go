package importer

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
)

const (
	// changedBytesMax limits the memory of a changeSet. A set that has grown beyond the limit fails at the next new
	// key.
	changedBytesMax = 2 << 30
	// changedKeyBytes is the estimated memory that a key takes in a changeSet, in addition to the bytes of its name.
	changedKeyBytes = 64
)

type dbKey struct {
	db  int
	key string
}

// changeSet collects what has changed at the source and must be copied again. It keeps only the names of keys, and not
// their values. The field functions is set if the function libraries have changed. A changeSet is safe for concurrent
// use.
type changeSet struct {
	functions atomic.Bool
	// indexesCopied says whether the source's search indexes are unchanged since the relay last copied them. The relay
	// sets the flag when it begins to copy the indexes. The method record clears the flag when the stream has a command
	// that may have changed an index. The relay's next round then copies all indexes again.
	indexesCopied atomic.Bool

	mu    sync.Mutex
	keys  map[dbKey]struct{}
	bytes int
	// aliases has every name that the full sync or the stream has used for an alias of a search index.
	aliases map[string]bool
	err     error // the first reason why the set is incomplete
}

func (s *changeSet) add(db int, key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch _, there := s.keys[dbKey{db, key}]; {
	case there, s.err != nil:
	case s.bytes > changedBytesMax:
		s.err = fmt.Errorf("the source changes keys faster than they can be copied: %d are waiting", len(s.keys))
	default:
		if s.keys == nil {
			s.keys = map[dbKey]struct{}{}
		}
		s.keys[dbKey{db, key}] = struct{}{}
		s.bytes += len(key) + changedKeyBytes
	}
}

// aliasesMax limits the names of aliases in a changeSet.
const aliasesMax = 100_000

// noteAlias remembers the alias that a command of search names, if any.
func (s *changeSet) noteAlias(args [][]byte) {
	if len(args) < 2 || !bytes.Contains(bytes.ToUpper(args[0]), []byte("ALIAS")) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.aliases) == aliasesMax {
		s.err = cmp.Or(s.err, error(resyncError("it has used too many aliases")))
		return
	}
	if s.aliases == nil {
		s.aliases = map[string]bool{}
	}
	s.aliases[string(args[1])] = true
}

func (s *changeSet) aliasNames() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.aliases))
}

// addAll adds keys to the set, so that they are copied once more. changed has their names by database.
func (s *changeSet) addAll(changed map[int][]string) {
	for db, keys := range changed {
		for _, key := range keys {
			s.add(db, key)
		}
	}
}

func (s *changeSet) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = cmp.Or(s.err, err)
}

// take removes the changed keys from the set, and returns them by database. An error means that the set has missed some
// changes.
//
// A key that is listed in the parameter except stays in the set, and is not returned. The relay uses this to put off a
// large key that it has only just copied. take ignores the times in except.
func (s *changeSet) take(except map[dbKey]time.Time) (map[int][]string, error) {
	s.mu.Lock()
	keys, err := s.keys, s.err
	s.keys, s.bytes = nil, 0
	s.mu.Unlock()
	changed := map[int][]string{}
	for k := range keys {
		if _, stays := except[k]; stays {
			s.add(k.db, k.key)
		} else {
			changed[k.db] = append(changed[k.db], k.key)
		}
	}
	return changed, err
}

// resyncError means that the relay can no longer know which keys have changed, as after a FLUSHALL at the source. The
// relay must then copy everything again, with a new full sync. The text gives the reason.
type resyncError string

func (e resyncError) Error() string { return string(e) }

// record notes in the set what one command of a replication stream changes. *db is the database that the stream has
// selected, and record updates it at a SELECT. record fails if it cannot tell which keys the command changes.
func (s *changeSet) record(db *int, args [][]byte, skipUnsupported bool) (err error) {
	name, last := strings.ToUpper(string(args[0])), args[len(args)-1]
	switch name {
	case "PING", "REPLCONF", "MULTI", "EXEC", "PUBLISH", "SPUBLISH", "SCRIPT":
		return nil
	case "SELECT":
		*db, err = strconv.Atoi(string(last))
		return err
	case "FUNCTION":
		s.functions.Store(true)
		return nil
	case "CLUSTER", "FLUSHALL", "FLUSHDB", "SWAPDB", "SFLUSH", "TRIMSLOTS":
		if announcesMigration(args) {
			return nil
		}
		return resyncError(fmt.Sprintf("it has run %.64q", bytes.Join(args[:min(len(args), 2)], []byte(" "))))
	}
	if spec := engine.Table.Lookup(args); spec != nil && spec.Module == command.SearchModule && len(spec.Keys) == 0 {
		s.noteAlias(args)
		s.indexesCopied.Store(false)
		return nil
	}
	if redisimport.IsUnsupported(args) {
		if !skipUnsupported {
			return fmt.Errorf("it has written a value of an unsupported type with %.64q; --skip-unsupported skips such values", args[:2])
		}
		s.add(*db, string(args[1]))
		return nil
	}
	var keys []command.KeyRef
	if spec := engine.Table.Lookup(args); spec != nil && spec.ArityOK(len(args)) && !spec.RunsScript() {
		keys, _ = spec.FindKeys(args)
	}
	if len(keys) == 0 {
		return fmt.Errorf("it has run %.64q, and there is no telling which keys that changes", args[:min(len(args), 2)])
	}
	for _, k := range keys {
		if k.Flags&command.RO == 0 {
			s.add(*db, string(args[k.Pos]))
		}
	}
	// MOVE and COPY can write to another database than the selected one. "MOVE a 3" writes the key a in database 3, and
	// "COPY a b DB 3" writes the key b there. In both commands, the written key is the last key argument, and a number
	// after it can only be the other database. So note that key as changed in that database too.
	if key := keys[len(keys)-1].Pos; name == "MOVE" || name == "COPY" {
		for _, arg := range args[key+1:] {
			if other, err := strconv.Atoi(string(arg)); err == nil {
				s.add(other, string(args[key]))
			}
		}
	}
	return nil
}

// announcesMigration reports whether args is CLUSTER SETSLOT or CLUSTER SYNCSLOTS, by which a Valkey master tells its
// replicas that slots are moving. The method record ignores these two commands, whereas any other CLUSTER command in
// the stream makes the relay copy everything again.
func announcesMigration(args [][]byte) bool {
	return len(args) > 1 && engine.IsOption(args[0], "cluster") && (engine.IsOption(args[1], "setslot") || engine.IsOption(args[1], "syncslots"))
}
