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
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// state is what has become of a change. A revert expects each key to be as the window left it. An undo expects each key
// to be as the revert left it. For an undo, "back" means at the value from after the window.
type state uint8

const (
	pending  state = iota // The key can go back: it is as the run expects.
	done                  // The key needs no write: it was already back before this run.
	conflict              // The key has changed again since the window (for an undo, since the revert).
	skipped               // The key could go back, but stays because its group has a conflict.
	reverted              // This run has taken the key back.
	unknown               // This run has sent the key's write, and does not know whether it was applied.
)

// change is a key whose value differs between the ends of the window. The fields before and after are the values at
// those ends, and the field now is the key's current value in the cluster, as of the run's last read.
type change struct {
	fsm.ChangedKey
	before, after, now content.Packed
	// payload is the value that the run will give the key, in the form of DUMP. It is empty if the run will delete the
	// key.
	payload string
	// growth is how many more bytes of memory the key takes once the run has written it, and is negative if the write
	// frees memory. toBytes is all the memory that the key takes then.
	growth, toBytes int64
	// lastsUntil says until when the key keeps the value that the run is to replace, if nobody writes the key. It is
	// that value's expiry time in Unix milliseconds, math.MaxInt64 if the value never expires, and 0 if the key is
	// absent.
	lastsUntil int64
	later      laterWrites
	group      *group
	id         keyID
	state      state
	// undo reverses the direction: the run replaces the value from before the window with the value from after the
	// window.
	undo bool
	// outside is set if the key is not chosen, but belongs to the group of a chosen key. Such a key is never written.
	outside bool
	// lapsed is set if the values from before and after the window have since become equal through expiry, for example
	// because both have expired. There is then nothing to write, so the plan normally drops a chosen key that has
	// lapsed. But if a client has written the key since the window, the key is a conflict like any other. The plan
	// keeps such a key, because a conflict holds back the rest of its group.
	lapsed bool
	// losesRules is set if the payload of a time series lacks rules, because they cross slots.
	losesRules bool
}

// from returns the value that the run is to replace, and so expects the key to have now.
func (c *change) from() content.Packed {
	if c.undo {
		return c.before
	}
	return c.after
}

// to returns the value that the run gives the key.
func (c *change) to() content.Packed {
	if c.undo {
		return c.after
	}
	return c.before
}

// discountCache corrects c.growth, the additional memory that the write needs, if the key belongs to the cluster's
// cache. The cache consists of the keys that the operator allows the cluster to evict when memory is full, such as all
// keys that match "cache:*" (package cachekeys).
//
// A value in the cache counts as 0 bytes. Writing such a value needs no free memory, because the cluster makes room by
// evicting other values of the cache. Removing such a value gains no room, because the cluster could have evicted the
// value anyway.
//
// Whether a key is in the cache can depend on whether it has a TTL. So the value that is replaced and the value that is
// written are tested separately.
func (c *change) discountCache(m *safeguard.Memory) {
	evicts := func(v content.Packed) bool { return v.Exists() && m.Evicts(c.DB, c.Name, v.Brief().ExpireAt != 0) }
	if evicts(c.from()) {
		c.growth = c.toBytes
	}
	if evicts(c.to()) {
		c.growth -= c.toBytes
	}
}

// see records the value that the key has now. Nearly always that is the expected value, c.from(). c.now then shares the
// memory of the expected value, instead of holding a copy.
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

// judge decides whether the key can go back, is back already or is a conflict, and sets c.state. The parameter window
// is the text that names this run's window in the marks of its transactions. The parameter now is the cluster's time.
// The caller must first have read the key's current value into c.now, and then have followed the archive up to a
// barrier that was sent after that read.
//
// judge asks these questions, and the first that applies decides:
//
//  1. Do the marks show that there is nothing to do? For a revert, that is so if an earlier revert of this window has
//     written the key, and has not been undone. For an undo, it is so if there is no such write to take back. The
//     change is then done.
//  2. Has a client written the key since the window, or for an undo since the revert? The change is then a conflict,
//     whatever value the key has.
//  3. Is the key one that the run will not write, because it is outside the choice or has lapsed (change.lapsed)? The
//     change is then pending, which here only means that it is no conflict.
//  4. What value does the key have now? This catches what does not count as a client's write: the revert of another
//     window, an eviction, or a change of a stream's consumer groups.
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
	case c.now.Equal(c.to()):
		// The key already has the value that the run would write. For example, the window is from 14:00 to 14:20, its
		// only write to the key was at 14:05, and somebody has already reverted the window from 14:04 to 14:06.
		c.state = done
	default:
		c.state = conflict
	}
}

// compareKeysMax is how many keys are compared together. Reading a value takes several commands, and this number is
// small enough that the keys stay in the processor's cache from one command to the next.
const compareKeysMax = 128

// findChanges returns the keys that differ between the ends of the window, sorted by database and name. It looks at the
// chosen keys and at partners, which has the keys that are not chosen but are tied to a chosen key.
//
// The states before and after the window are compared with both their clocks set to the window's end, and not to the
// present. Suppose that the window is from 14:00 to 14:20, and the run is at 15:00:
//
//   - A key that nobody wrote has expired at 14:10. The key is absent from both states, and so is no change.
//   - A key was to expire at 14:30, and a write in the window has moved that to 14:40. The key is a change, although
//     both times have passed by now. So the run still checks whether a client has written the key after the window.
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

// sizedKey is the name of a key, and the memory that its values from before and after the window would take if they
// were written now. A value that is absent, or has expired by now, takes 0 bytes.
type sizedKey struct {
	name                    string
	beforeBytes, afterBytes int64
	// isString describes the first of those values that exists.
	isString bool
}

func bytesOf(keys []sizedKey) (sum int64) {
	for _, k := range keys {
		sum += k.beforeBytes + k.afterBytes
	}
	return sum
}

// listKeys returns the chosen keys, and the keys in partners, which are tied to chosen keys. It lists only keys that
// exist at one end of the window at least. The result has a list for each database, sorted by name. totalBytes is the
// sum of their sizes at both ends.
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
			isString := k.Type == "string"
			if m == w.Before {
				name := strings.Clone(k.Key)
				places[k.DB][name] = len(byDatabase[k.DB])
				byDatabase[k.DB] = append(byDatabase[k.DB], sizedKey{name: name, beforeBytes: k.Bytes, isString: isString})
			} else if i, existed := places[k.DB][k.Key]; existed {
				byDatabase[k.DB][i].afterBytes = k.Bytes
			} else {
				created := sizedKey{name: strings.Clone(k.Key), afterBytes: k.Bytes, isString: isString}
				byDatabase[k.DB] = append(byDatabase[k.DB], created)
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

// compare returns a change for each of the given keys whose value differs between the ends of the window.
func (r *run) compare(both ends, db int, keys []sizedKey, partners map[fsm.ChangedKey]bool) (changes batch, _ error) {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = strings.Clone(k.name) // Later passes go in this order, and are faster if the names are adjacent in memory.
	}
	isString := func(i int) bool { return keys[i].isString }
	err := both.each(db, names, isString, func(i int, before, after *content.Value) {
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

// ends has a reader for each end of the window: the replayed state before it, and the replayed state after it.
type ends struct{ before, after content.Server }

func (r *run) ends() ends {
	return ends{content.OnMachine(r.window.Before), content.OnMachine(r.window.After)}
}

// each calls the function use once for every name, with that key's values before and after the window. The values are
// valid only until that function returns. isString is the guess of content.Visit.
func (e ends) each(db int, names []string, isString func(i int) bool, use func(i int, before, after *content.Value)) error {
	return content.Visit(e.before, db, names, isString, func(before []content.Value) error {
		return content.Visit(e.after, db, names, isString, func(after []content.Value) error {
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

// bringToPresent prepares the changes for being written now. They were found as of the window's end, but keys and
// fields of hashes may have expired since. So bringToPresent moves the clocks of the replayed states before and after
// the window to the present, and reads the affected values again. Then it fills in the payloads that the run will
// write.
func (r *run) bringToPresent(ctx context.Context, all batch) error {
	if err := r.advance(r.follower.now); err != nil {
		return err
	}
	aged := all.where(func(c *change) bool {
		return c.before.Brief().HasLapsed(r.follower.now) || c.after.Brief().HasLapsed(r.follower.now)
	})
	both := r.ends()
	for _, part := range aged.byDatabase() {
		err := both.each(part[0].DB, part.names(), nil, func(i int, before, after *content.Value) {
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
	// From here on, only the state that has the values to write is needed, and the variable source holds that state.
	// Let the garbage collector free the other state, since the payloads that are read next need much memory.
	r.window.Before, r.window.After = nil, nil
	readers := forEachCore(func() content.Server { return content.OnMachine(source) })
	restored := all.where(func(c *change) bool { return !c.outside && !c.lapsed && c.to().Exists() })
	unreverted, err := share(ctx, readers, restored.byDatabase(), r.dump)
	r.remarks.unreverted = append(r.remarks.unreverted, unreverted...)
	return err
}

// dump fills in the payload of each of the given changes, by running DUMP on the replayed state that has the values to
// write. It returns a description of each rule of a time series that cannot be brought back, because the rule crosses
// slots.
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
		c.losesRules = len(lost) > 0
		for _, rule := range lost {
			unreverted = append(unreverted,
				fmt.Sprintf("the rule from %s to %s, which crosses slots", splitargs.Readable(c.Name), splitargs.Readable(rule.Destination)))
		}
	}
	return unreverted, nil
}

func inKey(name string, err error) error { return fmt.Errorf("key %.100q: %w", name, err) }
