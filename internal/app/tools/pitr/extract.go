package pitr

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/app/tools/unconfirmed"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Selection says what to take from a source.
type Selection struct {
	Moment
	// Keys has patterns, and Databases numbers. If either is set, only keys are taken, and only those that match.
	Keys      []string
	Databases []int
	// ShiftDeadlines gives each key and field the time to live that it had at the moment.
	ShiftDeadlines bool
	// Users, Functions and Indexes ask a restore for these too. A whole one has the last two in any case.
	Users, Functions, Indexes bool
	// Version is this build's, for the metadata of the backup.
	Version string

	// additive is set if the extract will replace nothing.
	additive bool
	// withConfiguration gives the extract the users, the password and the settings.
	withConfiguration bool
	// inCache, if not nil, names the keys that are left out as a part of the cluster's cache.
	inCache func(db int, key string, hasTTL bool) bool
}

func (s *Selection) onlyKeys() bool { return len(s.Keys)+len(s.Databases) > 0 }

// Chooses reports whether a key fits Keys and Databases.
func (s *Selection) Chooses(db int, key string) bool {
	return (len(s.Databases) == 0 || slices.Contains(s.Databases, db)) && matchesAny(s.Keys, key)
}

// matchesAny is true without patterns. As in KEYS, "*" matches the key whose name is empty too.
func matchesAny(patterns []string, key string) bool {
	return len(patterns) == 0 || slices.ContainsFunc(patterns, func(p string) bool {
		return p == "*" || glob.Match(p, key, false)
	})
}

// Extract is a moment as a backup in a temporary file. The caller must close it.
type Extract struct {
	*os.File
	Plan        *Plan
	definitions definitions
	// guarded is set unless the moment shows that the cluster has served its data without a login.
	guarded bool
	// unanswered is why a dry run has found no cluster to ask. It does not wait for one again.
	unanswered error
	// logTime is the time against which the deadlines were set. That of a backup may be far from the plan's.
	logTime int64
	// clock is that of the cluster which is restored into.
	clock backup.LogClock
}

// reader returns the backup from its beginning.
func (e *Extract) reader() io.Reader { return io.NewSectionReader(e.File, 0, math.MaxInt64) }

// cut is one shard at one point of its log.
type cut struct {
	shard    *archive.Shard
	timeline *archive.Timeline
	to       archive.Target
	// reached is unset if the archive ends before the moment, so that the shard was either idle or not archived.
	reached bool
	// compared is set once a replay has compared the digests.
	compared bool
	at       archive.Point
	state    *slots.State
	// peers has the other shards, and outlasts an unshard.
	peers map[string]slots.Peer
	// gives has the slots that are taken from this cut, and holds those whose keys file has.
	gives, holds slots.Set
	file         *os.File
	counts       fsm.Extracted
	cacheKeys    int // left out
	indexBytes   int64
	defined      fsm.Definitions
}

// extraction is the state of Source.Extract.
type extraction struct {
	*Source
	sel Selection
	// also has keys that are taken although sel does not choose them.
	also map[fsm.ChangedKey]bool
	// command is the name for which sel.Before stands, or "".
	command string
	cluster *archive.Cluster
	now     time.Time
	moment  int64
	cuts    []*cut
	// absent has the reasons why shards have no cut.
	absent map[string]error
	plan   Plan
	// lastBytes is the size of the state that was replayed last.
	lastBytes int64
	guarded   bool // see Extract
}

// garbageBytesMax is the size of a state that may stay in memory while the next one is replayed.
const garbageBytesMax = 32 << 20

// Extract replays the source to a moment. With several shards the result has each slot exactly once.
func (s *Source) Extract(ctx context.Context, sel Selection) (*Extract, error) {
	return s.extractWith(ctx, sel, nil)
}

func (s *Source) extractWith(ctx context.Context, sel Selection, also map[fsm.ChangedKey]bool) (_ *Extract, err error) {
	x := &extraction{Source: s, sel: sel, also: also, absent: map[string]error{}}
	if sel.namesCommand() && sel.Time == "" {
		x.command = sel.Before
		if x.sel.Before, err = s.lastUse(ctx, x.command); err != nil {
			return nil, err
		}
	}
	x.now = time.Now()
	to, _, err := x.sel.parse(x.now)
	if err != nil {
		return nil, err
	}
	if x.cluster, err = s.pinCluster(ctx); err != nil {
		return nil, err
	}
	defer func() {
		for _, c := range x.cuts {
			c.closeFile()
		}
	}()
	if err := x.findCuts(ctx, to); err != nil {
		return nil, err
	}
	if err := x.writeCuts(ctx); err != nil {
		return nil, err
	}
	x.noteTimelines(ctx, to == archive.Target{})
	x.noteEnds(to)
	x.noteSearchEnds()
	x.noteDoubts(to)
	defined := x.describe()
	x.noteTarget(defined)
	f, err := x.merge()
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil { // Writing does not notice Ctrl-C, and a restore must not follow it.
		return nil, errors.Join(err, f.Close())
	}
	return &Extract{File: f, Plan: &x.plan, definitions: defined, guarded: x.guarded, logTime: x.moment}, nil
}

// findCuts decides the moment and each shard's target. It refuses what names alone show to be out of reach.
func (x *extraction) findCuts(ctx context.Context, to archive.Target) (err error) {
	var named []position
	x.moment = to.Time
	if to.Before.Index != 0 {
		if named, err = x.choosePositions(ctx); err != nil {
			return err
		}
		for _, p := range named {
			at, err := x.addPosition(ctx, p)
			if err != nil {
				return inShard(x.cluster, p.shard.ID, err)
			}
			x.moment = cmp.Or(x.moment, at)
		}
		x.sel.Before = named[0].text(x.cluster)
		to = archive.Target{Time: x.moment - 1} // The same mistake may have reached them in the same millisecond.
	}
	var first error
	for _, shard := range x.cluster.Shards {
		if !slices.ContainsFunc(named, func(p position) bool { return p.shard == shard }) {
			if err := inShard(x.cluster, shard.ID, x.addCut(ctx, shard, to)); errors.As(err, new(*unchosenError)) {
				return err
			} else if err != nil {
				x.absent[shard.ID], first = err, cmp.Or(first, err)
			}
		}
	}
	if len(x.cuts) == 0 {
		return first
	}
	return x.checkEnd(to)
}

// addPosition adds the cut before a command, and returns the command's time.
func (x *extraction) addPosition(ctx context.Context, p position) (timeMilli int64, _ error) {
	t, err := x.chooseTimeline(ctx, p.shard, p.target())
	if err != nil {
		return 0, err
	}
	if _, err := t.Resolve(p.target()); err != nil {
		return 0, err
	}
	c := &cut{shard: p.shard, timeline: t, to: p.target(), reached: true}
	x.cuts = append(x.cuts, c)
	for e, err := range x.reader.Entries(ctx, t, archive.Point{Index: p.at.Index - 1}) {
		if e.Time() != 0 { // Raft's own entries have no time.
			return e.Time(), nil
		} else if err != nil {
			break
		}
	}
	_, err = x.replay(ctx, c) // The entry is not in the archive, or it is damaged. What precedes it may be intact.
	return c.at.Time + 1, err
}

func (x *extraction) addCut(ctx context.Context, shard *archive.Shard, to archive.Target) error {
	t, err := x.chooseTimeline(ctx, shard, to)
	if err != nil {
		return err
	}
	c := &cut{shard: shard, timeline: t, to: to, reached: to.Time != 0}
	_, err = t.Resolve(to)
	since := x.into.lacks[shard.ID]
	if x.temp != "" { // A data directory does not depend on the archive.
		since = 0
	}
	switch e, _ := errors.AsType[*archive.UnreachableError](err); {
	case e == nil && since != 0 && to.Time == 0:
		x.losef(safeguard.RecentWrites, "the archive lacks the writes that %.8s has taken since %s",
			shard.ID, archive.FormatTime(since))
	case e == nil || !e.PastEnd():
	case since != 0 && since <= to.Time:
		e.Cause = fmt.Errorf("the cluster's writes since %s have not reached the archive", archive.FormatTime(since))
	default:
		c.to, c.reached, err = archive.Target{}, false, nil
	}
	if err == nil {
		x.cuts = append(x.cuts, c)
	}
	return err
}

// checkEnd deals with a moment after the last entry of all shards. A time that has passed stands for the newest moment,
// and noteEnds warns unless that is known to be the same state.
func (x *extraction) checkEnd(to archive.Target) error {
	var end archive.Point
	for _, c := range x.cuts {
		if c.timeline.End.Time >= end.Time {
			end = c.timeline.End
		}
	}
	switch {
	case to.Time == 0:
		x.moment = end.Time
	case to.Time <= end.Time:
	case to.Time > x.now.UnixMilli():
		return &archive.UnreachableError{Target: to, Earlier: end}
	}
	return nil
}

// writeCuts replays each shard, and writes the slots that it turns out to give.
func (x *extraction) writeCuts(ctx context.Context) error {
	var claims []claim
	for _, c := range x.cuts {
		m, err := x.replay(ctx, c)
		if err != nil {
			return err
		}
		own := claimsOf(c, m)
		if len(x.cluster.Shards) == 1 && c.state == nil {
			own[0].slots = slots.All()
		}
		claims = append(claims, own...)
		if !own[0].slots.Empty() {
			if err := x.write(c, m, own[0].slots); err != nil {
				return err
			}
		}
	}
	if err := x.checkCovered(ctx, assign(claims)); err != nil {
		return err
	}
	x.cuts = slices.DeleteFunc(x.cuts, func(c *cut) bool {
		if c.gives != c.holds {
			c.closeFile()
		}
		return c.gives.Empty()
	})
	for _, c := range x.cuts {
		if c.file != nil {
			continue
		}
		m, err := x.replay(ctx, c) // Slots were moving. That is too rare to keep all machines in memory for it.
		if err == nil {
			err = x.write(c, m, c.gives)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkCovered makes sure that no shard and no slot is left out. A source with only one shard gives what that has.
func (x *extraction) checkCovered(ctx context.Context, missing slots.Set) (err error) {
	var unborn error
	for _, shard := range x.cluster.Shards {
		err := x.absent[shard.ID]
		e, _ := errors.AsType[*archive.UnreachableError](err)
		switch {
		case err == nil || x.isRemoved(shard.ID):
		case len(shard.Timelines) == 0 || e != nil && e.Cause == nil && e.Earlier.Index == 0:
			unborn = err // It may not have existed yet.
		default:
			return err
		}
	}
	if missing.Empty() || len(x.cluster.Shards) == 1 && missing != slots.All() {
		return nil
	}
	if missing, err = x.recoverHandovers(ctx, missing); err != nil || missing.Empty() {
		return err
	}
	return cmp.Or(unborn, fmt.Errorf("no shard in %s has slots %s at %s: the history of a shard is missing",
		x.URL, missing, archive.FormatTime(x.moment)))
}

func (x *extraction) isRemoved(shard string) bool {
	return slices.ContainsFunc(x.cuts, func(c *cut) bool { return c.peers[shard].Removed })
}

// replay returns the state at a cut, and records where that is.
func (x *extraction) replay(ctx context.Context, c *cut) (m *fsm.Machine, err error) {
	if x.lastBytes > garbageBytesMax {
		runtime.GC() // Otherwise the collector lets the heap grow by the size of the previous shard.
	}
	r, end := x.beginProgress("replayed", replayBytes(c.timeline, c.to, c.to))
	defer end()
	if m, c.at, err = r.Replay(ctx, c.timeline, c.to, x.replayOptions(c)); err != nil {
		return nil, inShard(x.cluster, c.shard.ID, err)
	}
	c.state, c.defined, x.lastBytes = m.Slots(), m.Definitions(), m.HeldMemory()
	x.guarded = x.guarded || mayNeedLogin(m.KeptSettings(), m.AppliedUsers())
	if last := cmp.Or(c.state, m.FormerSlots()); last != nil {
		c.peers = last.Peers
	}
	return m, nil
}

// pauseIndexes spares a replay the work for search indexes, of which only the definitions are state.
func pauseIndexes(m *fsm.Machine) { m.OnIndexWork(func() {}) }

// write writes the chosen keys of some slots to the cut's file.
func (x *extraction) write(c *cut, m *fsm.Machine, set slots.Set) (err error) {
	if c.file, err = backup.TempFile(); err != nil {
		return err
	}
	e := fsm.Extract{Moment: min(x.moment, x.now.UnixMilli()), Now: x.into.clock.At(x.now), Shift: x.sel.ShiftDeadlines}
	e.Omit, e.Configuration = x.sel.omitCache(&c.cacheKeys), x.sel.withConfiguration
	c.holds = set
	if c.state != nil || len(x.cluster.Shards) > 1 {
		e.Slots, e.Cluster = &set, x.cluster.ID
	}
	if x.sel.onlyKeys() {
		e.Match = func(db int, key string) bool {
			return x.sel.Chooses(db, key) || x.also[fsm.ChangedKey{DB: db, Name: key}]
		}
	}
	by := fsm.BackupMeta{NodeID: unconfirmed.ArchiveNode, TimeMilli: x.moment, Version: x.sel.Version}
	if x.MarksDoubt {
		by.Unconfirmed = x.doubtOf(c)
	}
	c.counts, err = m.WriteExtract(c.file, e, by)
	if x.sel.onlyKeys() {
		c.indexBytes = m.EstimateIndexes()
	}
	return err
}

func (c *cut) closeFile() {
	if c.file != nil {
		_ = c.file.Close() // It has no name, and is not read again.
		c.file = nil
	}
}

// merge returns one backup of all cuts.
func (x *extraction) merge() (f *os.File, err error) {
	if len(x.cuts) == 1 {
		f, x.cuts[0].file = x.cuts[0].file, nil
		return f, nil
	}
	parts := make([]*fsm.BackupReader, len(x.cuts))
	for i, c := range x.cuts {
		if parts[i], err = fsm.OpenBackup(bufio.NewReader(io.NewSectionReader(c.file, 0, math.MaxInt64))); err != nil {
			return nil, err
		}
	}
	if f, err = backup.TempFile(); err != nil {
		return nil, err
	}
	if _, err := fsm.MergeBackups(f, parts); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
