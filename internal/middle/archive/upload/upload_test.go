package upload_test

import (
	"crypto/rand"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestEveryWriteIsArchivedWithinTheInterval(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		first := n.Applied()
		for range 40 {
			write(n, 250*time.Millisecond)
			if s := l.Status(); s.Lag > time.Second || n.Applied()-s.Stored > 4 {
				w.Fatalf("at entry %d: %+v", n.Applied(), s)
			}
		}
		settle()
		tl := w.complete(n)
		for index := first; index < n.Applied(); index++ {
			w.reaches(tl, n, index)
		}
		if segments := len(w.store.Names(".seg")); segments > 11 {
			w.Errorf("%d segments in ten seconds", segments)
		}
		if s := w.healthy(l); s.From != tl.Ranges[0].From || s.To != tl.End || s.Bytes != w.shard().Bytes {
			w.Errorf("status %+v, ranges %v", s, tl.Ranges)
		}
	})
}

func TestShorterIntervalEndsTheWait(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.interval.Store(int64(time.Hour))
		l := w.lead(n)
		write(n, 2*time.Second)
		write(n, time.Minute)
		if s := l.Status(); s.Stored == n.Applied() {
			w.Fatalf("nothing waits for the hour: %+v", s)
		}
		w.interval.Store(int64(time.Second))
		settle()
		w.complete(n)
	})
}

func TestIdleClusterLeavesSignsOfLife(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		write(n, 10*time.Second)
		settle()
		before, end := w.store.Requests(), w.timeline(1).End
		for range 360 {
			n.Append(fsm.EntryTick, nil)
			n.Append(fsm.EntryCompare, nil)
			n.Do("PUBLISH __sentinel__:hello there")
			time.Sleep(10 * time.Second)
		}
		if sent := w.store.Requests() - before; sent > 120 {
			w.Errorf("%d requests in an idle hour", sent)
		}
		tl := w.timeline(1)
		if quiet := time.Since(time.UnixMilli(tl.Through)); tl.End != end || quiet > 6*time.Minute {
			w.Errorf("it ends at %s, and knows nothing of the last %v", tl.End, quiet)
		}
		if signs := w.store.Names(".alive"); len(signs) > 2 {
			w.Errorf("signs %q", signs)
		}
		if s := w.healthy(l); s.LastWriteAge < time.Hour {
			w.Errorf("the last write is %v old", s.LastWriteAge)
		}
		n.Do("PUBLISH a b", "SET a b")
		settle()
		w.complete(n)
	})
}

func TestQuietEntriesAreUploadedBeforeTheLogLosesThem(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		for range 5000 {
			n.Append(fsm.EntryTick, nil)
		}
		settle()
		if stored := l.Status().Stored; stored < 4096 {
			w.Errorf("stored up to %d", stored)
		}
	})
}

func TestLastWritesAreUploadedAtShutdown(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		write(n, 1300*time.Millisecond)
		n.Do("SET last 1")
		l.stop()
		w.complete(n)
	})
}

func TestDigestsAreChecked(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		check := func(sum func(*fsm.Snapshot) string) (matched int, err error) {
			write(n, time.Second)
			index := n.Append(fsm.EntryCompare, nil)
			write(n, 3*time.Second)
			l.AddDigest(archive.Digest{Index: index, Sum: sum(n.Machine.TakeCheckpoint()), Version: "1.0"})
			write(n, time.Second)
			settle()
			options := archive.Options{OnDigest: func(archive.Digest) { matched++ }}
			_, _, err = archive.Reader{Store: w.store}.Replay(w.Context(), w.timeline(1), archive.Target{}, options)
			return matched, err
		}
		right := func(s *fsm.Snapshot) string { return s.Digest(func(w io.Writer) io.Writer { return w }) }
		if matched, err := check(right); matched != 1 || err != nil {
			w.Fatalf("%d digests match: %v", matched, err)
		}
		_, err := check(func(*fsm.Snapshot) string { return "other" })
		if _, ok := errors.AsType[*archive.DigestError](err); !ok {
			w.Fatalf("a wrong digest: %v", err)
		}
	})
}

// noise returns a value that cannot be compressed.
func noise(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.Read(b)
	return strings.ReplaceAll(string(b), " ", "_")
}

func TestBaseFollowsTheCostOfReplay(t *testing.T) {
	testenv.FullOnly(t, "TestBaseFollowsTheTimeOfApplying")
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.lead(n)
		for i := range 44 { // The last base has two parts.
			n.Do("SET " + string(rune('a'+i%11)) + " " + noise(1<<20))
			settle()
		}
		if bases, parts := w.complete(n).Bases, w.store.Names(".base"); len(bases) != 2 || len(parts) != 3 {
			w.Errorf("%d bases in %q", len(bases), parts)
		}
	})
}

// slowNode takes a second to apply an entry.
type slowNode struct{ *archivetest.Node }

func (n slowNode) ApplyTime() time.Duration { return time.Duration(n.Applied()) * time.Second }

func TestBaseFollowsTheTimeOfApplying(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.leadAs(slowNode{n}, n.Elect())
		write(n, 40*time.Second)
		settle()
		if bases := w.complete(n).Bases; len(bases) != 3 {
			w.Errorf("%d bases", len(bases))
		}
	})
}

func TestSegmentsAreMerged(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 4 * time.Minute // so a window is a minute
		w.lead(n)
		write(n, 50*time.Second)
		early, index := w.timeline(1), n.Applied()-8
		write(n, 150*time.Second)
		settle()
		if merged := w.complete(n); len(w.store.Names(".seg")) > 150 {
			w.Errorf("%d segments up to %s", len(w.store.Names(".seg")), merged.End)
		}
		w.reaches(early, n, index) // A reader's objects have gone since it listed them.
	})
}

func TestRetentionKeepsEveryMomentWithinItAndTheLastBase(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 20 * time.Second
		l := w.lead(n)
		for range 12 {
			write(n, 7*time.Second)
			from := w.timeline(1).Ranges[0].From
			age := time.Since(time.UnixMilli(from.Time))
			if from.Index > 3 && age < w.retention || age > 2*w.retention {
				w.Fatalf("the archive goes back %v", age)
			}
		}
		settle()
		w.reaches(w.complete(n), n, n.Applied()-60) // It must still be within the retention after settle.
		time.Sleep(2 * time.Minute)
		if tl := w.complete(n); len(tl.Bases) != 1 || w.healthy(l).From != tl.Bases[0].Point {
			w.Errorf("%q, status %+v", w.store.Names(""), l.Status())
		}
	})
}

func TestClusterThatBecomesAShardKeepsItsTimeline(t *testing.T) {
	const first = "ffffffffffffffffffffffffffffffff"
	inWorld(t, func(w *world, n *archivetest.Node) {
		other := archivetest.NewNode(first)
		become := func(node *archivetest.Node, step slots.Step) {
			w.lead(node)
			body, err := fsm.AppendSlots(nil, step)
			testenv.Must(w, err)
			node.Append(fsm.EntrySlots, body)
			write(node, 2*time.Second)
		}
		become(other, slots.Step{Op: slots.OpFound})
		become(n, slots.Step{Op: slots.OpJoin, Report: &other.Machine.Slots().Report})
		settle()
		w.complete(n)
		all, err := archive.Load(w.Context(), w.store)
		testenv.Must(w, err)
		if len(all.Clusters) != 1 || len(all.Clusters[0].Shards) != 2 {
			w.Errorf("%q", w.store.Names(""))
		}
	})
}

func TestFollowerKeepsWhatTheArchiveLacks(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		follower := w.uploader(n)
		if kept := follower.Trailing(100_000, 100); kept < 100_000 {
			w.Errorf("a node that has heard nothing keeps %d entries", kept)
		}
		if kept := follower.Trailing(100_000, 1<<20); kept != 512 {
			w.Errorf("it keeps %d entries of 1 MiB", kept)
		}
		l := w.lead(n)
		w.fail(errors.New("down"), s3test.Put)
		write(n, 10*time.Second)
		heard := l.Status()
		heard.Stored = 99_000
		follower.Heard(heard)
		if kept := follower.Trailing(100_000, 100); kept < 1000 || kept > 20_000 {
			w.Errorf("it keeps %d entries", kept)
		}
		testenv.Contains(w, follower.Status().Problem(), "down")
	})
}
