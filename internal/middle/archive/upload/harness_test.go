package upload_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const clusterID = "0123456789abcdef0123456789abcdef"

// world is a bucket and the nodes that write to it, in virtual time.
type world struct {
	*testing.T
	store     *s3test.Memory
	through   objstore.Store // if not nil, what uploaders have in place of store
	retention time.Duration
	interval  atomic.Int64 // a second unless it is set
	to        archive.Recipients
	keys      archive.Identities
	log       testenv.Output
}

func inWorld(t *testing.T, test func(w *world, n *archivetest.Node)) {
	synctest.Test(t, func(t *testing.T) {
		test(&world{T: t, store: &s3test.Memory{}, retention: 7 * 24 * time.Hour}, archivetest.NewNode(clusterID))
	})
}

type leader struct {
	*upload.Uploader
	stop func() // waits for the last upload
}

func (w *world) uploader(n upload.Node) *upload.Uploader {
	return w.uploaderWith(n, func() time.Duration { return w.retention })
}

func (w *world) uploaderWith(n upload.Node, retention func() time.Duration) *upload.Uploader {
	return upload.New(upload.Config{
		URL: "s3://test", Store: cmp.Or[objstore.Store](w.through, w.store), To: w.to,
		Interval:  func() time.Duration { return cmp.Or(time.Duration(w.interval.Load()), time.Second) },
		Retention: retention,
	}, n, slog.New(slog.NewTextHandler(&w.log, nil)))
}

// lead elects the node, and returns once its uploader waits for something.
func (w *world) lead(n *archivetest.Node) leader { return w.leadAs(n, n.Elect()) }

func (w *world) leadAs(n upload.Node, term uint64) leader { return w.leadWith(w.uploader(n), term) }

func (w *world) leadWith(u *upload.Uploader, term uint64) leader {
	ctx, cancel := context.WithCancel(w.Context())
	done := make(chan struct{})
	go func() { defer close(done); u.Lead(ctx, term) }()
	stop := func() { cancel(); <-done }
	w.Cleanup(stop)
	time.Sleep(200 * time.Millisecond)
	return leader{u, stop}
}

// write sets a key four times a second for a while.
func write(n *archivetest.Node, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		n.Do(fmt.Sprintf("SET key%d %d", n.Applied()%50, n.Applied()), "INCR counter")
	}
}

func settle() { time.Sleep(2 * time.Second) }

func (w *world) fail(err error, ops ...s3test.Op) {
	w.store.SetFault(func(_ context.Context, op s3test.Op, _ string) error {
		if slices.Contains(ops, op) {
			return err
		}
		return nil
	})
}

func (w *world) shard() *archive.Shard {
	w.Helper()
	s, err := archive.LoadShard(w.Context(), w.store, clusterID)
	testenv.Must(w, err)
	return s
}

// timeline returns the current one of so many.
func (w *world) timeline(of int) *archive.Timeline {
	w.Helper()
	s := w.shard()
	if len(s.Timelines) != of {
		w.Fatalf("%d timelines, not %d: %q", len(s.Timelines), of, w.store.Names(""))
	}
	return s.Timelines[0]
}

func (w *world) replay(t *archive.Timeline, to archive.Target) (string, archive.Point, error) {
	m, at, err := archive.Reader{Store: w.store, Keys: w.keys}.Replay(w.Context(), t, to, archive.Options{})
	if err != nil {
		return "", at, err
	}
	return m.Digest(), at, nil
}

// reaches checks that a replay arrives at the state that the node had at an index.
func (w *world) reaches(t *archive.Timeline, n *archivetest.Node, index uint64) {
	w.Helper()
	got, at, err := w.replay(t, archive.Through(index))
	if err != nil || at.Index != index || got != n.DigestAt(index) {
		w.Fatalf("the replay to entry %d ends at %d with another state, or fails: %v", index, at.Index, err)
	}
}

// complete checks that the archive has one timeline without a gap, which ends at the node's state.
func (w *world) complete(n *archivetest.Node) *archive.Timeline {
	w.Helper()
	t := w.timeline(1)
	if len(t.Ranges) != 1 {
		w.Fatalf("ranges %v", t.Ranges)
	}
	w.reaches(t, n, n.Applied())
	return t
}

// refuses checks that a replay fails with a message, and that the moments which that names work.
func (w *world) refuses(t *archive.Timeline, n *archivetest.Node, to archive.Target, parts ...string) {
	w.Helper()
	_, _, err := w.replay(t, to)
	e, ok := errors.AsType[*archive.UnreachableError](err)
	if !ok {
		w.Fatalf("the replay to %s: %v", to, err)
	}
	testenv.Contains(w, e.Error(), parts...)
	for _, p := range []archive.Point{e.Earlier, e.Later} {
		if p.Index != 0 {
			testenv.Contains(w, e.Error(), p.String())
			w.reaches(t, n, p.Index)
		}
	}
}

func (w *world) healthy(l leader) upload.Status {
	w.Helper()
	s := l.Status()
	if s.State != upload.OK || s.Problem() != "" || s.Lag != 0 {
		w.Fatalf("status %+v", s)
	}
	return s
}
