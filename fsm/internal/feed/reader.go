package feed

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// reading is a call on the stream of a feed, which is the argument at. The call has count such arguments.
type reading struct {
	*feed
	tx        *engine.Tx
	stream    *store.Stream
	args      [][]byte
	at, count int
}

// Readable returns a row of the command table whose command also works on the streams of feeds. A call that names one
// passes the checks of this file, and then the command's own executor runs in the keyspace of the feeds. Every other
// call goes straight to that executor.
func Readable(cmd engine.Command) engine.Command {
	run := cmd.Run
	cmd.ReadsFeeds = true
	cmd.Run = func(tx *engine.Tx, c *command.Call, r command.Reply) {
		// To the source of an import such a name is an ordinary key.
		if changefeed.Mentioned(c.Args) && tx.HasLevel(release.LevelFeeds) && !tx.Imports {
			Of(&tx.State.Data).read(tx, c, run, r)
		} else {
			run(tx, c, r)
		}
	}
	return cmd
}

// changesOnlyGroups reports whether a write command leaves the entries of its stream alone.
func changesOnlyGroups(spec *command.Spec) bool { return spec.Group == "stream" && spec.ReadsFeeds }

// Reads reports whether a call works on the streams of feeds, which are in no database and no slot.
func (s *Set) Reads(spec *command.Spec, args [][]byte) bool {
	if s == nil || !changefeed.Mentioned(args) || !spec.ReadsFeeds {
		return false
	}
	refs, _ := spec.FindKeys(args)
	return len(refs) > 0 && !slices.ContainsFunc(refs, func(ref command.KeyRef) bool { return s.withStream(args[ref.Pos]) == nil })
}

// read runs a reader command, some argument of which looks like the name of a feed's stream.
func (s *Set) read(tx *engine.Tx, c *command.Call, run engine.Executor, r command.Reply) {
	refs, _ := c.Spec.FindKeys(c.Args) // The executor rejects malformed arguments.
	if !s.Reads(c.Spec, c.Args) {
		if text := s.checkOrdinary(tx, c, refs); text != "" {
			r.Error(text)
		} else {
			run(tx, c, r)
		}
		return
	}
	for _, ref := range refs {
		if !s.mayRead(tx, c, s.withStream(c.Args[ref.Pos]), 0, r) {
			return
		}
		if text := s.reading(tx, c, ref.Pos, len(refs)).checkPosition(c.Spec.Name); text != "" {
			r.Error(text)
			return
		}
	}
	if c.Spec.Parent != nil && c.Spec.Parent.Name == "xgroup" {
		s.changeGroup(tx, c, s.claiming(c, run), r)
		return
	}
	tx.InFeeds(func() {
		if c.Spec.Name == "xreadgroup" {
			for _, ref := range refs {
				s.rewindIfOrdered(s.reading(tx, c, ref.Pos, len(refs)))
			}
		}
		run(tx, c, r)
	})
}

// checkOrdinary returns an error if a call that is not on feeds alone names one, or what it takes for one. A consumer
// must not wait in silence at a cluster that lacks its feed.
func (s *Set) checkOrdinary(tx *engine.Tx, c *command.Call, refs []command.KeyRef) string {
	for _, ref := range refs {
		key := c.Args[ref.Pos]
		if c.Spec.Group == "stream" && changefeed.IsStreamName(key) && s.withStream(key) == nil && !exists(tx, key) {
			return s.errNoStream(string(key))
		}
	}
	if slices.ContainsFunc(refs, func(ref command.KeyRef) bool { return s.withStream(c.Args[ref.Pos]) != nil }) {
		return "ERR one command cannot name both feeds and ordinary keys"
	}
	return ""
}

// exists reports whether the selected database has a key. It has no side effects.
func exists(tx *engine.Tx, key []byte) bool {
	it := tx.Keyspace.Get(tx.HashOf(key), key)
	return it != nil && !it.Expired(tx.Now)
}

func errNoFeed(name string) string {
	return changefeed.CodeNoFeed + " there is no feed " + unicode15.Quote([]byte(name), nameBytesMax)
}

func (s *Set) errNoStream(key string) string {
	name, _, _ := changefeed.ParseStreamName(key)
	if s.named(name) == nil {
		return errNoFeed(name)
	}
	return fmt.Sprintf("%s feed %s has no stream of that name here; FEED INFO lists the stream of each shard",
		changefeed.CodeNoFeed, name)
}

// misuse returns an error if a command other than a reader's names the stream of a feed. A key of that name, which a
// restore or an import may have brought, stays within reach.
func (s *Set) misuse(tx *engine.Tx, c *command.Call) string {
	if !changefeed.Mentioned(c.Args) || tx.Imports || c.Spec.ReadsFeeds || c.Spec.RunsScript() {
		return ""
	}
	refs, _ := c.Spec.FindKeys(c.Args)
	for _, ref := range refs {
		if f := s.withStreamAnywhere(tx.State, c.Args[ref.Pos]); f != nil && !exists(tx, c.Args[ref.Pos]) {
			return fmt.Sprintf("ERR '%s' does not work on the stream of feed %s, which can only be read", c.Spec.Name, f.Name)
		}
	}
	return ""
}

// withStreamAnywhere returns the feed whose stream in any shard has a name, or nil. Commands that are no readers
// arrive at the shard that owns the name's slot.
func (s *Set) withStreamAnywhere(state *engine.State, key []byte) *feed {
	name, _, ok := changefeed.ParseStreamName(string(key))
	if f := s.named(name); ok && f != nil && slices.Contains(s.streamNames(state, f), string(key)) {
		return f
	}
	return s.withStream(key)
}

func (s *Set) reading(tx *engine.Tx, c *command.Call, at, count int) reading {
	f := s.withStream(c.Args[at])
	return reading{f, tx, s.stream(f), c.Args, at, count}
}

// checkPosition returns an error if a command would pass over records that the feed no longer has.
func (r reading) checkPosition(name string) string {
	switch name {
	case "xread":
		return r.checkRead()
	case "xrange":
		return r.checkRange(r.args[2])
	case "xrevrange":
		return r.checkRange(r.args[3])
	case "xreadgroup":
		return r.checkGroupRead()
	case "xclaim", "xautoclaim":
		return r.checkClaim()
	case "xgroup|create":
		return r.checkCreate()
	case "xgroup|setid":
		return r.checkSetID()
	}
	return ""
}

// isLost reports whether an ID is from the part of an earlier era that did not survive.
func (f *feed) isLost(id stream.ID) bool {
	survived := func(last stream.ID) bool { return eraOf(last) == eraOf(id) && id.Compare(last) <= 0 }
	return eraOf(id) != f.Era && !slices.ContainsFunc(f.Ended, survived)
}

// errGap ends with the first ID that is kept, or with the one that the next record will follow.
func (r reading) errGap(what string) string {
	first := r.stream.Last
	if r.stream.Size() > 0 {
		first = r.stream.First()
	}
	if first.Compare(r.WholeAfter) < 0 {
		first = r.WholeAfter
	}
	return fmt.Sprintf("%s feed %s %s; it now starts at %s", changefeed.CodeGap, r.Name, what, first)
}

func (r reading) checkRead() string { return r.checkAfter(r.args[r.at+r.count]) }

// checkRange checks the lower end of a range.
func (r reading) checkRange(arg []byte) string {
	if after, exclusive := bytes.CutPrefix(arg, []byte("(")); exclusive {
		return r.checkAfter(after)
	}
	if id, ok := stream.ParseID(arg, 0); ok && id == r.Horizon && r.stream.Added > int64(r.stream.Size()) {
		return r.errGap("has dropped " + id.String())
	}
	return r.checkKept(arg) // A range of time may well be in the future.
}

// checkClaim keeps a claim from discarding the pending entries whose records are gone.
func (r reading) checkClaim() string { return r.checkGroup(r.args[2]) }

func (r reading) checkGroup(name []byte) string {
	switch g := r.stream.Group(name); {
	case g == nil:
	case r.hasGap(g):
		return r.errGap("has lost records of group " + unicode15.Quote(name, 64) + ", which needs XGROUP SETID")
	case r.isAhead(g.LastDelivered):
		return r.errAhead(g.LastDelivered)
	}
	return ""
}

func (r reading) checkCreate() string {
	switch {
	case r.stream.Group(r.args[3]) != nil:
		return "" // Clients expect the executor's BUSYGROUP.
	case r.stream.Groups.Len() >= groupsMax:
		return fmt.Sprintf("ERR a feed has up to %d groups", groupsMax)
	}
	return r.checkSetID()
}

func (r reading) checkSetID() string { return r.checkAfter(r.args[4]) }

// changeGroup runs a subcommand of XGROUP. Positioning a group ends its gap.
func (s *Set) changeGroup(tx *engine.Tx, c *command.Call, run engine.Executor, r command.Reply) {
	f, name := s.withStream(c.Args[2]), c.Args[3]
	positions := c.Spec.Name == "xgroup|create" || c.Spec.Name == "xgroup|setid"
	if positions && meansOldest(c.Args[4]) {
		c = startingAt(c, f.Horizon)
	}
	// The executor may change the group in place.
	var delivered stream.ID
	hadGap := false
	if g := s.stream(f).Group(name); g != nil {
		delivered = g.LastDelivered
		hadGap = f.hasGap(g)
	}
	outcome := errorWatcher{Reply: r}
	tx.InFeeds(func() {
		run(tx, c, &outcome)
		if !positions || outcome.failed {
			return
		}
		// Pending records from before a hole would bring back values whose later changes the group never gets.
		skips := s.stream(f).Group(name).LastDelivered.Compare(delivered) > 0
		if tx.HasLevel(release.LevelFeedPositions) && (hadGap || skips) {
			s.forgetPending(tx, f, name, stream.Max)
		} else {
			s.forgetPending(tx, f, name, f.Horizon)
		}
	})
}

// forgetPending removes the pending entries of a group up to an ID.
func (s *Set) forgetPending(tx *engine.Tx, f *feed, name []byte, last stream.ID) {
	st := engine.Writable(tx, s.stream(f), store.NewStream)
	g := st.WritableGroup(st.Group(name))
	var lost []stream.ID
	for p := range g.Pending(stream.ID{}) {
		if p.ID.Compare(last) > 0 {
			break
		}
		lost = append(lost, p.ID)
	}
	for _, id := range lost {
		g.Remove(id)
	}
	tx.StoreUnwatched(s.item(f), st)
}

// errorWatcher notices whether an executor fails.
type errorWatcher struct {
	command.Reply
	failed bool
}

func (w *errorWatcher) Error(text string) {
	w.failed = true
	w.Reply.Error(text)
}
