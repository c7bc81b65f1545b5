package revert

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/tools/content"
	"github.com/redoubtdb/redoubt/internal/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/tools/safeguard"
)

// state is what has become of a change.
type state uint8

const (
	pending  state = iota // The key is as the window left it, or for an undo as the revert left it.
	done                  // It was taken back before this run.
	conflict              // It has changed again.
	skipped               // It would be pending, but its group has a conflict.
	reverted              // This run has taken it back.
	unknown               // This run has sent its write, and got no answer.
)

// change is a key that differs between the ends of the window.
type change struct {
	fsm.ChangedKey
	before, after, now content.Packed
	// payload is the DUMP of the value that the key gets. It is empty for a key that is deleted.
	payload string
	// growth is the memory that the key takes more once it is written, and toBytes all that it takes then.
	growth, toBytes int64
	// lastsUntil is the last millisecond in which the key exists unless somebody writes it, or 0 if it is absent.
	lastsUntil int64
	later      laterWrites
	group      *group
	id         keyID
	state      state
	// undo turns the direction around: the key goes from before to after.
	undo bool
	// outside is set for a key that is not chosen, and so is never written.
	outside bool
	// lapsed is set if expiry has made both values the same since the window. Only a later write makes it matter.
	lapsed bool
}

func (c *change) from() content.Packed {
	if c.undo {
		return c.before
	}
	return c.after
}

func (c *change) to() content.Packed {
	if c.undo {
		return c.after
	}
	return c.before
}

// discountCache takes out of growth the values that are part of a named cache, which makes its own room.
func (c *change) discountCache(m *safeguard.Memory) {
	evicts := func(v content.Packed) bool { return v.Exists() && m.Evicts(c.DB, c.Name, v.Brief().ExpireAt != 0) }
	if evicts(c.from()) {
		c.growth = c.toBytes
	}
	if evicts(c.to()) {
		c.growth -= c.toBytes
	}
}

// see records the value that the key has now. Nearly always that is the expected one, whose memory it then shares.
func (c *change) see(now content.Value) {
	if now.Caveat() == "" && now.Equal(c.from().Brief()) {
		c.now = c.from()
	} else {
		c.now = now.Pack()
	}
}

// write returns the command that takes the change back.
func (c *change) write() []string {
	if !c.to().Exists() {
		return []string{"UNLINK", c.Name}
	}
	return []string{"RESTORE", c.Name, strconv.FormatInt(c.to().Brief().ExpireAt, 10), c.payload, "REPLACE", "ABSTTL"}
}

// judge sets the state. The archive must have been followed past the reading of c.now, up to the log time now. It
// decides. Values only add what it does not show as a write: an eviction, or a change of a stream's consumer groups.
func (c *change) judge(window string, now int64) {
	since, isReverted := c.later.revertedAt(window)
	switch {
	case isReverted != c.undo:
		c.state = done
	case c.later.writtenSince(since):
		c.state = conflict
	case c.lapsed || c.outside:
		c.state = pending
	case c.later.revertedSince(since) && !c.now.Equal(c.to()):
		c.state = conflict
	case c.now.Equal(c.from()) || c.from().Brief().HasLapsed(now):
		c.state = pending
	case c.now.Equal(c.to()): // As after the revert of a narrower window.
		c.state = done
	default:
		c.state = conflict
	}
}

// compareKeysMax keeps the keys that are compared together in the processor's cache, since each takes several commands.
const compareKeysMax = 128

// findChanges compares the ends of the window as of its end, so that no expiry counts as a change, and none hides one.
// The changes are sorted by database and name.
func (r *run) findChanges(ctx context.Context, partners map[fsm.ChangedKey]bool) (all batch, _ error) {
	if err := r.advance(r.window.To); err != nil {
		return nil, err
	}
	byDatabase, totalBytes, err := r.listKeys(partners)
	if err != nil {
		return nil, err
	}
	bar := r.beginBar("compared", totalBytes)
	defer bar.end()
	readers := forEachCore(r.ends)
	for db, keys := range byDatabase {
		parts := slices.Collect(slices.Chunk(keys, compareKeysMax))
		changes, err := share(ctx, readers, parts, func(both ends, part []sizedKey) (batch, error) {
			defer bar.add(bytesOf(part), len(part))
			return r.compare(both, db, part, partners)
		})
		if err != nil {
			return nil, err
		}
		all = append(all, changes...)
	}
	return all, nil
}

// sizedKey has the memory that a key's values from both ends would take now.
type sizedKey struct {
	name                    string
	beforeBytes, afterBytes int64
}

func bytesOf(keys []sizedKey) (sum int64) {
	for _, k := range keys {
		sum += k.beforeBytes + k.afterBytes
	}
	return sum
}

// listKeys returns the chosen keys and partners that exist at either end, sorted by name.
func (r *run) listKeys(partners map[fsm.ChangedKey]bool) (byDatabase [][]sizedKey, totalBytes int64, _ error) {
	w := r.window
	byDatabase = make([][]sizedKey, max(w.Before.Databases(), w.After.Databases()))
	places := make([]map[string]int, len(byDatabase))
	for db := range places {
		places[db] = map[string]int{}
	}
	for _, counts := range w.Before.Keyspaces() {
		places[counts.DB] = make(map[string]int, counts.Keys)
		byDatabase[counts.DB] = make([]sizedKey, 0, counts.Keys)
	}
	anyChosen := false
	for _, m := range []*fsm.Machine{w.Before, w.After} {
		m.ForEachKey(func(k fsm.KeyInfo) {
			chosen := r.chosen.Chooses(k.DB, k.Key)
			anyChosen = anyChosen || chosen
			if !chosen && !partners[fsm.ChangedKey{DB: k.DB, Name: k.Key}] {
				return
			}
			if k.ExpireAt != 0 && k.ExpireAt <= r.follower.now {
				k.Bytes = 0
			}
			totalBytes += k.Bytes
			if m == w.Before {
				name := strings.Clone(k.Key)
				places[k.DB][name] = len(byDatabase[k.DB])
				byDatabase[k.DB] = append(byDatabase[k.DB], sizedKey{name: name, beforeBytes: k.Bytes})
			} else if i, existed := places[k.DB][k.Key]; existed {
				byDatabase[k.DB][i].afterBytes = k.Bytes
			} else {
				byDatabase[k.DB] = append(byDatabase[k.DB], sizedKey{name: strings.Clone(k.Key), afterBytes: k.Bytes})
			}
		})
	}
	if !anyChosen {
		return nil, 0, errNoMatch
	}
	for _, keys := range byDatabase {
		slices.SortFunc(keys, func(a, b sizedKey) int { return strings.Compare(a.name, b.name) })
	}
	return byDatabase, totalBytes, nil
}

// compare returns a change for each of the keys that differs between the ends.
func (r *run) compare(both ends, db int, keys []sizedKey, partners map[fsm.ChangedKey]bool) (changes batch, _ error) {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = strings.Clone(k.name) // All later passes go in this order, and so find them side by side.
	}
	err := both.each(db, names, func(i int, before, after *content.Value) {
		if before.Equal(*after) {
			return
		}
		key := fsm.ChangedKey{DB: db, Name: names[i]}
		c := &change{ChangedKey: key, before: before.Pack(), after: after.Pack(), undo: r.Undo, outside: partners[key]}
		c.growth, c.toBytes = keys[i].beforeBytes-keys[i].afterBytes, keys[i].beforeBytes
		if r.Undo {
			c.growth, c.toBytes = -c.growth, keys[i].afterBytes
		}
		if from := c.from(); from.Exists() {
			c.lastsUntil = cmp.Or(from.Brief().ExpireAt, math.MaxInt64)
		}
		changes = append(changes, c)
	})
	return changes, err
}

func (r *run) advance(timeMilli int64) error {
	return cmp.Or(pitr.Advance(r.window.Before, timeMilli), pitr.Advance(r.window.After, timeMilli))
}

// ends reads the states before and after the window.
type ends struct{ before, after content.Server }

func (r *run) ends() ends {
	return ends{content.OnMachine(r.window.Before), content.OnMachine(r.window.After)}
}

// each shows both values of each key. They are valid until use returns.
func (e ends) each(db int, names []string, use func(i int, before, after *content.Value)) error {
	return content.Visit(e.before, db, names, func(before []content.Value) error {
		return content.Visit(e.after, db, names, func(after []content.Value) error {
			for i, name := range names {
				if err := cmp.Or(before[i].Err, after[i].Err); err != nil {
					return inKey(name, err)
				}
				use(i, &before[i], &after[i])
			}
			return nil
		})
	})
}

// bringToPresent takes from the values what has expired since the window, and fills in the payloads.
func (r *run) bringToPresent(ctx context.Context, all batch) error {
	if err := r.advance(r.follower.now); err != nil {
		return err
	}
	aged := all.where(func(c *change) bool {
		return c.before.Brief().HasLapsed(r.follower.now) || c.after.Brief().HasLapsed(r.follower.now)
	})
	both := r.ends()
	for _, part := range aged.byDatabase() {
		err := both.each(part[0].DB, part.names(), func(i int, before, after *content.Value) {
			c := part[i]
			c.lapsed = before.Equal(*after)
			if !c.lapsed {
				c.before, c.after = before.Pack(), after.Pack()
			}
		})
		if err != nil {
			return err
		}
	}
	source := r.window.Before
	if r.Undo {
		source = r.window.After
	}
	r.window.Before, r.window.After = nil, nil // The payloads can take the memory of the other end.
	readers := forEachCore(func() content.Server { return content.OnMachine(source) })
	restored := all.where(func(c *change) bool { return !c.outside && !c.lapsed && c.to().Exists() })
	unreverted, err := share(ctx, readers, restored.byDatabase(), r.dump)
	r.remarks.unreverted = append(r.remarks.unreverted, unreverted...)
	return err
}

// dump fills in the payloads, and describes what they cannot carry.
func (r *run) dump(source content.Server, part batch) (unreverted []string, _ error) {
	calls := make([][]string, 0, len(part))
	for _, c := range part {
		calls = append(calls, []string{"DUMP", c.Name})
	}
	payloads, err := source.Pipeline(part[0].DB, calls)
	if err != nil {
		return nil, err
	}
	for i, c := range part {
		if payloads[i].IsError() {
			return nil, inKey(c.Name, respclient.ReplyError(payloads[i].Str))
		}
		c.payload = payloads[i].Str
		if c.to().Brief().Type != seriesinfo.TypeName {
			continue
		}
		lost, err := c.addRules(source, r.capacity.bySlot)
		if err != nil {
			return nil, inKey(c.Name, err)
		}
		for _, rule := range lost {
			unreverted = append(unreverted,
				fmt.Sprintf("the rule from %s to %s, which crosses slots", splitargs.Readable(c.Name), splitargs.Readable(rule.Destination)))
		}
	}
	return unreverted, nil
}

func inKey(name string, err error) error { return fmt.Errorf("key %.100q: %w", name, err) }
