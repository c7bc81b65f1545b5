package upload_test

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The original is idle, so it shows only by a sign every five minutes, which is many times the copy's retention.
func TestCopyWithAShortRetentionDeletesNothing(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		original := w.lead(n)
		write(n, 3*time.Second)
		settle()
		clone := n.Copy(n.Applied())
		var l leader
		w.keeps(func() {
			l = w.leadWith(w.uploaderWith(clone, func() time.Duration { return time.Minute }), clone.Elect())
			testenv.Contains(w, details(l), "cleanup starts later")
			for range 25 {
				clone.Do("INCR n")
				time.Sleep(time.Minute)
			}
		})
		for _, either := range []leader{l, original} {
			testenv.Contains(w, either.Status().Problem(), "two copies of this cluster", "nothing is deleted")
		}
		if bases := w.shard().Runs[0].Bases; len(bases) != 1 || original.Status().From != bases[0].Point {
			w.Errorf("the original has lost its way: %+v", original.Status())
		}
		l.stop()
		time.Sleep(11 * time.Minute)
		w.healthy(original)
		if signs := len(w.store.Names(".alive")); signs > 4 {
			w.Errorf("%d signs: tidying has not gone on", signs)
		}
	})
}

func TestFailoverIsNoSecondRun(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 8 * time.Second
		old := w.lead(n)
		write(n, 1500*time.Millisecond)
		l := w.lead(n)
		old.stop() // Its last upload follows the successor's first listing.
		w.keeps(func() {
			for range 12 {
				write(n, time.Second)
				if problem := l.Status().Problem(); problem != "" {
					w.Fatal(problem)
				}
			}
		})
		write(n, 15*time.Second)
		if from := l.Status().From; time.Since(time.UnixMilli(from.Time)) > 2*w.retention {
			w.Errorf("it still goes back to %s", from)
		}
	})
}

func announce(n *archivetest.Node, id string, settings fsm.MemberArchive) {
	n.Append(fsm.EntryLevel, fsm.AppendLevel(nil, release.LevelArchiveSettings))
	n.AppendJSON(fsm.EntryMember, fsm.Member{ID: id, Instance: id, Archive: settings})
}

func TestLongestRetentionHolds(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 4 * time.Second
		announce(n, "far", fsm.MemberArchive{URL: "s3://other"})
		announce(n, "n2", fsm.MemberArchive{URL: "s3://test/?region=x", RetentionMillis: 90 * 24 * time.Hour.Milliseconds()})
		l := w.lead(n)
		first := l.Status().From
		write(n, 15*time.Second)
		testenv.Contains(w, details(l), "retention 90d, set on n2")
		announce(n, "n3", fsm.MemberArchive{URL: "s3://test"})
		time.Sleep(11 * time.Minute)
		testenv.Contains(w, details(l), "retention 0 (everything is kept), set on n3")
		w.reaches(w.timeline(1), n, first.Index)
		n.Append(fsm.EntryForget, []byte("n2"))
		announce(n, "n3", fsm.MemberArchive{URL: "s3://test", RetentionMillis: 1000})
		write(n, 15*time.Second)
		testenv.Contains(w, details(l), "retention 4s, set on node")
		if l.Status().From == first {
			w.Error("nothing has expired")
		}
	})
}

func TestKeptRetentionTakesPrecedence(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 4 * time.Second
		n.Append(fsm.EntryLevel, fsm.AppendLevel(nil, release.LevelOneConfiguration))
		change := func(retention time.Duration) {
			values := keptsettings.Values{keptsettings.Retention: {Number: retention.Milliseconds()}}
			n.Do(keptsettings.Call + " " + string(keptsettings.Change{Op: keptsettings.OpSet, Values: values}.Call()[1]))
		}
		change(48 * time.Hour)
		l := w.lead(n)
		first := l.Status().From
		write(n, 15*time.Second)
		testenv.Contains(w, details(l), "retention 2d, set on the cluster")
		w.reaches(w.timeline(1), n, first.Index)
		announce(n, "down", fsm.MemberArchive{URL: "s3://test"})
		change(5 * time.Second)
		time.Sleep(11 * time.Minute)
		write(n, 15*time.Second)
		if l.Status().From == first {
			w.Error("nothing has expired")
		}
	})
}
