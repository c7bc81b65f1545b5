package feed

import (
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A group belongs to the stream of one shard. If slots went to a shard without it, REFUSE would not hold there, and
// nothing would remember that the group has missed records. So the target of a move inherits the groups of its source,
// in the entry that gives it the slots. The tools create them earlier, with FEED _INHERIT.
//
// Consumers may create their group on a new stream themselves, and expect OK. An inherited group is therefore unclaimed
// until a client creates, positions or reads it. Creating an unclaimed group succeeds, and skips none of its records.

// groupNamesBytesMax limits the names of groups in a handover, which travels in the target's reports until the move is
// confirmed. Each name counts for groupNameOverhead more than its length.
const (
	groupNamesBytesMax = 64 << 10
	groupNameOverhead  = 8
)

// inheritance is what a feed knows of the groups of other shards.
type inheritance struct {
	// Inherited names the inherited groups that no client has created or positioned since.
	Inherited [][]byte `json:"inherited,omitempty"`
	// Unattended, unless it is zero, is the last ID before slots came to a stream without groups, from a source that did
	// not name its own. A group that is created at 0 starts there, and so gets a gap if records have been dropped since.
	Unattended stream.ID `json:"unattended,omitzero"`
}

// groupNames returns the names of a stream's groups and takes their size from room. The result is nil only if they do
// not fit.
func groupNames(st *store.Stream, room *int) [][]byte {
	names := [][]byte{}
	bytes := 0
	for g := range st.Groups.Scan {
		bytes += len(g.Name) + groupNameOverhead
		if bytes > *room {
			return nil
		}
		names = append(names, []byte(g.Name))
	}
	*room -= bytes
	return names
}

func hasName(names [][]byte, name string) bool {
	return slices.ContainsFunc(names, func(other []byte) bool { return string(other) == name })
}

func (in *inheritance) isUnclaimed(g *store.Group) bool {
	return g != nil && g.ConsumerCount() == 0 && hasName(in.Inherited, g.Name)
}

func (in *inheritance) forgetInherited(name string) {
	in.Inherited = slices.DeleteFunc(slices.Clone(in.Inherited), func(other []byte) bool { return string(other) == name })
}

// followGroups precedes the slots-in of a move. names is nil if the source has not said which groups it has.
func (w *writer) followGroups(names [][]byte) {
	if !w.tx.HasLevel(release.LevelFeedInheritance) {
		return
	}
	if names == nil {
		if w.stream.Groups.Len() == 0 && w.Unattended.IsZero() {
			w.Unattended = w.stream.Last
		}
		return
	}
	if w.tx.State.Slots.Owned.Empty() {
		w.dropOrphans(names)
	}
	w.inherit(names) // If there is no room for a group, its consumer gets an error when it creates it.
}

// dropOrphans removes the copies of groups that were destroyed while this shard waited for its first slots. Nobody
// would read them, and under REFUSE they would stop all writes.
func (w *writer) dropOrphans(names [][]byte) {
	for _, g := range w.stream.Groups.Items() {
		if w.isUnclaimed(g) && g.LastDelivered == w.stream.Last && !hasName(names, g.Name) {
			w.stream.RemoveGroup(g)
			w.forgetInherited(g.Name)
		}
	}
}

// inherit creates, at the end of the stream, those of some groups that it lacks. It reports whether all had room.
func (w *writer) inherit(names [][]byte) bool {
	for _, name := range names {
		if w.stream.Group(name) != nil {
			continue
		}
		if w.stream.Groups.Len() >= groupsMax {
			return false
		}
		w.stream.AddGroup(name, w.stream.Last, w.stream.Added)
		w.Inherited = append(slices.Clip(w.Inherited), append([]byte{}, name...))
	}
	return true
}

// feedInherit gives this shard a group that another one has. It may be repeated.
func feedInherit(tx *engine.Tx, c *command.Call, _ command.Reply) error {
	s, f, err := find(tx.State, c.Args[2])
	if err != nil {
		return err
	}
	w := s.open(tx, f)
	defer w.close()
	if !w.inherit(c.Args[3:]) {
		return fmt.Errorf("ERR a feed has up to %d groups", groupsMax)
	}
	return nil
}

// claiming returns the executor for a subcommand of XGROUP on a feed's stream, given the one for ordinary streams.
func (s *Set) claiming(asked *command.Call, run engine.Executor) engine.Executor {
	f, name := s.withStream(asked.Args[2]), asked.Args[3]
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		outcome := errorWatcher{Reply: r}
		g := s.stream(f).Group(name)
		switch creates := c.Spec.Name == "xgroup|create"; {
		case creates && f.isUnclaimed(g):
			s.claim(tx, asked, run, &outcome)
		case creates && meansOldest(asked.Args[4]) && !f.Unattended.IsZero():
			run(tx, startingAt(c, earlier(f.Unattended, f.Horizon)), &outcome)
		default:
			run(tx, c, &outcome)
		}
		if outcome.failed {
			return
		}
		switch c.Spec.Name {
		case "xgroup|create", "xgroup|setid":
			f.forgetInherited(string(name))
		case "xgroup|destroy":
			f.forgetInherited(string(name))
			if g != nil { // A consumer that starts over in this way must not get the same gap again.
				f.Unattended = stream.ID{}
			}
		}
	}
}

// claim runs XGROUP CREATE for an unclaimed group. At "$" the group stays where it is, because consumers send that at
// each start, and count on BUSYGROUP to keep their position.
func (s *Set) claim(tx *engine.Tx, c *command.Call, run engine.Executor, r *errorWatcher) {
	f, name := s.withStream(c.Args[2]), c.Args[3]
	g := s.stream(f).Group(name)
	delivered, read := g.LastDelivered, g.EntriesRead
	switch {
	case meansOldest(c.Args[4]):
		c = startingAt(c, earlier(delivered, f.Horizon))
	case string(c.Args[4]) == "$":
		c = startingAt(c, delivered)
	default:
		if text := s.reading(tx, c, 2, 1).checkSetID(); text != "" {
			r.Error(text)
			return
		}
	}
	s.editGroups(tx, f, func(st *store.Stream) { st.RemoveGroup(st.Group(name)) })
	run(tx, c, r)
	if r.failed {
		s.editGroups(tx, f, func(st *store.Stream) { st.AddGroup(name, delivered, read) })
	}
}

// editGroups must run in the keyspace of the feeds. Unlike a writer's change, this one is rolled back with a script.
func (s *Set) editGroups(tx *engine.Tx, f *feed, edit func(*store.Stream)) {
	st := engine.Writable(tx, s.stream(f), store.NewStream)
	edit(st)
	tx.StoreUnwatched(s.item(f), st)
}

// meansOldest reports whether the ID of an XGROUP CREATE or SETID asks for the oldest record.
func meansOldest(arg []byte) bool {
	id, ok := stream.ParseID(arg, 0)
	return (ok && id.IsZero()) || string(arg) == "-"
}

// startingAt returns a call of XGROUP CREATE or SETID with another ID.
func startingAt(c *command.Call, id stream.ID) *command.Call {
	call := *c
	call.Args = slices.Clone(c.Args)
	call.Args[4] = id.AppendTo(nil)
	return &call
}

func earlier(a, b stream.ID) stream.ID {
	if b.Compare(a) < 0 {
		return b
	}
	return a
}
