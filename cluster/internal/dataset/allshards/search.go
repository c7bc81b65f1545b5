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
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Query is a read for the leader of a shard: a search, or one of time series by their labels.
type Query struct {
	Args [][]byte `json:"args"`
	// DB, Restricted and Readable are those of caller.Caller. The patterns are bytes, because they need not be UTF-8.
	DB         int      `json:"db,omitempty"`
	Restricted bool     `json:"restricted,omitempty"`
	Readable   [][]byte `json:"readable,omitempty"`
	// ID is random, and names the search in a Notice.
	ID uint64 `json:"id,omitempty"`
	// Format and Wanted are those of caller.Caller.
	Format int    `json:"format,omitempty"`
	Wanted []byte `json:"wanted,omitempty"`
	// PieceAt, if not nil, asks for no search, but for the data from this offset that the leader has kept under ID.
	PieceAt *int `json:"piece_at,omitempty"`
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
	// Incoming bounds the large shares that this node is reading or merging.
	Incoming() *Room
}

var (
	errMoving   = errors.New("slots are between two shards")
	errChanging = errors.New("the shards define the index differently")
	errFormats  = errors.New("the shards run different builds")
)

// changePatience is how long a search waits for a change of its index to reach all shards.
const changePatience = time.Second

// Search asks all shards that own slots, for the caller.Caller of ctx. Each says which slots it has searched, and the
// answers count only if they have every slot exactly once. So every key is considered once, at the shard that owned it
// at that moment. Each shard checks the caller's permissions before it looks at any key. The caller should end ctx
// when it is done with the shares, which frees the Room of large ones.
func Search(ctx context.Context, s Searchers, args [][]byte) (shares []command.SearchShare, refusal string) {
	who, began := caller.FromContext(ctx), time.Now()
	q := Query{Args: args, DB: who.DB, Restricted: who.Restricted, Format: who.Format, Wanted: who.Wanted}
	for _, pattern := range who.Readable {
		q.Readable = append(q.Readable, []byte(pattern))
	}
	err := retry(ctx, func() (err error) {
		q.ID = rand.Uint64()
		shares, refusal, err = searchOnce(ctx, s, q)
		if errors.Is(err, errFormats) { // During an upgrade, all must speak the format that the older ones know.
			q.ID, q.Format = rand.Uint64(), 0
			shares, refusal, err = searchOnce(ctx, s, q)
		}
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

// shardAnswer is what has come of asking one shard.
type shardAnswer struct {
	shard string
	Answer
	err error
}

func searchOnce(ctx context.Context, s Searchers, q Query) (shares []command.SearchShare, refusal string, err error) {
	table := s.RoutingTable()
	if table == nil {
		return nil, "", errNoTable
	}
	answers := askOwners(ctx, s, table, q)
	refusal, err = check(answers)
	if refusal == "" && err == nil {
		refusal, err = fetchKept(ctx, s, q.ID, answers)
	}
	for _, a := range answers {
		if a.KeptBytes > 0 { // Nobody will read it.
			notify(ctx, s, []string{a.shard}, Notice{q.ID, caller.Gone})
		}
		if refusal == "" && err == nil && !a.Share.Slots.Empty() {
			shares = append(shares, a.Share)
		}
	}
	return shares, refusal, err
}

func askOwners(ctx context.Context, s Searchers, table *slots.RoutingTable, q Query) []shardAnswer {
	var asked []string
	for _, info := range table.Shards {
		if mayOwn(table, info) {
			asked = append(asked, info.Shard)
		}
	}
	answers := make([]shardAnswer, len(asked))
	var wg sync.WaitGroup
	for i, shard := range asked {
		wg.Go(func() {
			a, err := s.Search(ctx, shard, q)
			answers[i] = shardAnswer{shard, a, err}
		})
	}
	stop := watch(ctx, s, asked, q.ID)
	wg.Wait()
	stop()
	return answers
}

// check returns neither a refusal nor an error if the answers can be merged.
func check(answers []shardAnswer) (refusal string, _ error) {
	for _, a := range answers {
		if bytes.HasPrefix(a.Refusal, []byte("NOPERM")) { // Nothing else may be told to this client.
			return string(a.Refusal), nil
		}
	}
	var covered slots.Set
	for _, a := range answers {
		switch {
		case a.err != nil:
			return "", fmt.Errorf("shard %.8s: %w", a.shard, a.err)
		case len(a.Refusal) > 0:
			return string(a.Refusal), nil
		case covered.Overlaps(a.Share.Slots):
			return "", errMoving
		case a.Share.Format != answers[0].Share.Format:
			return "", errFormats
		}
		covered = covered.Union(a.Share.Slots)
	}
	if covered != slots.All() {
		return "", errMoving
	}
	return "", nil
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

func notify(ctx context.Context, s Searchers, shards []string, n Notice) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), noticePeriod)
	defer cancel()
	var wg sync.WaitGroup
	for _, shard := range shards {
		wg.Go(func() { s.Notify(ctx, shard, n) })
	}
	wg.Wait()
}

// watch tells the shards what becomes of the client, until stop is called. A quick search costs it only a timer.
func watch(ctx context.Context, s Searchers, shards []string, id uint64) (stop func()) {
	watching, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	timer := time.AfterFunc(watchPeriod, func() {
		defer close(done)
		for period := time.Duration(0); tick.Sleep(watching, period); {
			period = watchPeriod
			if p := caller.FromContext(ctx).Presence(ctx); p != caller.Present {
				notify(ctx, s, shards, Notice{id, p})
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
			notify(ctx, s, shards, Notice{id, caller.Gone})
		}
	}
}

// Running holds the searches that this node runs for others. It is safe for concurrent use.
type Running struct {
	// Outgoing bounds the large shares that wait to be read.
	Outgoing Room

	byID sync.Map // from a Notice.ID to an *atomic.Uint32 with a caller.Presence
	kept sync.Map // from a Query.ID to a *kept
}

// SearchFunc makes a share, for the caller.Caller of its context.
type SearchFunc func(ctx context.Context, args [][]byte) (share command.SearchShare, refusal string, err error)

// Run answers a query. After an error the search may be repeated.
func (r *Running) Run(ctx context.Context, q Query, search SearchFunc) (Answer, error) {
	if q.PieceAt != nil {
		return r.piece(q.ID, *q.PieceAt)
	}
	presence := new(atomic.Uint32)
	r.byID.Store(q.ID, presence)
	defer r.byID.CompareAndDelete(q.ID, presence)
	who := caller.Caller{
		DB: q.DB, Restricted: q.Restricted, Format: q.Format, Wanted: q.Wanted,
		Probe: func() caller.Presence { return caller.Presence(presence.Load()) },
	}
	for _, pattern := range q.Readable {
		who.Readable = append(who.Readable, string(pattern))
	}
	share, refusal, err := search(caller.NewContext(ctx, who), q.Args)
	if err != nil {
		return Answer{}, err
	}
	a := Answer{Share: share, Refusal: []byte(refusal)}
	if err := r.keep(q.ID, &a); err != nil {
		return Answer{}, err
	}
	return a, nil
}

// Notice takes note of what has become of the client of a search, if that is running or its share is kept.
func (r *Running) Notice(n Notice) {
	if n.Presence >= caller.Gone {
		r.forget(n.ID)
	}
	if presence, running := r.byID.Load(n.ID); running {
		presence.(*atomic.Uint32).Store(uint32(min(n.Presence, caller.Gone)))
	}
}
