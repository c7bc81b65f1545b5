package upload_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var harms = map[string]func([]byte) []byte{
	"emptied":   func([]byte) []byte { return []byte{} },
	"truncated": func(b []byte) []byte { return b[:len(b)*9/10] },
	"flipped":   flip,
	"deleted":   remove,
}

func flip(b []byte) []byte {
	if len(b) > 0 {
		b[len(b)/2]++
	}
	return b
}

func remove([]byte) []byte { return nil }

func (w *world) harm(suffix string, how func([]byte) []byte) {
	for _, name := range w.store.Names(suffix) {
		w.store.Edit(name, how)
	}
}

// restores checks that the status claims the newest moment, and that a replay arrives there.
func (w *world) restores(l leader, n *archivetest.Node) upload.Status {
	w.Helper()
	s := l.Status()
	testenv.Contains(w, s.Summary(), "includes every write")
	w.reaches(w.shard().Timelines[0], n, s.To.Index)
	return s
}

func details(l leader) string { return strings.Join(l.Status().Details(), "\n") }

// keeps checks that no object of the store goes while do runs.
func (w *world) keeps(do func()) {
	w.Helper()
	w.store.SetFault(func(_ context.Context, op s3test.Op, name string) error {
		if op == s3test.Delete {
			w.Errorf("%s is deleted", name)
		}
		return nil
	})
	do()
	w.fail(nil)
}

func TestHarmToTheOnlyBaseBringsANewOne(t *testing.T) {
	for name, harm := range harms {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(name, restart), func(t *testing.T) {
				inWorld(t, func(w *world, n *archivetest.Node) {
					l := w.lead(n) // Nothing is written, so the new base may be at the same entry.
					if restart {
						l.stop()
					}
					w.harm(".base", harm)
					if restart {
						l = w.lead(n)
						settle()
					} else {
						time.Sleep(5*time.Minute + 5*time.Second)
					}
					s := w.restores(l, n)
					if name == "deleted" {
						w.healthy(l)
						return
					}
					testenv.Contains(w, s.Problem(), ".base: it is damaged")
					l.stop()
					l = w.lead(n)
					testenv.Contains(w, l.Status().Problem(), ".base: it is damaged")
					for name := range w.shard().Damage() {
						w.store.Edit(name, remove)
					}
					time.Sleep(6 * time.Minute)
					w.healthy(l)
				})
			})
		}
	}
}

func TestWarningEndsWhenTheObjectIsPutBack(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		write(n, 3*time.Second)
		intact, from, name := w.store.Clone(), l.Status().From, w.store.Names(".base")[0]
		w.store.Edit(name, flip)
		time.Sleep(6 * time.Minute)
		if s := w.restores(l, n); s.From == from {
			w.Errorf("the status claims the moments of a damaged base: %+v", s)
		}
		w.store.Edit(name, func([]byte) []byte { b, _ := intact.Get(w.Context(), name); return b })
		time.Sleep(11 * time.Minute)
		if s := w.healthy(l); s.From != from || len(w.store.Names(".bad")) > 0 {
			w.Errorf("%+v, %q", s, w.store.Names(""))
		}
	})
}

func TestBaseThatTheStoreRefusesIsReplacedButKept(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 8 * time.Second
		l := w.lead(n)
		cold := w.store.Names(".base")[0]
		w.store.SetFault(func(_ context.Context, op s3test.Op, name string) error {
			if op == s3test.Get && name == cold {
				return errors.New("InvalidObjectState")
			}
			return nil
		})
		time.Sleep(time.Minute)
		testenv.Contains(w, l.Status().Problem(), cold, "InvalidObjectState")
		if bases := w.store.Names(".base"); len(bases) != 2 {
			w.Errorf("%q", bases)
		}
		w.restores(l, n)
		w.fail(nil)
		time.Sleep(5 * time.Second)
		w.healthy(l)
	})
}

func TestIdleClusterNoticesWhatBecomesOfItsArchive(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		write(n, 2*time.Second)
		settle()
		w.harm("", remove)
		time.Sleep(6 * time.Minute)
		w.healthy(l)
		w.complete(n)

		w.fail(errDown, everything...)
		time.Sleep(6 * time.Minute)
		testenv.Contains(w, l.Status().Summary(), "as far as is known")
		testenv.Contains(w, l.Status().Problem(), "what it holds is unknown", "no sign of life", errDown.Error())
		w.fail(nil)
		time.Sleep(10 * time.Second)
		w.healthy(l)
	})
}

func TestSignsTellSilenceFromAStall(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		write(n, 2*time.Second)
		time.Sleep(11 * time.Minute)
		w.store.SetFault(func(_ context.Context, op s3test.Op, name string) error {
			if op == s3test.Put && strings.HasSuffix(name, ".seg") {
				return errDown
			}
			return nil
		})
		stalled := time.Now().UnixMilli()
		n.Do("SET lacking 1")
		time.Sleep(11 * time.Minute)
		if tl := w.timeline(1); tl.Through >= stalled || tl.Through < stalled-2*time.Minute.Milliseconds() {
			w.Errorf("uploads stopped at %d, and the archive claims all writes up to %d", stalled, tl.Through)
		}
		w.fail(nil)
		time.Sleep(6 * time.Minute)
		l.stop()
		last := w.timeline(1).End
		w.store.Edit(slices.Max(w.store.Names(".seg")), remove)
		if tl := w.timeline(1); tl.Lost != last || tl.Through >= stalled {
			w.Errorf("the last segment is gone: %+v", tl)
		}
	})
}

// lapsed has lost its majority after it began its run.
type lapsed struct {
	*archivetest.Node
	lost *atomic.Bool
}

func (n lapsed) Confirm() error {
	if n.lost.Load() {
		return errors.New("no majority")
	}
	return nil
}

func TestDeposedLeaderLeavesNoSign(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		node := lapsed{n, new(atomic.Bool)}
		w.leadAs(node, n.Elect())
		node.lost.Store(true)
		deposed := time.Now().UnixMilli()
		time.Sleep(6 * time.Minute)
		if through := w.timeline(1).Through; through > deposed {
			w.Errorf("it vouches for %d ms of its successor's time", through-deposed)
		}
	})
}

// corrupting damages each object with a suffix on its way into the store.
type corrupting struct {
	*s3test.Memory
	suffix atomic.Value
}

func (c *corrupting) Put(ctx context.Context, name string, data []byte) error {
	if strings.HasSuffix(name, c.suffix.Load().(string)) {
		data = flip(slices.Clone(data))
	}
	return c.Memory.Put(ctx, name, data)
}

func TestBaseCountsOnlyOnceItWasReadBack(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		store := &corrupting{Memory: w.store}
		store.suffix.Store(".base")
		w.through, w.retention = store, 8*time.Second
		l := w.lead(n)
		write(n, 10*time.Second)
		testenv.Contains(w, l.Status().Problem(), "no moment can be restored", "has not come back as it was uploaded")
		store.suffix.Store("none")
		write(n, 10*time.Second)
		store.suffix.Store(".base")
		write(n, 30*time.Second) // The last good base expires, and must stay.
		settle()
		testenv.Contains(w, w.restores(l, n).Problem(), "has not come back as it was uploaded")
	})
}

func TestStoreThatCannotBeReadGetsOneBase(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.fail(errDown, s3test.Get)
		l := w.lead(n)
		write(n, 20*time.Second)
		testenv.Contains(w, l.Status().Problem(), "no moment can be restored", "read a base back")
		w.fail(nil)
		time.Sleep(10 * time.Second)
		w.restores(l, n)
		if len(w.store.Names(".base")) != 1 {
			w.Errorf("%q", w.store.Names(".base"))
		}
	})
}

// The archive of an earlier build has no notes.
func TestInheritedBaseIsReadBack(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		inWorld(t, func(w *world, n *archivetest.Node) {
			l := w.lead(n)
			write(n, 2*time.Second)
			l.stop()
			w.harm(".read", remove)
			w.harm(".alive", remove)
			if damaged {
				w.harm(".base", flip)
			}
			w.store.SetFault(func(_ context.Context, op s3test.Op, _ string) error {
				if op == s3test.Get {
					time.Sleep(time.Second)
				}
				return nil
			})
			l = w.lead(n)
			testenv.Contains(w, l.Status().Summary(), "no moment can be restored yet")
			write(n, 10*time.Second)
			settle()
			w.restores(l, n)
			if (len(w.store.Names(".base")) == 2) != damaged {
				w.Errorf("%q", w.store.Names(".base"))
			}
		})
	}
}

// Each object is damaged just when it is about to stand in for others.
func TestNothingGoesOnAccountOfADamagedObject(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 40 * time.Second
		l := w.lead(n)
		write(n, 50*time.Second)
		bases := w.timeline(1).Bases
		w.store.Edit(bases[1].Objects()[0].Name, flip)
		for _, seg := range w.shard().Runs[0].Segments {
			if seg.Last.Time-seg.FirstTime > 2000 && seg.Last.Time > time.Now().Add(-15*time.Second).UnixMilli() {
				w.store.Edit(seg.Name(), flip) // It was merged, and its originals are still there.
			}
		}
		write(n, 25*time.Second)
		settle()
		w.restores(l, n)
		_, _, err := w.replay(w.timeline(1), archive.Target{Time: time.Now().Add(-w.retention).UnixMilli()})
		testenv.Must(w, err)
	})
}

// The slow checks would find most damage in so small an archive, so this one watches the requests.
func TestBaseIsReadJustBeforeItsPredecessorGoes(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 40 * time.Second
		var read sync.Map // since the last listing
		var removed atomic.Int64
		w.store.SetFault(func(_ context.Context, op s3test.Op, name string) error {
			switch {
			case op == s3test.List:
				read.Clear()
			case op == s3test.Get:
				read.Store(name, true)
			case op == s3test.Delete && strings.HasSuffix(name, ".base"):
				removed.Add(1)
				next := w.store.Names(".base")[1]
				if _, ok := read.Load(next); !ok {
					w.Errorf("%s stands in unread", next)
				}
			}
			return nil
		})
		w.lead(n)
		write(n, 6*time.Minute) // The scrub reads some of the bases by chance, so it takes many to show an unread one.
		if removed.Load() < 12 {
			w.Errorf("%d bases were removed", removed.Load())
		}
	})
}

func TestBaseOnRequest(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		if err := w.uploader(n).RequestBase(); !errors.Is(err, upload.ErrNotLeading) {
			w.Errorf("a follower: %v", err)
		}
		l := w.lead(n)
		for want := 2; want <= 3; want++ { // The first is at the same entry as the last one.
			testenv.Must(w, l.RequestBase())
			if !l.Status().Evidence.BaseAsked {
				w.Error("the request does not show")
			}
			settle()
			if s := w.healthy(l); s.Evidence.BaseAsked || s.Evidence.Base.Index != n.Applied() || len(w.complete(n).Bases) != want {
				w.Errorf("%+v, %q", s, w.store.Names(".base"))
			}
			write(n, time.Second)
		}
		settle()
		w.fail(errDown, s3test.Get)
		testenv.Must(w, l.RequestBase())
		settle()
		testenv.Contains(w, l.Status().Evidence.BaseError, errDown.Error())
	})
}

func TestWarningOfRefusedDeletesEndsWithItsCause(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		var retention atomic.Int64
		retention.Store(int64(8 * time.Second))
		w.fail(errors.New("403"), s3test.Delete)
		l := w.leadWith(w.uploaderWith(n, func() time.Duration { return time.Duration(retention.Load()) }), n.Elect())
		write(n, 10*time.Second)
		testenv.Contains(w, l.Status().Problem(), "cannot be tidied")
		retention.Store(0)
		for range 12 {
			write(n, time.Second)
			time.Sleep(time.Minute)
			w.healthy(l)
		}
		retention.Store(int64(8 * time.Second))
		time.Sleep(5 * time.Second)
		testenv.Contains(w, l.Status().Problem(), "cannot be tidied")
		w.fail(nil)
		time.Sleep(5 * time.Second)
		w.healthy(l)
	})
}

func newIdentity(w *world) (archive.Identities, string) {
	//lint:ignore SA1019 Existing archives have classic keys.
	key, err := age.GenerateX25519Identity()
	testenv.Must(w, err)
	return archive.Identities{key}, key.Recipient().String()
}

func TestLeaderWithoutARecipientTakesThoseOfTheOthers(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		write(n, time.Second)
		settle()
		key2, public2 := newIdentity(w)
		key3, public3 := newIdentity(w)
		clear := w.store.Names("")
		announce(n, "n2", fsm.MemberArchive{URL: "s3://test", Recipients: public2})
		announce(n, "n3", fsm.MemberArchive{URL: "s3://test", Recipients: public3})
		write(n, 2*time.Second)
		settle()
		for _, o := range w.shard().Contents() {
			if object, _ := w.store.Get(w.Context(), o.Name); object[5] != 1 && !slices.Contains(clear, o.Name) {
				w.Errorf("%s is not encrypted", o.Name)
			}
		}
		testenv.Contains(w, details(l), "encrypted for the recipients set on n2, n3", "earlier objects are NOT encrypted")
		for _, w.keys = range []archive.Identities{key2, key3} {
			w.complete(n)
		}

		l.stop()
		w.newKey() // A leader with a recipient of its own uses only that.
		w.lead(n)
		write(n, time.Second)
		settle()
		w.complete(n)
		w.keys = key2
		if _, _, err := w.replay(w.timeline(1), archive.Target{}); !errors.Is(err, archive.ErrKey) {
			w.Errorf("with another member's key: %v", err)
		}
	})
}

func TestRecipientThatCannotBeUsedStopsUploads(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		announce(n, "n2", fsm.MemberArchive{URL: "s3://test", Recipients: "age1ofalaterbuild"})
		l := w.lead(n)
		write(n, 10*time.Second)
		testenv.Contains(w, l.Status().Problem(), "archive-recipient of n2")
		if len(w.store.Names("")) > 0 {
			w.Errorf("%q", w.store.Names(""))
		}
	})
}

func TestNewClusterNamesTheOneThatIsLost(t *testing.T) {
	const lostID, aliveID = "fedcba9876543210fedcba9876543210", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	inWorld(t, func(w *world, n *archivetest.Node) {
		alive := w.lead(archivetest.NewNode(aliveID))
		lost := archivetest.NewNode(lostID)
		old := w.lead(lost)
		write(lost, 2*time.Second)
		old.stop()
		l := w.lead(n)
		command := "redoubt restore --archive 's3://test' --cluster " + lostID + " --addr host:6379 --users"
		if e := l.Status().Evidence; e.Predecessor == "" || e.Searching {
			w.Errorf("the evidence is %+v", e)
		}
		testenv.Contains(w, details(l), command)
		testenv.Contains(w, w.log.String(), command)
		time.Sleep(6 * time.Minute)
		testenv.Contains(w, details(l), command)
		if strings.Contains(details(l), aliveID) {
			w.Errorf("a cluster that is alive is named: %s", details(l))
		}
		w.healthy(l)
		l.stop()
		alive.stop()
		time.Sleep(25 * time.Hour)
		if later := details(w.lead(n)); strings.Contains(later, lostID) {
			w.Errorf("a day later: %s", later)
		}
	})
}

func TestShardIsNotOfferedItsOwnCluster(t *testing.T) {
	const firstID = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	inWorld(t, func(w *world, n *archivetest.Node) {
		apply := func(n *archivetest.Node, step slots.Step) {
			body, err := fsm.AppendSlots(nil, step)
			testenv.Must(w, err)
			n.Append(fsm.EntrySlots, body)
		}
		first := archivetest.NewNode(firstID)
		w.lead(first)
		l := w.lead(n)
		testenv.Contains(w, details(l), "--cluster "+firstID)
		apply(first, slots.Step{Op: slots.OpFound})
		apply(n, slots.Step{Op: slots.OpJoin, Report: &first.Machine.Slots().Report})
		time.Sleep(3 * time.Second)
		if strings.Contains(details(l), "redoubt restore") {
			w.Error(details(l))
		}
	})
}
