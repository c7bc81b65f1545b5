package allshards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// Changes of indexes and feeds have one order, which is that of the log of one shard, the First. Its leader carries
// out one change at a time:
//
//  1. It asks every shard whether it has a leader and whether the change is allowed and fits there.
//  2. It applies the command to its own shard, which decides the reply.
//  3. It tells each other shard to follow. That one reads the First's definitions, and makes its own equal for the
//     index, the alias or the feed that the command names.
//
// A shard copies the result and does not repeat the command, so it does not matter if step 3 is late, repeated, or was
// skipped for an earlier change, as when a leader fails. Each change of an index, even one that the First refuses as
// done already, thus leaves all shards with the same definition.
//
// A new shard copies all definitions once its inviter's log has it (Adopt). Either that copy has a change, or the
// inviter names the new shard in its answer to step 2 or 3, and that is then told to follow as well.

// Call is a change of an index or a feed for the leader of a shard.
type Call struct {
	DB int `json:"db,omitempty"`
	// Args are as for the log. Without them nothing is changed, and Check may hold those whose permissions are checked.
	Args  [][]byte `json:"args"`
	Check [][]byte `json:"check,omitempty"`
	// Follow, if not empty, is the shard that has applied the change.
	Follow string `json:"follow,omitempty"`
}

// Shards reaches the leaders, and this node's own shard. Its methods may be called concurrently.
type Shards interface {
	// RoutingTable may return nil.
	RoutingTable() *slots.RoutingTable
	// Order has a leader call Definer.Order. Change has it check or apply a call, or pass that to Definer.Follow.
	// After an error they may have had an effect.
	Order(ctx context.Context, shard string, c Call) (Answer, error)
	Change(ctx context.Context, shard string, c Call) (Answer, error)
	// Catalog is a linearizable read.
	Catalog(ctx context.Context, shard string) (Catalog, error)
	// Apply proposes one call, or several as a transaction, on this node. It returns the last error reply.
	Apply(db int, calls ...[][]byte) (refusal string, err error)
}

// First returns the shard that orders the changes. That is the oldest, so adding one does not change it. Once that has
// been removed, it is the first that has slots, since only a shard that has all definitions can get some.
func First(table *slots.RoutingTable) string {
	i := slices.IndexFunc(table.Shards, func(s *slots.ShardInfo) bool { return s.Shard == table.Cluster })
	if i < 0 {
		i = slices.IndexFunc(table.Shards, func(s *slots.ShardInfo) bool { return !s.Owned.Empty() })
	}
	if i < 0 {
		return table.Self
	}
	return table.Shards[i].Shard
}

// Definer is a node's part in the changes of indexes and feeds. Any goroutine may use it.
type Definer struct {
	shards Shards
	// turn has an element while this node carries out a change for all shards.
	turn chan struct{}
	// following has one from reading the First's definitions until they are applied, so that older ones never replace
	// newer ones.
	following chan struct{}
}

// NewDefiner returns the Definer of a node.
func NewDefiner(s Shards) *Definer {
	return &Definer{shards: s, turn: make(chan struct{}, 1), following: make(chan struct{}, 1)}
}

// Submit carries out a client's change on all shards.
func (d *Definer) Submit(ctx context.Context, c Call) (refusal string) {
	_, refusal = d.SubmitAndCount(ctx, c)
	return refusal
}

// SubmitAndCount also returns Answer.Count. If an answer was lost, that leaves out what the first attempt has done.
func (d *Definer) SubmitAndCount(ctx context.Context, c Call) (count int64, refusal string) {
	var a Answer
	first, unknown := "", false
	err := retry(ctx, func() (err error) {
		table := d.shards.RoutingTable()
		if table == nil {
			return errNoTable
		}
		first = First(table)
		a, err = d.shards.Change(ctx, first, Call{}) // This tells a lost answer from a missing leader.
		if err != nil {
			return fmt.Errorf("shard %.8s: %w", first, err)
		}
		a, err = d.shards.Order(ctx, first, c)
		unknown = unknown || err != nil
		if err == nil && string(a.Refusal) == notFirst {
			return errors.New("the shards do not agree yet on which of them orders the changes")
		}
		return err
	})
	switch text := string(a.Refusal); {
	case err != nil && unknown:
		return 0, halfway(first, err.Error())
	case err != nil:
		return 0, unchanged(err)
	case !unknown || text == "":
		if a.Position.Index != 0 {
			callnotes.FromContext(ctx).Logged(a.Position)
		}
		return a.Count, text
	case isDone(c, a):
		return 0, ""
	default:
		return 0, halfway(first, text)
	}
}

// notFirst is the refusal of a node whose routing table names another First. No client gets it.
const notFirst = "TRYAGAIN another shard orders the changes of indexes"

// turnWaitMax is how long a change waits for earlier ones.
const turnWaitMax = 30 * time.Second

// Order carries out a change on the leader of the First.
func (d *Definer) Order(ctx context.Context, c Call) Answer {
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
		return refusing(unchanged(ctx.Err()))
	case <-time.After(turnWaitMax):
		return refusing(unchanged(errors.New("earlier changes of indexes or feeds are still running")))
	}
	table := d.shards.RoutingTable()
	if table == nil || First(table) != table.Self {
		return refusing(notFirst)
	}
	return d.carryOut(ctx, table, c)
}

// carryOut takes the three steps.
func (d *Definer) carryOut(ctx context.Context, table *slots.RoutingTable, c Call) Answer {
	shards := []string{table.Self}
	learn := func(more ...string) {
		for _, shard := range more {
			if !slices.Contains(shards, shard) {
				shards = append(shards, shard)
			}
		}
	}
	for _, info := range table.Shards {
		learn(info.Shard)
	}
	for i := 0; i < len(shards); i++ {
		a, _, err := d.change(ctx, shards[i], Call{DB: c.DB, Check: c.Args})
		if err != nil {
			return refusing(unchanged(fmt.Errorf("shard %.8s: %w", shards[i], err)))
		}
		if len(a.Refusal) > 0 {
			return a
		}
		learn(a.Peers...)
	}
	changed, refusal, count := false, "", int64(0)
	var first callnotes.Position
	for i := 0; i < len(shards); i++ {
		a, unknown, err := d.change(ctx, shards[i], c)
		text := string(a.Refusal)
		switch done := a.Unchanged || isDone(c, a); {
		case err != nil:
			return refusing(halfway(shards[i], err.Error()))
		case done && !unknown:
			refusal = cmp.Or(refusal, text)
		case done || text == "":
			changed, count = true, max(count, a.Count)
			if first.Index == 0 {
				first = a.Position
				first.Shard = shards[i]
			}
		case changed || unknown:
			return refusing(halfway(shards[i], text))
		default:
			return a
		}
		learn(a.Peers...)
		c.Follow = table.Self
	}
	if changed {
		return Answer{Count: count, Position: first}
	}
	return refusing(refusal)
}

// change repeats a call until it is answered. unknown says that an earlier attempt may have had an effect.
func (d *Definer) change(ctx context.Context, shard string, c Call) (a Answer, unknown bool, err error) {
	err = retry(ctx, func() (err error) {
		a, err = d.shards.Change(ctx, shard, c)
		unknown = unknown || err != nil
		return err
	})
	return a, unknown, err
}

// isDone reports whether an answer is what a change gets when it is repeated.
func isDone(c Call, a Answer) bool {
	_, args, _ := acl.CutUser(c.Args)
	if isFeed(args) {
		return changefeed.ChangeIsDone(string(args[1]), string(a.Refusal))
	}
	return command.IndexChangeIsDone(args[0], string(a.Refusal)) && !a.Differs
}

func refusing(text string) Answer { return Answer{Refusal: []byte(text)} }

func unchanged(why error) string { return "TRYAGAIN nothing was changed: " + why.Error() }

func halfway(shard, why string) string {
	return fmt.Sprintf("UNKNOWN only some shards may have the change; repeat the command: shard %.8s: %s", shard, why)
}
