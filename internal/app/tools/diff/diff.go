// Package diff compares the keys of two datasets, either of which may be taking writes.
package diff

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/dataset"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	batchKeys   = 500
	suspectsMax = 50_000 // keys that wait for another look
	// A key that keeps changing is given up after this many periods of Options.Settle, and at least as many looks.
	settlePeriodsMax  = 5
	looksPerPeriodMax = 40
)

// Options control a comparison.
type Options struct {
	// Settle is how long a difference with a running server must stay as it is before it counts.
	Settle time.Duration
	// Limit is the number of keys that are listed as different, and as not compared. 0 lists all.
	Limit int
	// ExpiryTolerance is how far apart two deadlines may be and still count as equal.
	ExpiryTolerance time.Duration
	// Filter is the one with which the datasets were opened.
	Filter dataset.Filter
	// Warn, if set, gets the warnings of the report that the datasets have not shown themselves.
	Warn func(format string, args ...any)
	// Progress, if set, is called after each batch.
	Progress func(*Report)
}

type comparison struct {
	Options
	a, b     dataset.Dataset
	running  bool // whether either side can change
	report   *Report
	db       int
	now      int64 // the time of the latest look, in milliseconds
	suspects []suspect
	matches  *dataset.Matches
	// These are the keys for the report.
	contents, notCompared, deadlines []Key
}

// suspect is a key that was not found equal. Its two values have stayed as they are since some time.
type suspect struct {
	key   string
	a, b  content.Value
	since time.Time
}

// Run compares two datasets. If it cannot finish, the report has what was seen, and the reason among its problems.
func Run(ctx context.Context, a, b dataset.Dataset, o Options) *Report {
	r := &Report{A: a.Info().Name, B: b.Info().Name, Keys: []Key{}, LeftOut: []string{"users", "functions", "search indexes"}}
	if a.Info().OneNode {
		r.Caveats = []string{"both sides are of one cluster, so just these two nodes were read"}
	}
	if a.Info().OneShard {
		r.LeftOut = append(r.LeftOut, "the keys of other shards")
	}
	c := &comparison{Options: o, a: a, b: b, running: a.Info().Running || b.Info().Running, report: r}
	c.matches = dataset.NewMatches(o.Filter)
	err := c.run(ctx)
	for _, side := range []dataset.Info{a.Info(), b.Info()} {
		for _, gap := range side.Gaps {
			r.Problems = append(r.Problems, side.Name+": "+gap)
		}
	}
	if err != nil {
		r.Problems = append(r.Problems, fmt.Sprintf("the comparison has stopped early: %v", err))
	} else {
		c.warnOfNoKeys()
	}
	r.Warnings = slices.Concat(a.Info().Warnings, b.Info().Warnings, r.Warnings)
	c.finish()
	return r
}

func (c *comparison) warnOfNoKeys() {
	r := c.report
	r.Warnings = c.matches.Warnings("on either side")
	if len(r.Warnings) == 0 && r.Counts == (Counts{}) {
		r.Warnings = []string{"neither side has any key"}
	}
	for _, text := range r.Warnings {
		if c.Warn != nil {
			c.Warn("%s", text)
		}
	}
}

func (c *comparison) run(ctx context.Context) error {
	ofA, errA := c.a.Databases(ctx)
	ofB, errB := c.b.Databases(ctx)
	if err := cmp.Or(errA, errB); err != nil {
		return err
	}
	all := slices.Concat(ofA, ofB)
	slices.Sort(all)
	for _, c.db = range slices.Compact(all) {
		if err := c.compareDatabase(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) compareDatabase(ctx context.Context) error {
	seen := map[xxh3.Uint128]struct{}{}
	isRepeated := func(key string) bool {
		before := len(seen)
		seen[xxh3.HashString128(key)] = struct{}{}
		return len(seen) == before
	}
	compareNew := func(keys []string) error { return c.compare(ctx, slices.DeleteFunc(keys, isRepeated)) }
	for _, side := range []dataset.Dataset{c.a, c.b} {
		if err := side.Scan(ctx, c.db, compareNew); err != nil {
			return err
		}
	}
	return c.settle(ctx)
}

// compare takes the first look at some keys.
func (c *comparison) compare(ctx context.Context, keys []string) error {
	if len(keys) == 0 {
		return context.Cause(ctx)
	}
	a, b, err := c.read(ctx, keys)
	if err != nil {
		return err
	}
	for i, key := range keys {
		if verdict := c.judge(a[i], b[i]); verdict == Equal || !c.running {
			c.record(key, a[i], b[i], verdict)
		} else {
			c.suspects = append(c.suspects, suspect{key, a[i].WithoutSample(), b[i].WithoutSample(), time.Now()})
		}
	}
	if len(c.suspects) >= suspectsMax {
		return c.settle(ctx)
	}
	return nil
}

// read reads both sides at once. It then rests for a third of that time, so a server that is busy gets less to do.
func (c *comparison) read(ctx context.Context, keys []string) (a, b []content.Value, err error) {
	began := time.Now()
	// What has merely expired between the moments of the two sides is no difference.
	c.now = max(c.a.Info().Moment, c.b.Info().Moment)
	if c.running {
		c.now = began.UnixMilli()
	}
	if err := cmp.Or(c.a.Advance(c.now), c.b.Advance(c.now)); err != nil {
		return nil, nil, err
	}
	var errA error
	var reading sync.WaitGroup
	reading.Go(func() { a, errA = c.a.Read(ctx, c.db, keys) })
	b, errB := c.b.Read(ctx, c.db, keys)
	reading.Wait()
	if c.running {
		tick.Sleep(ctx, min(time.Since(began)/3, time.Second))
	}
	if c.Progress != nil {
		c.Progress(c.report)
	}
	return a, b, cmp.Or(context.Cause(ctx), errA, errB)
}

// settle looks at the suspects until each has a verdict. A few are read often, to catch them between two writes.
func (c *comparison) settle(ctx context.Context) error {
	giveUp := time.Now().Add(settlePeriodsMax * c.Settle)
	for look := 1; len(c.suspects) > 0; look++ {
		batches := 1 + len(c.suspects)/batchKeys
		tick.Sleep(ctx, min(c.Settle, c.Settle/looksPerPeriodMax*time.Duration(batches)))
		var remaining []suspect
		undecided := func(s suspect, _, _ content.Value) { remaining = append(remaining, s) }
		if look >= settlePeriodsMax && time.Now().After(giveUp) {
			undecided = func(s suspect, a, b content.Value) { c.record(s.key, a, b, Changing) }
		}
		for batch := range slices.Chunk(c.suspects, batchKeys) {
			if err := c.lookAgain(ctx, batch, undecided); err != nil {
				return err
			}
		}
		c.suspects = remaining
	}
	return nil
}

func (c *comparison) lookAgain(ctx context.Context, batch []suspect, undecided func(s suspect, a, b content.Value)) error {
	keys := make([]string, len(batch))
	for i := range batch {
		keys[i] = batch[i].key
	}
	began := time.Now()
	a, b, err := c.read(ctx, keys)
	if err != nil {
		return err
	}
	for i, s := range batch {
		verdict := c.judge(a[i], b[i])
		switch still := unchanged(s.a, a[i]) && unchanged(s.b, b[i]); {
		case verdict == Equal, still && began.Sub(s.since) >= c.Settle:
			c.record(s.key, a[i], b[i], verdict)
		case still:
			undecided(s, a[i], b[i])
		default:
			undecided(suspect{s.key, a[i].WithoutSample(), b[i].WithoutSample(), time.Now()}, a[i], b[i])
		}
	}
	return nil
}

func unchanged(was, is content.Value) bool { return was.Equal(is) || was.Err != nil && is.Err != nil }
