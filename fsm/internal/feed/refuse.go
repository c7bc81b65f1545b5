package feed

import (
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A feed with ONFULL REFUSE keeps what its groups have not acknowledged, by two rules.
//
// While a group is three quarters of MAXBYTES behind, writes to the feed's keys are refused. The last quarter is for
// the changes that nobody can refuse, such as expiry.
//
// At any time a unit is refused if its records would not fit into what is spare. Only their keys count for that, since
// those are known before the unit runs, and a value that does not fit is left out of its record.

// spareMarginBytes is for the nodes of the stream that even a few small records may begin.
const spareMarginBytes = 1 << 10

// blockingGroup returns the group for which the first rule refuses writes, or nil.
func (s *Set) blockingGroup(f *feed) *store.Group {
	full := f.MaxBytes - f.MaxBytes/valuesShare
	if !f.Refuses || f.kept.size < full {
		return nil
	}
	st := s.stream(f)
	if g := f.slowestGroup(st); g != nil && f.bytesAfter(st, position(g)) >= full {
		return g
	}
	return nil
}

// spare returns the group that the second rule protects, or nil, and what records may take before it loses any.
func (s *Set) spare(tx *engine.Tx, f *feed) (*store.Group, int64) {
	if !f.Refuses || !tx.HasLevel(release.LevelFeedSpare) {
		return nil, 0
	}
	st := s.stream(f)
	g := f.slowestGroup(st)
	if g == nil {
		return nil, 0
	}
	free := f.MaxBytes - f.bytesAfter(st, position(g))
	return g, free - free/8 - spareMarginBytes // The sizes of records are estimates.
}

// Refusing implements engine.Feeds. A put-back restores acknowledged data, and is never refused.
func (s *Set) Refusing() bool {
	protectsGroup := func(f *feed) bool { return f.Refuses && s.stream(f).Groups.Len() > 0 }
	return slices.ContainsFunc(s.feeds, protectsGroup) && s.unit.fixedCause != CausePutBack
}

// UnitRefusal implements engine.Feeds.
func (s *Set) UnitRefusal(tx *engine.Tx, calls []command.Call) string {
	calls = withUnnamedWrites(tx, calls)
	if text := s.firstRefusal(calls); text != "" {
		return text
	}
	needs, text := s.roomFor(tx, calls)
	s.unit.promised = needs
	return text
}

// CallRefusal implements engine.Feeds.
func (s *Set) CallRefusal(tx *engine.Tx, c *command.Call) string {
	calls := withUnnamedWrites(tx, []command.Call{*c})
	if text := s.firstRefusal(calls); text != "" {
		return text
	}
	_, text := s.roomFor(tx, calls)
	return text
}

// withUnnamedWrites adds a DEL for each key that the rules of time series may write, so that it counts like any other.
func withUnnamedWrites(tx *engine.Tx, calls []command.Call) []command.Call {
	all := slices.Clip(calls)
	for i := range calls {
		for _, key := range series.UnnamedKeys(tx.State, &calls[i]) {
			args := [][]byte{[]byte("del"), store.UnsafeBytes(key)}
			all = append(all, command.Call{Spec: engine.Table.Lookup(args), Args: args, DB: calls[i].DB})
		}
	}
	return all
}

func (s *Set) firstRefusal(calls []command.Call) string {
	for i := range calls {
		if text := s.refusal(&calls[i]); text != "" {
			return text
		}
	}
	return ""
}

// refusal applies the first rule.
func (s *Set) refusal(c *command.Call) string {
	for _, f := range s.feeds {
		if g := s.blockingGroup(f); g != nil && f.isWrittenBy(c) {
			return fmt.Sprintf("%s nothing was written, because group %s of feed %s is too far behind",
				changefeed.CodeFull, unicode15.Quote([]byte(g.Name), 64), f.Name)
		}
	}
	return ""
}

// roomFor applies the second rule to calls that join the running unit. It returns what they need of each feed.
func (s *Set) roomFor(tx *engine.Tx, calls []command.Call) (needs [feedsMax]int64, errText string) {
	for i, f := range s.feeds {
		g, spare := s.spare(tx, f)
		if g == nil {
			continue
		}
		needs[i] = s.bareBytesOf(tx, f, calls)
		total := s.unit.keyBytesTaken(i) + needs[i]
		switch {
		case needs[i] == 0:
		case total > f.MaxBytes/keysShare:
			return needs, fmt.Sprintf("%s nothing was written, because feed %s cannot hold the records of so many keys at once: "+
				"change fewer, or raise MAXBYTES", changefeed.CodeFull, f.Name)
		case total > spare:
			return needs, errNoRoom(f, g)
		}
	}
	return needs, ""
}

func errNoRoom(f *feed, g *store.Group) string {
	return fmt.Sprintf("%s nothing was written, because feed %s would drop records that group %s has not acknowledged",
		changefeed.CodeFull, f.Name, unicode15.Quote([]byte(g.Name), 64))
}

// keyBytesTaken returns what the running unit has taken of a feed, and what its remaining calls still may.
func (u *unit) keyBytesTaken(feed int) int64 {
	if len(u.notes) == 0 && u.overflowed == 0 { // The allowance is that of an earlier unit.
		return u.promised[feed]
	}
	return u.promised[feed] + u.keyBytes[feed]
}

// bareBytesOf returns the most that the notes of some calls count for in a feed. A key counts once, unless something
// closes the notes in between.
func (s *Set) bareBytesOf(tx *engine.Tx, f *feed, calls []command.Call) (bytes int64) {
	var counted map[engine.DBKey]bool
	if len(calls) > 1 {
		counted = make(map[engine.DBKey]bool)
	}
	notesSources := s.keepingOld() != 0
	for i := range calls {
		c := &calls[i]
		if marks := f.marksOf(c, len(tx.State.DBs)); marks > 0 {
			bytes += int64(marks) * bareBytes(ownedText(tx.State.Slots))
			clear(counted)
		} else if c.Spec.RunsScript() { // Its calls are checked one by one.
			clear(counted)
		}
		for _, ref := range keysOfWrite(c) {
			at := engine.DBKey{DB: c.DB, Key: store.UnsafeString(c.Args[ref.Pos])}
			isNoted := notesSources || ref.Flags&command.RO == 0
			switch {
			case !isNoted || !f.covers(f.databaseOf(c), at.Key):
			case namesAnotherDatabase(c) || hasExpired(tx, at): // Either can give two records.
				bytes += 2 * bareBytes(at.Key)
				clear(counted)
			case !counted[at] && s.unit.find(at) == nil:
				bytes += bareBytes(at.Key)
				if counted != nil {
					counted[at] = true
				}
			}
		}
	}
	return bytes
}

// marksOf returns how many records that are not about one key a call can give.
func (f *feed) marksOf(c *command.Call, databases int) int {
	const swapMarks = 3 // two flushes and a scan-begin
	switch c.Spec.Name {
	case "flushall":
		if f.DB == allDatabases {
			return databases
		}
		return 1
	case "flushdb":
		return int(engine.BoolInt(f.coversDB(c.DB)))
	case "swapdb":
		return swapMarks
	case "feed|scan":
		return int(engine.BoolInt(len(c.Args) > 2 && string(c.Args[2]) == f.Name))
	}
	return 0
}

func hasExpired(tx *engine.Tx, at engine.DBKey) bool {
	if at.DB < 0 || at.DB >= len(tx.State.DBs) {
		return false
	}
	it := tx.State.At(at)
	return it != nil && it.Expired(tx.Now)
}

// keysOfWrite returns the keys of a call that can change any, including those that it only reads.
func keysOfWrite(c *command.Call) []command.KeyRef {
	if !c.Spec.Is(command.Write) || changesOnlyGroups(c.Spec) || !c.Spec.ArityOK(len(c.Args)) || !c.Spec.Writes(c.Args) {
		return nil
	}
	refs, _ := c.Spec.FindKeys(c.Args) // Malformed arguments change nothing.
	return refs
}

func namesAnotherDatabase(c *command.Call) bool {
	return c.Spec.Name == "move" || c.Spec.Name == "copy"
}

// databaseOf returns the database that a call writes to. If it names another one, that is taken to be the feed's.
func (d *definition) databaseOf(c *command.Call) int {
	if namesAnotherDatabase(c) {
		return d.DB
	}
	return c.DB
}

func (d *definition) isWrittenBy(c *command.Call) bool {
	return slices.ContainsFunc(keysOfWrite(c), func(ref command.KeyRef) bool {
		return ref.Flags&command.RO == 0 && d.covers(d.databaseOf(c), store.UnsafeString(c.Args[ref.Pos]))
	})
}

// errServing returns an error for a blocked call whose record would not fit. One push can serve any number of them.
func (s *Set) errServing(tx *engine.Tx, c *command.Call) string {
	if tx.Attempt != engine.AttemptRetry || !tx.Write {
		return ""
	}
	_, text := s.roomFor(tx, []command.Call{*c})
	return text
}

// errShrinking returns an error if a new definition would make a feed drop what it has promised to keep.
func (s *Set) errShrinking(tx *engine.Tx, f *feed, next definition) string {
	st := s.stream(f)
	g := f.slowestGroup(st)
	if tx.HasLevel(release.LevelFeedSpare) && next.Refuses && g != nil && f.bytesAfter(st, position(g)) > next.MaxBytes {
		return errNoRoom(f, g)
	}
	return ""
}
