// Package allshards carries out the commands of search on every shard (docs/adr/0053). It keeps no state. A refusal is
// the text of an error reply.
package allshards

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

// Call is a command for the leader of a shard. It travels as JSON, like the answers.
type Call struct {
	DB   int      `json:"db,omitempty"`
	Args [][]byte `json:"args"`
}

// Answer is what a shard has made of a Call. Refusal is in bytes, because it may quote some that are not UTF-8.
type Answer struct {
	Share   command.SearchShare `json:"share,omitzero"`
	Refusal []byte              `json:"refusal,omitempty"`
	// Differs is set if FT.CREATE has met an index of that name with another definition.
	Differs bool `json:"differs,omitempty"`
}

// Shards reaches the leaders. Its methods may be called concurrently.
type Shards interface {
	// RoutingTable may return nil.
	RoutingTable() *slots.RoutingTable
	// Search is a linearizable read.
	Search(ctx context.Context, shard string, c Call) (Answer, error)
	// Change proposes a call. After an error it may have been applied, unless that is ErrNotApplied.
	Change(ctx context.Context, shard string, c Call) (Answer, error)
}

// ErrNotApplied matches the errors of a Change that has certainly had no effect.
var ErrNotApplied = errors.New("the change was not applied")

const (
	// patience is how long a command is repeated, which rides out an election or a hand-over of slots.
	patience = 5 * time.Second
	pauseMin = 2 * time.Millisecond
	pauseMax = 100 * time.Millisecond
)

// retry repeats try until it returns nil, or until the pauses add up to patience.
func retry(ctx context.Context, try func() error) error {
	began := time.Now()
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		if err := try(); err == nil || time.Since(began) > patience || !tick.Sleep(ctx, pause) {
			return err
		}
	}
}

var (
	errNoTable = errors.New("this node does not know the other shards yet")
	errMoving  = errors.New("slots are between two shards")
)

// Search asks all shards that own slots. Each says which slots it has searched, and the answers count only if they
// have every slot exactly once. So every key is considered once, at the shard that owned it at that moment.
func Search(ctx context.Context, s Shards, args [][]byte) (shares []command.SearchShare, refusal string) {
	err := retry(ctx, func() (err error) {
		shares, refusal, err = searchOnce(ctx, s, args)
		return err
	})
	if err != nil {
		return nil, "TRYAGAIN the search could not cover all shards: " + err.Error()
	}
	return shares, refusal
}

func searchOnce(ctx context.Context, s Shards, args [][]byte) (shares []command.SearchShare, refusal string, _ error) {
	table := s.RoutingTable()
	if table == nil {
		return nil, "", errNoTable
	}
	answers, errs := make([]Answer, len(table.Shards)), make([]error, len(table.Shards))
	var wg sync.WaitGroup
	for i, info := range table.Shards {
		if mayOwn(table, info) {
			wg.Go(func() { answers[i], errs[i] = s.Search(ctx, info.Shard, Call{Args: args}) })
		}
	}
	wg.Wait()
	var covered slots.Set
	for i, a := range answers {
		switch {
		case errs[i] != nil:
			return nil, "", fmt.Errorf("shard %.8s: %w", table.Shards[i].Shard, errs[i])
		case len(a.Refusal) > 0:
			return nil, string(a.Refusal), nil
		case covered.Overlaps(a.Share.Slots):
			return nil, "", errMoving
		case !a.Share.Slots.Empty():
			shares, covered = append(shares, a.Share), covered.Union(a.Share.Slots)
		}
	}
	if covered != slots.All() {
		return nil, "", errMoving
	}
	return shares, "", nil
}

// mayOwn reports whether a shard has slots as far as this node knows, or is about to get some.
func mayOwn(table *slots.RoutingTable, info *slots.ShardInfo) bool {
	for _, other := range table.Shards {
		for _, r := range other.Releases {
			if r.Target == info.Shard {
				return true
			}
		}
	}
	return !info.Owned.Empty()
}

// Change applies a change of an index on one shard after the other, always in the same order, so that the first shard
// decides between two clients that create the same index. A shard that has the change already is passed over. Repeating
// a command thus completes one that has failed halfway.
func Change(ctx context.Context, s Shards, c Call) (refusal string) {
	table := s.RoutingTable()
	if table == nil {
		return "TRYAGAIN " + errNoTable.Error()
	}
	_, args, _ := acl.CutUser(c.Args)
	changed := false
	for _, info := range table.Shards {
		var a Answer
		unknown := false
		err := retry(ctx, func() (err error) {
			a, err = s.Change(ctx, info.Shard, c)
			unknown = unknown || err != nil && !errors.Is(err, ErrNotApplied)
			return err
		})
		text := string(a.Refusal)
		switch done := command.IndexChangeIsDone(args[0], text) && !a.Differs; {
		case err == nil && (text == "" || done && unknown):
			changed = true
		case err == nil && done:
			refusal = text
		case err != nil && (changed || unknown):
			return halfway(info.Shard, err.Error())
		case err != nil:
			return fmt.Sprintf("TRYAGAIN nothing was changed: shard %.8s: %v", info.Shard, err)
		case changed:
			return halfway(info.Shard, text)
		default:
			return text
		}
	}
	if changed {
		return ""
	}
	return refusal
}

func halfway(shard, why string) string {
	return fmt.Sprintf("UNKNOWN only some shards may have the change; repeat the command: shard %.8s: %s", shard, why)
}
