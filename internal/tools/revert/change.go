package revert

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/tools/content"
	"github.com/redoubtdb/redoubt/internal/tools/pitr"
)

// state is what has become of a change.
type state int

const (
	pending  state = iota // The key is as the window left it.
	done                  // It was taken back before this run.
	conflict              // It has changed again.
	reverted              // This run has taken it back.
	unknown               // This run has sent its write, and got no answer.
)

// change is a key that differs between the ends of the window.
type change struct {
	fsm.ChangedKey
	before, after, now content.Value
	// payload is the DUMP of before. It is empty for a key that did not exist.
	payload string
	// growth is the memory that the key takes more once it is reverted, in bytes.
	growth int64
	later  laterWrites
	state  state
}

// write returns the command that takes the change back. payloadOf must recognize it.
func (c *change) write() []string {
	if !c.before.Exists() {
		return []string{"UNLINK", c.Name}
	}
	return []string{"RESTORE", c.Name, strconv.FormatInt(c.before.ExpireAt, 10), c.payload, "REPLACE", "ABSTTL"}
}

// payloadOf returns the payload of a logged command that may be a revert's write.
func payloadOf(args [][]byte) (payload []byte, ok bool) {
	switch {
	case len(args) == 2 && strings.EqualFold(string(args[0]), "UNLINK"):
		return nil, true
	case len(args) > 3 && strings.EqualFold(string(args[0]), "RESTORE"):
		return args[3], true
	}
	return nil, false
}

// laterWrites sums up what the archive has for a key after the window. Values alone would mislead: a counter that was
// reverted and incremented looks as if it had never been reverted, and a deposit can make a balance look reverted.
type laterWrites struct {
	// replacedAt is the time of the last write that payloadOf knows, and payloadSum the hash of its payload.
	replacedAt int64
	payloadSum [sha256.Size]byte
	// writtenAt is the time of the last write after that, or 0.
	writtenAt int64
}

// note takes the writes of one shard in their order, and the shards in any order.
func (l *laterWrites) note(at int64, e *fsm.Effect) {
	payload, replaces := payloadOf(e.Args)
	switch {
	case at < l.replacedAt:
	case e.Unit == 0: // An expiry or an eviction shows in the value.
	case replaces:
		l.replacedAt, l.payloadSum = at, sha256.Sum256(payload)
		if l.writtenAt <= at {
			l.writtenAt = 0
		}
	default:
		l.writtenAt = max(l.writtenAt, at)
	}
}

// judge sets the state from the cluster's present value.
func (c *change) judge(now content.Value) {
	c.now = now
	switch {
	case c.later.replacedAt != 0 && c.later.payloadSum == sha256.Sum256([]byte(c.payload)) && c.later.writtenAt != 0:
		c.state = done // The application has gone on from the reverted value.
	case c.later.writtenAt != 0:
		c.state = conflict
	case c.after.ExpireAt != 0 && c.after.ExpireAt <= time.Now().UnixMilli() && now.Equal(content.Value{}):
		c.state = pending // The window's value has expired during this run.
	case now.Equal(c.before):
		c.state = done
	case now.Equal(c.after):
		c.state = pending
	default:
		c.state = conflict
	}
}

// findChanges compares the ends of the window as they would be at the given time, so that no expiry counts as a change.
// The changes are sorted by database and name.
func findChanges(ctx context.Context, w *pitr.Window, now int64) ([]*change, error) {
	if err := cmp.Or(pitr.Advance(w.Before, now), pitr.Advance(w.After, now)); err != nil {
		return nil, err
	}
	growth := make([]map[string]int64, max(w.Before.Databases(), w.After.Databases()))
	for db := range growth {
		growth[db] = map[string]int64{}
	}
	for sign, m := range map[int64]*fsm.Machine{+1: w.Before, -1: w.After} {
		m.ForEachKey(func(k fsm.KeyInfo) {
			if k.ExpireAt == 0 || k.ExpireAt > now {
				growth[k.DB][strings.Clone(k.Key)] += sign * k.Bytes
			}
		})
	}
	var all []*change
	byKey := map[fsm.ChangedKey]*change{}
	for db := range growth {
		for names := range slices.Chunk(slices.Sorted(maps.Keys(growth[db])), batchKeysMax) {
			changes, err := compare(w, db, names)
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return nil, err
			}
			for _, c := range changes {
				c.growth = growth[db][c.Name]
				byKey[c.ChangedKey] = c
			}
			all = append(all, changes...)
		}
	}
	return all, w.LaterWrites(ctx, func(at int64, e *fsm.Effect) {
		for _, key := range e.Keys {
			if c := byKey[key]; c != nil {
				c.later.note(at, e)
			}
		}
	})
}

func compare(w *pitr.Window, db int, names []string) (changes []*change, _ error) {
	old := content.OnMachine(w.Before)
	before, err := read(old, db, names)
	if err != nil {
		return nil, err
	}
	after, err := read(content.OnMachine(w.After), db, names)
	if err != nil {
		return nil, err
	}
	var dumps [][]string
	for i, name := range names {
		if !before[i].Equal(after[i]) {
			changes = append(changes, &change{ChangedKey: fsm.ChangedKey{DB: db, Name: name}, before: before[i], after: after[i]})
			dumps = append(dumps, []string{"DUMP", name})
		}
	}
	payloads, err := old.Pipeline(db, dumps)
	for i, payload := range payloads {
		if payload.IsError() {
			return nil, inKey(changes[i].Name, respclient.ReplyError(payload.Str))
		}
		changes[i].payload = payload.Str
	}
	return changes, err
}

// read fails unless it can read all the keys.
func read(from content.Server, db int, names []string) ([]content.Value, error) {
	values, err := content.Read(from, db, names)
	for i := range values {
		if values[i].Err != nil {
			return nil, inKey(names[i], values[i].Err)
		}
	}
	return values, err
}

func inKey(name string, err error) error { return fmt.Errorf("key %.100q: %w", name, err) }
