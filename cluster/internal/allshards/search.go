package allshards

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/caller"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

// Query is a search for the leader of a shard.
type Query struct {
	Args [][]byte `json:"args"`
	// Restricted and Readable are those of caller.Caller. The patterns are bytes, because they need not be UTF-8.
	Restricted bool     `json:"restricted,omitempty"`
	Readable   [][]byte `json:"readable,omitempty"`
	// ID is random, and names the search in a Notice.
	ID uint64 `json:"id,omitempty"`
}

// Notice tells a shard what has become of the client of a search.
type Notice struct {
	ID       uint64          `json:"id"`
	Presence caller.Presence `json:"presence"`
}

// Searchers reaches the leaders. Its methods may be called concurrently.
type Searchers interface {
	// RoutingTable may return nil.
	RoutingTable() *slots.RoutingTable
	// Search is a linearizable read, which the leader passes to Running.Run.
	Search(ctx context.Context, shard string, q Query) (Answer, error)
	// Notify has the leader call Running.Notice, if it can.
	Notify(ctx context.Context, shard string, n Notice)
}

var (
	errMoving   = errors.New("slots are between two shards")
	errChanging = errors.New("the shards define the index differently")
)

// changePatience is how long a search waits for a change of its index to reach all shards.
const changePatience = time.Second

// Search asks all shards that own slots, for the caller.Caller of ctx. Each says which slots it has searched, and the
// answers count only if they have every slot exactly once. So every key is considered once, at the shard that owned it
// at that moment. Each shard checks the caller's permissions before it looks at any key.
func Search(ctx context.Context, s Searchers, args [][]byte) (shares []command.SearchShare, refusal string) {
	who, began := caller.FromContext(ctx), time.Now()
	q := Query{Args: args, Restricted: who.Restricted}
	for _, pattern := range who.Readable {
		q.Readable = append(q.Readable, []byte(pattern))
	}
	err := retry(ctx, func() (err error) {
		q.ID = rand.Uint64()
		shares, refusal, err = searchOnce(ctx, s, q)
		differs := func(s command.SearchShare) bool { return s.Definition != shares[0].Definition && s.Definition != 0 }
		if len(shares) > 0 && shares[0].Definition != 0 && slices.ContainsFunc(shares, differs) &&
			time.Since(began) < changePatience {
			return errChanging // Later the merge reports it.
		}
		return err
	})
	if err != nil {
		return nil, "TRYAGAIN the search could not cover all shards: " + err.Error()
	}
	return shares, refusal
}

func searchOnce(ctx context.Context, s Searchers, q Query) (shares []command.SearchShare, refusal string, _ error) {
	table := s.RoutingTable()
	if table == nil {
		return nil, "", errNoTable
	}
	answers, errs := make([]Answer, len(table.Shards)), make([]error, len(table.Shards))
	var asked []string
	var wg sync.WaitGroup
	for i, info := range table.Shards {
		if mayOwn(table, info) {
			asked = append(asked, info.Shard)
			wg.Go(func() { answers[i], errs[i] = s.Search(ctx, info.Shard, q) })
		}
	}
	stop := watch(ctx, s, asked, q.ID)
	wg.Wait()
	stop()
	for _, a := range answers {
		if bytes.HasPrefix(a.Refusal, []byte("NOPERM")) { // Nothing else may be told to this client.
			return nil, string(a.Refusal), nil
		}
	}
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

// The client of a search is looked at this often. Once it is no longer present, the shards are told so at every
// noticePeriod, because a notice may be lost, or arrive before its search.
const (
	watchPeriod  = 50 * time.Millisecond
	noticePeriod = 500 * time.Millisecond
)

// watch tells the shards what becomes of the client, until stop is called. A quick search costs it only a timer.
func watch(ctx context.Context, s Searchers, shards []string, id uint64) (stop func()) {
	notify := func(p caller.Presence) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), noticePeriod)
		defer cancel()
		var wg sync.WaitGroup
		for _, shard := range shards {
			wg.Go(func() { s.Notify(ctx, shard, Notice{id, p}) })
		}
		wg.Wait()
	}
	watching, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	timer := time.AfterFunc(watchPeriod, func() {
		defer close(done)
		for period := time.Duration(0); tick.Sleep(watching, period); {
			period = watchPeriod
			if p := caller.FromContext(ctx).Presence(ctx); p != caller.Present {
				notify(p)
				period = noticePeriod
			}
		}
	})
	return func() {
		cancel()
		if !timer.Stop() {
			<-done
		}
		if ctx.Err() != nil { // The calls were abandoned, and the shards are still at work.
			notify(caller.Gone)
		}
	}
}

// Running holds the searches that this node runs for others. The zero Running is ready, for any goroutine.
type Running struct {
	byID sync.Map // from a Notice.ID to an *atomic.Uint32 with a caller.Presence
}

// Run calls search with a context that has the caller.Caller of a query.
func (r *Running) Run(ctx context.Context, q Query, search func(context.Context)) {
	presence := new(atomic.Uint32)
	if q.ID != 0 { // Older builds send none.
		r.byID.Store(q.ID, presence)
		defer r.byID.CompareAndDelete(q.ID, presence)
	}
	who := caller.Caller{
		Restricted: q.Restricted,
		Probe:      func() caller.Presence { return caller.Presence(presence.Load()) },
	}
	for _, pattern := range q.Readable {
		who.Readable = append(who.Readable, string(pattern))
	}
	search(caller.NewContext(ctx, who))
}

// Notice takes note of what has become of the client of a search, if that is running.
func (r *Running) Notice(n Notice) {
	if presence, running := r.byID.Load(n.ID); running {
		presence.(*atomic.Uint32).Store(uint32(min(n.Presence, caller.Gone)))
	}
}
