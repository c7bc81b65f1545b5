package sets

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var setRandomCommands = []engine.Command{
	group.Write("spop key [count]@3.2.0", -2, "1.0.0", command.Fast, command.Access|command.Delete, spop,
		"Removes random members of a set and returns them.", "O(N) for N members that are returned", engine.TipsVaries...).
		WithNoOp(cmdutil.NoOpWithoutSource).
		WithPropagation(engine.AlreadyPropagated),
	group.Read("srandmember key [count]@2.6.0", -2, "1.0.0", 0, command.Access, srandmember,
		"Returns random members of a set.", "O(N) for N members that are returned", engine.TipsVaries...).
		WithCost(cmdutil.RandomCost),
}

func spop(tx *engine.Tx, c *command.Call, r command.Reply) {
	switch len(c.Args) {
	case 2:
		popOne(tx, c, r)
	case 3:
		popRandom(tx, c, r)
	default:
		r.Error(command.ErrSyntax)
	}
}

func popOne(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, s, ok := engine.Find[*store.Set](tx, c.Args[1], r)
	if !ok {
		return
	}
	if s == nil {
		r.Null()
		return
	}
	s = engine.Writable(tx, s, store.NewSet)
	member := s.At(tx.RandN(s.Size()))
	s.Remove(member)
	tx.Patch(c.Args[1]).Member(member)
	propagatePopped(tx, c, s.Size() == 0, member)
	tx.StoreAfterRemove(c.Args[1], it, s, command.EventSet, "spop")
	r.BulkString(member)
}

// propagatePopped sends the members that SPOP chose as SREM, because a replica would choose others.
func propagatePopped(tx *engine.Tx, c *command.Call, emptied bool, members ...string) {
	switch e := &tx.State.Propagation; {
	case e.Listen == nil:
	case emptied:
		e.PropagateWords(tx.DB, "DEL", string(c.Args[1]))
	default:
		e.PropagateWords(tx.DB, append([]string{"SREM", string(c.Args[1])}, members...)...)
	}
}

func popRandom(tx *engine.Tx, c *command.Call, r command.Reply) {
	count, ok := cmdutil.CountArg(c.Args[2], 0, cmdutil.ErrNegativeCount, r)
	if !ok {
		return
	}
	it, s, ok := engine.Find[*store.Set](tx, c.Args[1], r)
	if !ok {
		return
	}
	if s == nil || count == 0 {
		r.Set(0)
		return
	}
	members := make([]string, 0, min(count, int64(s.Size())))
	at := forDraws(s, count)
	engine.RandomElements(tx, count, s.Size(), func(int) {}, func(rank int) { members = append(members, at(rank)) })
	propagatePopped(tx, c, len(members) == s.Size(), members...)
	if len(members) == s.Size() {
		tx.StoreAfterRemove(c.Args[1], it, store.NewSet(tx.State.Gen), command.EventSet, "spop")
	} else {
		s = engine.Writable(tx, s, store.NewSet)
		p := tx.Patch(c.Args[1])
		for _, m := range members {
			p.Member(m)
			s.Remove(m)
		}
		tx.StoreAfterRemove(c.Args[1], it, s, command.EventSet, "spop")
	}
	replyMembers(members, r)
}

func srandmember(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args) > 3 {
		r.Error(command.ErrSyntax)
		return
	}
	if len(c.Args) == 2 {
		if s, ok := engine.FindOr[*store.Set](tx, c.Args[1], r, r.Null); ok {
			r.BulkString(s.At(tx.RandN(s.Size())))
		}
		return
	}
	count, _, ok := engine.ParseRandomCount(c, "", r)
	if !ok {
		return
	}
	s, ok := engine.FindOr[*store.Set](tx, c.Args[1], r, func() { r.Array(0) })
	if !ok || !tx.AffordRandom(s, count) {
		return
	}
	at := forDraws(s, count)
	if engine.RepeatsFit(tx, count, s.Size(), func(rank int) int { return len(at(rank)) }, r) {
		engine.RandomElements(tx, count, s.Size(), r.Array, func(rank int) { r.BulkString(at(rank)) })
	}
}

// forDraws returns a function like s.At that is cheap enough for a count of random members.
func forDraws(s *store.Set, count int64) func(rank int) string {
	if !s.Hashed {
		return s.At
	}
	at := s.Members.ForDraws(count)
	return func(rank int) string {
		member, _ := at(rank)
		return member
	}
}
