// Package follow reads a change feed (docs/build/FEEDS.md) from all shards of a cluster, through failovers and moves.
//
// Run hands batches of records to one function, one batch at a time. A batch is from one shard, and never splits a
// command, transaction or script. It comes with the Position after it. A caller that stores the two together, and
// passes that Position to its next Run, gets each record once.
//
// Each shard has a goroutine that reads its stream. The streams are independent, except when slots move: the source
// writes slots-out, and then the target writes slots-in with that record's ID. The target's goroutine delivers what
// precedes slots-in, and waits until the source's has come that far. So the records of a key stay in order. Two shards
// that swap slots cannot wait for each other, since each waits only for a record that was written before its own.
//
// Whenever records are missing, or the Position is from another feed, Run ends with ErrGap.
package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
)

// Start is where a reader without a Position begins.
type Start string

// The places to begin.
const (
	Oldest Start = "oldest" // the oldest record that is kept
	End    Start = "end"    // the next record
	Scan   Start = "scan"   // the next record, after sending FEED SCAN
	Copy   Start = "copy"   // the next record, with the keys that exist from FEED READ
)

// Config says what Run reads.
type Config struct {
	// Addrs has client addresses of some nodes. The others are found through them.
	Addrs   []string
	Options clusterclient.Options
	Feed    string
	// Resume is the Position of an earlier Run. If it is the zero value, Start counts.
	Resume Position
	Start  Start
	// UntilCaughtUp ends Run once the records that exist at its start, and those of running scans, have been delivered.
	UntilCaughtUp bool
	// Deliver gets the records, and may keep its arguments. There are no records if only the position has changed.
	Deliver func([]Record, Position) error
	// Warn, if not nil, is told every few seconds while a shard is out of reach. It is not called during Deliver.
	Warn func(error)
}

// Position is how far a reader has come.
type Position struct {
	// After has the last delivered ID of each shard, and stays for those that are removed. A cluster that has never had
	// shards is the shard "".
	After map[string]ID `json:"after"`
	// Began is the newest ID at the first start. Shards that were removed before then are not missed.
	Began ID `json:"began"`
	// Identities has that of each shard's stream, once it is known.
	Identities map[string]string `json:"identities,omitempty"`
	// Cursors is empty unless the reader has started with a Copy. It has what follows the ID in each shard's position of
	// FEED READ.
	Cursors map[string]string `json:"cursors,omitempty"`
}

// clone returns a copy whose maps can be written.
func (p Position) clone() Position {
	c := Position{After: map[string]ID{}, Began: p.Began, Identities: map[string]string{}, Cursors: map[string]string{}}
	maps.Copy(c.After, p.After)
	maps.Copy(c.Identities, p.Identities)
	maps.Copy(c.Cursors, p.Cursors)
	return c
}

// ErrGap says that records were missed. The caller must forget its copy and its Position, and start with a Copy or a
// Scan.
var ErrGap = errors.New(changefeed.CodeGap)

var errCaughtUp = errors.New("caught up")

const (
	retryPause = 100 * time.Millisecond
	warnPeriod = 10 * time.Second
)

// Run delivers records until it fails or has caught up, or until ctx ends, whose cause it then returns. It fails if no
// node answers at first, but later waits for the cluster without a limit.
func Run(ctx context.Context, c Config) error {
	nodes := &nodes{feed: c.Feed, options: c.Options, given: c.Addrs}
	return run(ctx, c, func(shard string) stream { return &connection{nodes: nodes, shard: shard} })
}

// stream is the feed in one shard, or in any if the shard is "". It belongs to one goroutine. retry.MayPass tells
// which of its errors may pass.
type stream interface {
	info(ctx context.Context) (info, error)
	// read returns the whole units that follow an ID. It may wait a moment for them. A call of info must precede it.
	read(after ID, wait bool) ([]Record, error)
	// readCopy is read with FEED READ. It also returns the next position.
	readCopy(from bookmark) (next bookmark, _ []Record, _ error)
	scan(ctx context.Context) error
	close()
}

// info is what one shard says in FEED INFO.
type info struct {
	shard    string
	shards   []string
	epoch    string // changes when the shard gains slots
	identity string // empty before level 13
	// The records that are kept follow dropped, and end with last. If complete is set, none was ever dropped.
	dropped, last      ID
	complete, scanning bool
}

type follower struct {
	Config
	open    func(shard string) stream
	stop    context.CancelCauseFunc
	readers sync.WaitGroup

	mu       sync.Mutex // guards the fields below, and is held during Deliver and Warn
	position Position
	listed   []string           // the shards in the latest info of any shard
	running  map[string]*reader // by shard
	moved    chan struct{}      // closed and replaced when a reader has advanced
	warned   time.Time
}

func run(ctx context.Context, c Config, open func(string) stream) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	f := &follower{Config: c, open: open, stop: stop, running: map[string]*reader{}, moved: make(chan struct{})}
	f.position = c.Resume.clone()
	if err := f.begin(ctx); err != nil {
		stop(err)
	}
	<-ctx.Done()
	f.readers.Wait()
	if err := context.Cause(ctx); !errors.Is(err, errCaughtUp) {
		return err
	}
	return nil
}

// begin starts the first readers.
func (f *follower) begin(ctx context.Context) error {
	first, err := f.awaitInfo(ctx, "")
	if err == nil && len(f.position.After) == 0 {
		err = f.choosePosition(ctx, first.shards)
	}
	if err != nil {
		return err
	}
	if _, plain := f.position.After[""]; plain {
		first.shards = []string{""} // Its reader finds out whether there are shards by now.
	}
	if !slices.ContainsFunc(first.shards, func(shard string) bool { _, known := f.position.After[shard]; return known }) {
		return fmt.Errorf("%w the position is from shards that this cluster does not have", ErrGap)
	}
	if err := f.deliver(ctx, nil, nil); err != nil {
		return err
	}
	f.startReaders(ctx, first.shards)
	return nil
}

// choosePosition carries out Start.
func (f *follower) choosePosition(ctx context.Context, shards []string) error {
	infos, err := f.awaitCut(ctx, shards)
	if err != nil {
		return err
	}
	for shard, in := range infos {
		f.position.After[shard] = in.last
		f.position.Identities[shard] = in.identity
		if f.Start == Copy {
			f.position.Cursors[shard] = firstCursor
		}
		if f.Start == Oldest {
			f.position.After[shard] = ID{}
		}
		if f.position.Began.Before(in.last) {
			f.position.Began = in.last
		}
	}
	if f.Start != Scan {
		return nil
	}
	return f.retry(ctx, "", func(s stream) error { return s.scan(ctx) })
}

// awaitCut returns infos whose last IDs have no move between them. A position after a slots-in but before its slots-out
// would let the source's old records follow the target's new ones. So it asks twice, until no shard has gained slots.
func (f *follower) awaitCut(ctx context.Context, shards []string) (map[string]info, error) {
	infos := map[string]info{}
	for moved := true; moved; {
		moved = false
		for _, shard := range shards {
			in, err := f.awaitInfo(ctx, shard)
			if errors.Is(err, errRemoved) { // Others have gained its slots, so their epochs tell.
				delete(infos, shard)
				continue
			}
			if err != nil {
				return nil, err
			}
			earlier, asked := infos[shard]
			moved = moved || !asked || earlier.epoch != in.epoch
			infos[shard] = in
		}
	}
	return infos, nil
}

// inherit hands the position of a cluster without shards to the shard that this cluster has become. That one has kept
// its identity and its IDs, whereas the feeds of the others were created later.
func (f *follower) inherit(ctx context.Context, after ID, shards []string) error {
	f.mu.Lock()
	former := f.position.clone()
	f.mu.Unlock()
	heirs := Position{Began: former.Began}.clone()
	for _, shard := range shards {
		in, err := f.awaitInfo(ctx, shard)
		if errors.Is(err, errRemoved) {
			continue
		}
		if err != nil {
			return err
		}
		isOther := former.Identities[""] != "" && former.Identities[""] != in.identity
		if isOther || (after != ID{} && after.Before(in.dropped)) {
			continue
		}
		heirs.After[shard] = after
		if cursor, copies := former.Cursors[""]; copies {
			heirs.Cursors[shard] = cursor
		}
	}
	if len(heirs.After) == 0 {
		return fmt.Errorf("%w the cluster has shards now, and none has the records after %s", ErrGap, after)
	}
	err := f.deliver(ctx, nil, func(p *Position) { *p = heirs })
	if err == nil {
		f.startReaders(ctx, shards)
	}
	return err
}

// startReaders starts a reader for each of the shards that has none.
func (f *follower) startReaders(ctx context.Context, shards []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.listed = shards
	for _, shard := range shards {
		if f.running[shard] != nil {
			continue
		}
		r := &reader{follower: f, shard: shard}
		f.running[shard] = r
		f.readers.Go(func() {
			err := f.retry(ctx, shard, func(s stream) error { return r.follow(ctx, s) })
			if err != nil && !errors.Is(err, errRemoved) {
				f.stop(err)
			}
			f.mu.Lock()
			defer f.mu.Unlock()
			delete(f.running, shard)
		})
	}
}

// deliver changes the position, and passes it on with the records that have led to it.
func (f *follower) deliver(ctx context.Context, records []Record, change func(*Position)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if change != nil {
		change(&f.position)
	}
	if err := f.Deliver(records, f.position.clone()); err != nil {
		f.stop(err) // With the lock held, so that no other reader passes on a position that includes these records.
		return err
	}
	close(f.moved)
	f.moved = make(chan struct{})
	return nil
}

// awaitInfo is for a shard without a reader. It fails with errRemoved if the shard is silent and no longer listed.
func (f *follower) awaitInfo(ctx context.Context, shard string) (in info, err error) {
	err = f.retry(ctx, shard, func(s stream) (err error) {
		if in, err = s.info(ctx); err != nil && shard != "" && f.isUnlisted(ctx, shard) {
			return errRemoved
		}
		return err
	})
	return in, err
}

func (f *follower) isUnlisted(ctx context.Context, shard string) bool {
	s := f.open("")
	defer s.close()
	in, err := s.info(ctx)
	return err == nil && !slices.Contains(in.shards, shard)
}

var errRemoved = errors.New("the shard was removed")

// retry calls use with new connections for as long as a shard is unavailable and belongs to the cluster.
func (f *follower) retry(ctx context.Context, shard string, use func(stream) error) error {
	var lasting error // It is reported even if ctx has ended meanwhile.
	loop := retry.Loop{Patience: retry.Forever, Pause: retryPause, Idempotent: true, Quiet: true}
	err := loop.Run(ctx, func() error {
		s := f.open(shard)
		err := use(s)
		s.close()
		if !retry.MayPass(err) && !f.isStillJoining(shard, err) {
			lasting = err
			return err
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.Warn != nil && ctx.Err() == nil && time.Since(f.warned) >= warnPeriod {
			f.warned = time.Now()
			f.Warn(err)
		}
		if f.running[shard] != nil && !slices.Contains(f.listed, shard) {
			return errRemoved
		}
		return retry.NotYet(err)
	})
	return cmp.Or(lasting, err)
}

// isStillJoining reports whether an error only says that a new shard has not got the feed's definition yet. If the feed
// was dropped, the readers of the other shards end the run.
func (f *follower) isStillJoining(shard string, err error) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, lacksFeed := errors.AsType[noFeed](err)
	_, known := f.position.After[shard]
	return lacksFeed && shard != "" && !known
}
