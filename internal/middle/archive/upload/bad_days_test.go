package upload_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var errDown = errors.New("the bucket is down")

var everything = []s3test.Op{s3test.Put, s3test.Get, s3test.List, s3test.Delete}

func TestBucketIsDownForAnHour(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		write(n, 2*time.Second)
		settle()
		reached, before := l.Status().To, w.store.Requests()
		w.fail(errDown, everything...)
		for range 60 {
			write(n, time.Second)
			time.Sleep(59 * time.Second)
		}
		testenv.Contains(w, l.Status().Problem(), "lacks the writes of the last 1h0m0s",
			reached.String(), errDown.Error())
		if sent := w.store.Requests() - before; sent > 800 || strings.Count(w.log.String(), "is failing") != 1 {
			w.Errorf("%d requests, and the log:\n%s", sent, w.log.String())
		}
		w.fail(nil)
		time.Sleep(6 * time.Second)
		w.healthy(l)
		w.complete(n)
	})
}

func TestBucketIsDownFromTheStart(t *testing.T) {
	for _, op := range []s3test.Op{s3test.List, s3test.Put} {
		inWorld(t, func(w *world, n *archivetest.Node) {
			w.fail(errDown, op)
			l := w.lead(n)
			time.Sleep(time.Minute)
			testenv.Contains(w, l.Status().Problem(), "no moment can be restored", errDown.Error())
			w.fail(nil)
			time.Sleep(20 * time.Second)
			w.healthy(l)
			w.complete(n)
		})
	}
}

func TestOutageThatOutlastsTheLogLeavesANamedGap(t *testing.T) {
	for _, failover := range []bool{false, true} {
		inWorld(t, func(w *world, n *archivetest.Node) {
			l := w.lead(n)
			write(n, 3*time.Second)
			w.fail(errDown, everything...)
			write(n, 10*time.Second)
			if failover {
				l.stop()
			}
			lost := n.Do("SET lost 1")
			inGap := time.Now().Add(time.Second)
			n.Do("SET lost 2")
			n.Compact()
			write(n, 5*time.Second)
			w.fail(nil)
			if failover {
				l = w.lead(n)
			}
			write(n, 10*time.Second)
			settle()
			tl := w.timeline(1)
			s := w.healthy(l)
			if gaps := tl.Gaps(); len(gaps) != 1 || s.GapCount != 1 || s.Gaps[0] != gaps[0] {
				w.Fatalf("gaps %v, status %+v", gaps, s)
			}
			testenv.Contains(w, w.log.String(), "the archive has a gap")
			w.refuses(tl, n, archive.Through(lost), "in a gap", "nearest moments that work")
			w.refuses(tl, n, archive.Target{Time: inGap.UnixMilli()}, "in a gap")
			w.reaches(tl, n, n.Applied())
		})
	}
}

func TestSlowBucket(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		slow := func(d time.Duration) {
			w.store.SetFault(func(ctx context.Context, _ s3test.Op, _ string) error {
				select {
				case <-time.After(d):
				case <-ctx.Done():
				}
				return ctx.Err()
			})
		}
		slow(20 * time.Second)
		write(n, 70*time.Second)
		if s := l.Status(); s.Lag < 10*time.Second || s.Lag > 40*time.Second || s.Problem() != "" {
			w.Errorf("status %+v", s)
		}
		slow(24 * time.Hour)
		write(n, 70*time.Second)
		testenv.Contains(w, l.Status().Problem(), "deadline exceeded")
		w.fail(nil)
		time.Sleep(time.Minute)
		w.complete(n)
	})
}

// tightNode is short of memory.
type tightNode struct{ *archivetest.Node }

func (n tightNode) Snapshot() (upload.Snapshot, error) {
	s, err := n.Node.Snapshot()
	s.Burdens = func() bool { return true }
	return s, err
}

func TestBaseThatHangsGivesUpItsMemory(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.store.SetFault(func(ctx context.Context, _ s3test.Op, name string) error {
			if strings.HasSuffix(name, ".base") {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		l := w.leadAs(tightNode{n}, n.Elect())
		write(n, 7*time.Second)
		testenv.Contains(w, l.Status().Problem(), "no memory to keep the snapshot")
		w.fail(nil)
		time.Sleep(15 * time.Second)
		w.healthy(l)
		w.complete(n)
	})
}

func TestBucketRefusesToDelete(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 8 * time.Second
		w.fail(errors.New("403"), s3test.Delete)
		l := w.lead(n)
		write(n, 30*time.Second)
		settle()
		testenv.Contains(w, l.Status().Problem(), "cannot be tidied", "403")
		w.complete(n)
	})
}

// The process dies at one request after the other, before or after that has had its effect. That includes the requests
// for bases, merging and retention.
func TestUploaderIsKilledAtEachStep(t *testing.T) {
	for step := 1; step <= 60; step += testenv.Size(3, 1) {
		for _, last := range []error{errDown, s3test.Unanswered{}} {
			inWorld(t, func(w *world, n *archivetest.Node) {
				w.retention = 8 * time.Second
				var requests atomic.Int64
				w.store.SetFault(func(context.Context, s3test.Op, string) error {
					if left := int64(step) - requests.Add(1); left == 0 {
						return last
					} else if left < 0 {
						return errDown
					}
					return nil
				})
				l := w.lead(n)
				for requests.Load() < int64(step) {
					write(n, time.Second)
				}
				l.stop()
				w.fail(nil)
				if s := w.shard(); len(s.Timelines) > 0 && s.Timelines[0].Whole() {
					w.reaches(s.Timelines[0], n, s.Timelines[0].End.Index)
				}
				l = w.lead(n)
				write(n, 3*time.Second)
				settle()
				w.healthy(l)
				tl := w.complete(n)
				w.reaches(tl, n, tl.Ranges[0].From.Index+1)
			})
		}
	}
}

func TestDeposedLeaderUploadsBesideItsSuccessor(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		old := w.lead(n)
		write(n, 3*time.Second)
		late := make(chan struct{})
		oldRun := w.timeline(1).Head.ID
		w.store.SetFault(func(_ context.Context, op s3test.Op, name string) error {
			if op == s3test.Put && strings.Contains(name, oldRun+"-"+oldRun) {
				<-late
			}
			return nil
		})
		write(n, 3*time.Second)
		w.lead(n)
		write(n, 3*time.Second)
		close(late)
		write(n, 3*time.Second)
		old.stop()
		settle()
		tl := w.complete(n)
		for index := tl.Ranges[0].From.Index; index < n.Applied(); index++ {
			w.reaches(tl, n, index)
		}
	})
}

func TestTwoLeadersBeginAnArchiveAtOnce(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		late := make(chan struct{})
		w.store.SetFault(func(_ context.Context, op s3test.Op, _ string) error {
			if op == s3test.Put {
				<-late
			}
			return nil
		})
		w.lead(n)
		w.lead(n)
		close(late)
		write(n, 3*time.Second)
		settle()
		tl, err := w.shard().Timeline("", archive.Target{})
		testenv.Must(w, err)
		w.reaches(tl, n, n.Applied())
	})
}

// deposed has not noticed that its successor has gone on.
type deposed struct{ *archivetest.Node }

func (deposed) Confirm() error { return errors.New("no majority") }

func TestDeposedLeaderBeginsNoTimeline(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		behind := n.Copy(n.Applied())
		w.lead(n)
		write(n, 3*time.Second)
		w.leadAs(deposed{behind}, 1)
		settle()
		w.complete(n)
	})
}

func TestEntriesThatAreTakenBackBeginATimeline(t *testing.T) {
	for reason, takeBack := range map[archive.Reason]func(*archivetest.Node, uint64) *archivetest.Node{
		archive.Rewound: func(n *archivetest.Node, kept uint64) *archivetest.Node {
			n = n.Copy(kept)
			write(n, 20*time.Second) // The same term and the same indexes come again.
			return n
		},
		archive.Recovered: func(n *archivetest.Node, kept uint64) *archivetest.Node {
			n = n.Copy(kept)
			n.AppendJSON(fsm.EntryRecover, fsm.Recovery{ClusterID: clusterID + ".2.1766000000123"})
			return n
		},
		archive.Voided: func(n *archivetest.Node, kept uint64) *archivetest.Node { return n.Void(kept + 1) },
	} {
		for _, compacted := range []bool{false, true} {
			t.Run(fmt.Sprint(reason, compacted), func(t *testing.T) {
				inWorld(t, func(w *world, old *archivetest.Node) {
					l := w.lead(old)
					write(old, 5*time.Second)
					kept := old.Applied()
					write(old, 5*time.Second)
					l.stop()
					lostAt := archive.Target{Time: time.Now().Add(-time.Second).UnixMilli()}
					time.Sleep(time.Minute)
					n := takeBack(old, kept)
					if compacted {
						n.Compact()
					}
					w.lead(n)
					write(n, 3*time.Second)
					settle()
					w.checkFork(old, n, kept, reason, compacted, lostAt)
				})
			})
		}
	}
}

func (w *world) checkFork(
	old, n *archivetest.Node, kept uint64, reason archive.Reason, compacted bool, lostAt archive.Target,
) {
	s := w.shard()
	now := s.Timelines[0]
	w.reaches(now, n, n.Applied())
	then, err := s.Timeline("", lostAt)
	testenv.Must(w, err)
	w.reaches(then, old, old.Applied())
	if compacted && reason != archive.Recovered { // It looks like a gap.
		return
	}
	if now = w.timeline(2); now.Reason != reason || now.Parent != then.ID || now.Left.Index > kept {
		w.Fatalf("timeline %+v", now)
	}
	if !compacted {
		w.reaches(now, n, kept+1)
		w.reaches(now, n, 4)
	}
}

func TestCopyOfTheClusterWritesToTheSameArchive(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 4 * time.Minute
		l := w.lead(n)
		write(n, 3*time.Second)
		settle()
		clone := n.Copy(n.Applied())
		w.lead(clone)
		for range 35 {
			write(n, time.Second)
			write(clone, time.Second)
		}
		settle()
		s := w.shard()
		_, err := s.Timeline("", archive.Target{})
		if !errors.Is(err, archive.ErrRivals) {
			w.Fatalf("without a timeline's id: %v", err)
		}
		testenv.Contains(w, l.Status().Problem(), "two copies of this cluster")
		for i, node := range []*archivetest.Node{clone, n} {
			testenv.Contains(w, err.Error(), s.Timelines[i].ID)
			tl, err := s.Timeline(s.Timelines[i].ID, archive.Target{})
			testenv.Must(w, err)
			w.reaches(tl, node, node.Applied())
		}
	})
}

func TestTwoClustersShareAPrefix(t *testing.T) {
	const otherID = "fedcba9876543210fedcba9876543210"
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = 8 * time.Second
		other := archivetest.NewNode(otherID)
		w.lead(other)
		write(other, time.Second)
		w.lead(n)
		write(n, 30*time.Second)
		settle()
		all, err := archive.Load(w.Context(), w.store)
		testenv.Must(w, err)
		_, err = all.Cluster("")
		testenv.Contains(w, fmt.Sprint(err), "several clusters share", clusterID, otherID)
		for id, node := range map[string]*archivetest.Node{"0123": n, "fedc": other} {
			c, err := all.Cluster(id)
			testenv.Must(w, err)
			w.reaches(c.Shards[0].Timelines[0], node, node.Applied())
		}
	})
}

func TestBucketLosesOrDamagesASegment(t *testing.T) {
	for name, tc := range map[string]struct {
		harm          func(w *world, object []byte) []byte
		reader, nodes string
	}{
		"lost":      {func(*world, []byte) []byte { return nil }, "is missing", "objects are missing"},
		"flipped":   {func(_ *world, b []byte) []byte { b[len(b)/2] ^= 1; return b }, "checksum", "damaged object"},
		"truncated": {func(_ *world, b []byte) []byte { return b[:len(b)-1] }, "incomplete", "damaged object"},
		"swapped": {func(w *world, _ []byte) []byte {
			other, _ := w.store.Get(w.Context(), w.store.Names(".seg")[0])
			return other
		}, "not what its name says", "damaged object"},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world, n *archivetest.Node) {
				l := w.lead(n)
				write(n, 10*time.Second)
				settle()
				w.store.Edit(w.store.Names(".seg")[4], func(b []byte) []byte { return tc.harm(w, b) })
				w.refuses(w.timeline(1), n, archive.Target{}, tc.reader, "nearest moment that works")
				harmed := n.Applied() - 1

				time.Sleep(10 * time.Minute)
				write(n, 5*time.Second)
				settle()
				testenv.Contains(w, w.log.String(), tc.nodes)
				if s := l.Status(); s.State != upload.OK || s.GapCount != 1 {
					w.Errorf("status %+v", s)
				}
				w.reaches(w.timeline(1), n, n.Applied())
				w.refuses(w.timeline(1), n, archive.Through(harmed), "nearest moments that work")
			})
		})
	}
}

func TestBucketIsEmptied(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		write(n, 3*time.Second)
		time.Sleep(10 * time.Minute)
		for _, name := range w.store.Names("") {
			w.store.Edit(name, func([]byte) []byte { return nil })
		}
		write(n, 5*time.Second)
		time.Sleep(5 * time.Minute)
		if tl := w.complete(n); w.healthy(l).From != tl.Ranges[0].From {
			w.Errorf("status %+v", l.Status())
		}
	})
}

func TestNodesHaveFoldersOfTheirOwn(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l, shared := w.lead(n), w.store
		write(n, 3*time.Second)
		w.store = &s3test.Memory{}
		next := w.uploader(n)
		go next.Follow(w.Context())
		hear := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Second) {
				next.Heard(l.Status())
			}
		}
		next.Heard(l.Status())
		if !next.Status().Evidence.Looking {
			w.Error("the follower has not looked yet, and does not say so")
		}
		for _, d := range []time.Duration{10 * time.Second, 20 * time.Minute} {
			hear(d)
			testenv.Contains(w, next.Status().Problem(), "all nodes must see the same folder")
		}
		for _, name := range shared.Names(".alive") {
			w.store.Edit(name, func([]byte) []byte { return []byte("\n") })
		}
		hear(15 * time.Second)
		if problem := next.Status().Problem(); problem != "" || next.Status().Evidence.Looking {
			w.Errorf("the folder is shared now, but: %s", problem)
		}
		l.stop()
		l = w.leadWith(next, n.Elect())
		testenv.Contains(w, l.Status().Problem(), "all nodes must see the same folder")
	})
}

// Neither time, nor a change of role, nor a sign of its own ends a node's warning. Only the word of the others does.
func TestWarningOfAFolderOfItsOwnLasts(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		first := w.lead(n)
		write(n, 3*time.Second)
		settle()
		w.store = &s3test.Memory{}
		next := w.uploader(n)
		go next.Follow(w.Context())
		next.Heard(first.Status())
		first.stop()
		warns := func(after time.Duration) {
			w.Helper()
			time.Sleep(after)
			testenv.Contains(w, next.Status().Problem(), "all nodes must see the same folder")
		}
		l := w.leadWith(next, n.Elect())
		warns(time.Hour)
		l.stop()
		warns(20 * time.Second)
		l = w.leadWith(next, n.Elect())
		l.FoundByAll(first.Status().Evidence.Run)
		warns(time.Hour)

		beside := w.uploader(n)
		go beside.Follow(w.Context())
		beside.Heard(l.Status())
		settle()
		l.FoundByAll(beside.FoundRun())
		w.healthy(l)
	})
}

func TestLeaderHasNoArchive(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		follower := w.uploader(n)
		follower.Heard(w.healthy(w.lead(n)))
		time.Sleep(time.Minute)
		testenv.Contains(w, follower.Status().Problem(), "the last 1m0s", "no leader reports that it archives")
	})
}

func TestDamagedBaseIsReplacedByAnEarlierOne(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.leadAs(slowNode{n}, n.Elect())
		write(n, 20*time.Second)
		settle()
		bases := w.store.Names(".base")
		flip := func(b []byte) []byte { b[50] ^= 1; return b }
		w.store.Edit(bases[1], flip)
		tl := w.complete(n)
		w.store.Edit(bases[0], flip)
		w.refuses(tl, n, archive.Target{}, bases[1], "damaged", "no other moment")
	})
}

func (w *world) newKey() {
	//lint:ignore SA1019 Existing archives have classic keys.
	key, err := age.GenerateX25519Identity()
	testenv.Must(w, err)
	w.to, err = archive.ParseRecipients(key.Recipient().String())
	testenv.Must(w, err)
	w.keys, err = archive.ReadIdentities(testenv.WriteFile(w, filepath.Join(w.TempDir(), "key"), key.String()))
	testenv.Must(w, err)
}

func TestKeyIsWrong(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.retention = time.Minute
		w.newKey()
		secret := noise(16)
		n.Do("SET secret " + secret)
		l := w.lead(n)
		n.Do("SET secret " + secret)
		write(n, 60*time.Second)
		l.stop()
		for _, name := range slices.Concat(w.store.Names(".seg"), w.store.Names(".base")) {
			if object, _ := w.store.Get(w.Context(), name); bytes.Contains(object, []byte(secret)) || object[5] != 1 {
				w.Errorf("%s is not encrypted", name)
			}
		}
		if segments := len(w.store.Names(".seg")); segments > 45 {
			w.Errorf("%d segments: they are not merged without the key", segments)
		}
		tl := w.complete(n)

		w.keys = nil
		_, _, err := w.replay(tl, archive.Target{})
		testenv.Contains(w, fmt.Sprint(err), "it is encrypted, and no private key was given")
		w.newKey()
		_, _, err = w.replay(tl, archive.Target{})
		testenv.Contains(w, fmt.Sprint(err), "encrypted for another key")

		w.lead(n) // With the new key, and a base for it.
		write(n, time.Second)
		settle()
		w.complete(n)
	})
}
