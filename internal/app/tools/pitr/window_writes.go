package pitr

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Stamp names a command or transaction. It orders the writes to one key, also if that has moved between shards.
type Stamp struct {
	Time  int64
	Index uint64
	Unit  int
}

// Before reports whether s is the earlier one.
func (s Stamp) Before(o Stamp) bool {
	return cmp.Or(cmp.Compare(s.Time, o.Time), cmp.Compare(s.Index, o.Index), cmp.Compare(s.Unit, o.Unit)) < 0
}

// Write is an effect with its place in the history. It is valid until the function that gets it returns.
type Write struct {
	*fsm.Effect
	At   Stamp
	Kind fsm.EntryKind
	// Owned has the slots that a flush reaches.
	Owned *slots.Set
	// Swapped is nil, except that a SWAPDB is shown a second time, with the state after its entry.
	Swapped *fsm.Machine
}

// Inside shows the writes in the window, one shard after the other. atEnd gets each shard's whole state at both ends,
// exact to the millisecond. The last replay is kept for Follow, unless ReleaseReplay drops it.
func (w *Window) Inside(ctx context.Context, show func(Write), atEnd func(*fsm.Machine) error) error {
	return w.eachShard(ctx, func(shard *archive.Shard, t *archive.Timeline) error {
		w.known[shard.ID] = t.End.Index
		w.tail = nil // Its memory is free for the next one.
		replay, err := w.startTail(ctx, shard, t, w.From-1)
		if err != nil {
			return err
		}
		if err := atEnd(replay.machine); err != nil {
			return err
		}
		w.tail = replay
		err = w.advance(ctx, replay, shard, t, w.To, func(write Write) {
			if w.endsBefore(shard, write.At) {
				w.tail = nil // Follow must show this write, so it cannot go on from here.
			} else if !w.beginsAfter(shard, write.At) {
				show(write)
			}
		})
		if err != nil {
			return err
		}
		return atEnd(replay.machine)
	})
}

// ReleaseReplay drops the replay that Inside has kept, unless it is small or takes at most keptBytesMax. Follow then
// replays the shard again.
func (w *Window) ReleaseReplay(keptBytesMax int64) {
	if w.tail != nil && w.tail.machine.HeldMemory() > max(keptBytesMax, garbageBytesMax) {
		w.tail = nil
		runtime.GC() // Otherwise the next replay takes its memory beside this one's.
	}
}

func (s Stamp) position() archive.Position { return archive.Position{Index: s.Index, Command: s.Unit} }

func (w *Window) beginsAfter(shard *archive.Shard, at Stamp) bool {
	if w.first.shard != nil && w.first.shard.ID == shard.ID {
		return precedes(at.position(), w.first.at)
	}
	return at.Time < w.From
}

func (w *Window) endsBefore(shard *archive.Shard, at Stamp) bool {
	if w.next.shard != nil && w.next.shard.ID == shard.ID {
		return !precedes(at.position(), w.next.at)
	}
	return at.Time > w.To
}

// ArchiveID returns the id under which a running shard is archived. A cluster without shards has "" as its own.
func (w *Window) ArchiveID(shard string) string { return cmp.Or(shard, w.source.into.shards[0]) }

// Follow looks at the archive again, and shows the writes that the wanted shards have taken after the window. It goes
// on where the last call has ended if that was for the same shard, and otherwise shows writes again.
func (w *Window) Follow(ctx context.Context, wanted func(id string) bool, show func(Write)) error {
	if err := w.source.reload(ctx); err != nil {
		return err
	}
	return w.eachShard(ctx, func(shard *archive.Shard, t *archive.Timeline) (err error) {
		if !wanted(shard.ID) {
			return nil
		}
		if w.tail == nil || w.tail.shard != shard.ID {
			w.tail = nil // Its memory is free for the next one.
			if w.tail, err = w.startTail(ctx, shard, t, w.To-1); err != nil {
				return err
			}
		}
		var missed error
		err = w.advance(ctx, w.tail, shard, t, 0, func(write Write) {
			if w.endsBefore(shard, write.At) {
				show(write)
			} else if write.At.Index > w.known[shard.ID] && write.At.Unit > 0 && (write.Flushed || len(write.Keys) > 0) {
				missed = errors.New("the end of the window had not reached the archive yet, so run the command again")
			}
		})
		return cmp.Or(err, missed)
	})
}

// reload lists the archive again, or copies the data directories again.
func (s *Source) reload(ctx context.Context) (err error) {
	if s.temp != "" {
		s.close()
		return s.open(ctx)
	}
	s.catalog, err = archive.Load(ctx, s.reader.Store)
	return err
}

func (w *Window) eachShard(ctx context.Context, do func(*archive.Shard, *archive.Timeline) error) error {
	c, err := w.source.cluster(ctx)
	if err != nil {
		return err
	}
	for _, shard := range c.Shards {
		if len(shard.Timelines) == 0 {
			continue
		}
		t, err := w.source.timeline(shard, archive.Target{})
		if err == nil && len(t.Ranges) > 0 {
			err = do(shard, t)
		}
		if err != nil {
			return inShard(c, shard.ID, err)
		}
	}
	return nil
}

// tail is a replay of one shard that can go on when the archive has grown.
type tail struct {
	shard   string
	machine *fsm.Machine
	at      archive.Point
}

// startTail replays a shard to a time, or to the nearest earlier moment that the archive has, or else to its first.
func (w *Window) startTail(ctx context.Context, shard *archive.Shard, t *archive.Timeline, timeMilli int64) (*tail, error) {
	to := archive.Through(t.Ranges[0].From.Index)
	for _, r := range t.Ranges {
		if r.To.Time <= timeMilli {
			to = archive.Through(r.To.Index)
		} else if r.From.Time <= timeMilli {
			to = archive.Target{Time: timeMilli}
		}
	}
	replay := &tail{shard: shard.ID}
	return replay, w.seek(ctx, replay, t, to)
}

func (w *Window) seek(ctx context.Context, replay *tail, t *archive.Timeline, to archive.Target) (err error) {
	r, end := w.source.beginProgress("searched", replayBytes(t, to, to))
	defer end()
	replay.machine, replay.at, err = r.Replay(ctx, t, to, archive.Options{Setup: pauseIndexes})
	return err
}

// advance traces the entries up to a time, or all if that is 0.
func (w *Window) advance(
	ctx context.Context, replay *tail, shard *archive.Shard, t *archive.Timeline, until int64, show func(Write),
) error {
	for {
		if passed, err := w.traceRange(ctx, replay, shard, t, until, show); passed || err != nil {
			return err
		}
		next := slices.IndexFunc(t.Ranges, func(r archive.Range) bool { return r.From.Index > replay.at.Index })
		if next < 0 || until != 0 && replay.at.Time >= until {
			return nil
		}
		gap := fmt.Sprintf("the archive has a gap between %s and %s, whose writes are unknown", replay.at, t.Ranges[next].From)
		if !w.AcceptsGaps {
			return errors.New(gap + "; --partial goes by the values alone there")
		}
		w.warn(gap)
		if err := w.seek(ctx, replay, t, archive.Through(t.Ranges[next].From.Index)); err != nil {
			return err
		}
	}
}

// traceRange is advance up to the next gap. It reports whether it has found an entry after until.
func (w *Window) traceRange(
	ctx context.Context, replay *tail, shard *archive.Shard, t *archive.Timeline, until int64, show func(Write),
) (passed bool, _ error) {
	reader := w.source.reader
	if until != 0 { // The end of the archive is polled, which would leave a bar each time.
		var end func()
		reader, end = w.source.beginProgress("traced", max(t.BytesAfter(replay.at.Index)-t.BytesAfter(t.IndexAt(until)), 1))
		defer end()
	}
	for e, err := range reader.Entries(ctx, t, replay.at) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return false, err
		} else if until != 0 && e.Time() > until {
			return true, nil
		}
		if err := replay.trace(shard, e, show); err != nil {
			return false, err
		}
	}
	return false, nil
}

func (t *tail) trace(shard *archive.Shard, e archive.Entry, show func(Write)) error {
	t.at = t.at.After(e)
	h, _, ok := e.Header()
	if !ok || h.Kind == fsm.EntrySlots { // Keys that move to another shard do not change.
		return e.Apply(t.machine)
	}
	owned := ownedBy(shard, t.machine)
	if owned.Empty() { // It has not joined the cluster yet, or has left it.
		return e.Apply(t.machine)
	}
	var swaps []Write
	err := t.machine.Trace(e.Index, e.Data, e.Units(), func(effect *fsm.Effect) {
		w := Write{Effect: effect, At: Stamp{h.Time, e.Index, effect.Unit}, Kind: h.Kind, Owned: &owned}
		show(w)
		if effect.Flushed && isCall(effect.Args, "swapdb") {
			args := [][]byte{[]byte("swapdb"), bytes.Clone(effect.Args[1]), bytes.Clone(effect.Args[2])}
			w.Effect = &fsm.Effect{Unit: effect.Unit, Args: args, Flushed: true}
			w.Swapped = t.machine
			swaps = append(swaps, w)
		}
	})
	for _, w := range swaps { // The machine is locked while it traces.
		show(w)
	}
	return err
}
