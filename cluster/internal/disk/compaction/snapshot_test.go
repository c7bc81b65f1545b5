package compaction

import (
	"errors"
	"io"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var errDisk = errors.New("the disk has failed")

// shelf is a store of snapshots, in which the step named in fails does not succeed.
type shelf struct {
	*raft.InmemSnapshotStore
	fails            string
	writeErr         error
	closed, canceled int
}

func newShelf() *shelf {
	return &shelf{InmemSnapshotStore: raft.NewInmemSnapshotStore(), writeErr: errDisk}
}

func (s *shelf) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	if s.fails == "create" {
		return nil, errDisk
	}
	_, addresses := raft.NewInmemTransport("n1")
	sink, err := s.InmemSnapshotStore.Create(v, index, term, c, at, addresses)
	return shelfSink{sink, s}, err
}

func (s *shelf) newest(t *testing.T) *raft.SnapshotMeta {
	all, err := s.List()
	testenv.Must(t, err)
	return all[0]
}

type shelfSink struct {
	raft.SnapshotSink
	s *shelf
}

func (k shelfSink) Write(b []byte) (int, error) {
	if k.s.fails == "write" {
		return 0, k.s.writeErr
	}
	return k.SnapshotSink.Write(b)
}

func (k shelfSink) Cancel() error { k.s.canceled++; return nil }

func (k shelfSink) Close() error {
	if k.s.fails == "close" {
		return errDisk
	}
	k.s.closed++
	return nil
}

// persist writes a snapshot as Raft does.
func persist(state raft.FSMSnapshot, store raft.SnapshotStore, index uint64) error {
	sink, err := store.Create(1, index, 3, raft.Configuration{Servers: parttest.Voters("n1")}, 1, nil)
	if err != nil {
		return err
	}
	return state.Persist(sink)
}

// scripted is a Raft whose snapshots and indexes a test chooses.
type scripted struct {
	Raft
	take                      func() error
	dispatched, configuration uint64
	attempts                  int
}

func script(c *Compactor, take func() error) *scripted {
	r := &scripted{Raft: c.cfg.Raft, take: take, dispatched: c.cfg.Machine.Index()}
	c.cfg.Raft = r
	return r
}

func (r *scripted) TakeSnapshot() error        { r.attempts++; return r.take() }
func (r *scripted) DispatchedIndex() uint64    { return r.dispatched }
func (r *scripted) ConfigurationIndex() uint64 { return r.configuration }

func TestSnapshotHasTheStateOfItsCapture(t *testing.T) {
	c, h := newCompactor(t)
	h.Write("SET", "before", "v")
	store, state, index, digest := newShelf(), c.Capture(), h.LastIndex(), h.Machine.Digest()
	h.Write("SET", "after", "v")
	testenv.Must(t, persist(state, c.Track(store), index))
	_, r, err := store.Open(store.newest(t).ID)
	testenv.Must(t, err)
	restored := fsm.New()
	testenv.Must(t, restored.Restore(r))
	if restored.Index() != index || restored.Digest() != digest {
		t.Errorf("the snapshot of entry %d has the state of entry %d", index, restored.Index())
	}
}

// Raft deletes the log once Persist has succeeded.
func TestUnfinishedSnapshotCountsForNothing(t *testing.T) {
	for _, step := range []string{"create", "write", "close"} {
		c, h := newCompactor(t)
		store := newShelf()
		store.fails = step
		err := persist(c.Capture(), c.Track(store), h.LastIndex())
		if !errors.Is(err, errDisk) || store.closed+int(c.Index()+c.Stats().Count) > 0 {
			t.Errorf("a snapshot that fails to %s counts, with index %d and error %v", step, c.Index(), err)
		}
		if (store.canceled > 0) != (step == "write") || c.givenUp.Load() {
			t.Errorf("a snapshot that fails to %s is canceled %d times, or given up", step, store.canceled)
		}
	}
}

func TestIndexIsThatOfTheNewestSnapshotOpened(t *testing.T) {
	c, _ := newCompactor(t)
	store := newShelf()
	if _, _, err := c.Track(store).Open("missing"); err == nil {
		t.Error("a missing snapshot is opened")
	}
	for _, s := range []struct{ opened, want, seen uint64 }{{5, 5, 1}, {5, 5, 1}, {4, 5, 1}, {6, 6, 2}} {
		testenv.Must(t, persist(c.Capture(), store, s.opened))
		_, _, err := c.Track(store).Open(store.newest(t).ID)
		if err != nil || c.Index() != s.want || c.seen.Load() != s.seen {
			t.Errorf("%+v: the index is %d after %d snapshots, %v", s, c.Index(), c.seen.Load(), err)
		}
	}
}

func TestSnapshotIsRetriedOnlyWhileAConfigurationIsPending(t *testing.T) {
	const untilTimeout = int(snapshotRetryTimeout/snapshotRetry) + 2
	for name, s := range map[string]struct {
		result, want error
		pending      uint64
		closes       bool
		attempts     int
	}{
		"it is taken":     {attempts: 1, pending: 1},
		"nothing is new":  {result: raft.ErrNothingNewToSnapshot, attempts: 1},
		"it fails":        {result: errDisk, want: errDisk, attempts: 1},
		"it stays early":  {result: errDisk, want: errDisk, pending: 1, attempts: untilTimeout},
		"the node closes": {result: errDisk, want: command.ErrClosed, pending: 1, closes: true, attempts: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, h := newCompactor(t)
			r := script(c, func() error { return s.result })
			r.configuration = h.LastIndex() + s.pending
			if s.closes {
				h.Group.Close()
			}
			if err := c.Snapshot(); !errors.Is(err, s.want) || r.attempts != s.attempts {
				t.Errorf("%s: %v after %d attempts", name, err, r.attempts)
			}
		})
	}
}

func TestSnapshotThatWasGivenUpIsRepeatedOnceAndFirmly(t *testing.T) {
	c, h := newCompactor(t)
	store, firm := newShelf(), []bool(nil)
	r := script(c, func() error {
		state := c.Capture()
		firm = append(firm, state.(*snapshot).firm)
		return persist(state, store, h.LastIndex())
	})
	store.fails, store.writeErr = "write", fsm.ErrSnapshotReleased
	if err := c.Snapshot(); err == nil || r.attempts != 2 {
		t.Errorf("%v after %d attempts", err, r.attempts)
	}
	store.fails = ""
	testenv.Must(t, errors.Join(c.Snapshot(), c.Snapshot()))
	c.cfg.Disk.SetTight(true)
	testenv.Must(t, c.Snapshot())
	if !reflect.DeepEqual(firm, []bool{false, true, true, false, true}) {
		t.Errorf("the snapshots were firm: %v", firm)
	}
}

// restarted is a node that has loaded a snapshot, and of which Raft takes no other.
type restarted struct {
	*Compactor
	host       *host
	raft       *scripted
	store      *shelf
	captureErr error
}

func restart(t *testing.T) *restarted {
	c, h := newCompactor(t)
	n := &restarted{Compactor: c, host: h, store: newShelf()}
	n.raft = script(c, func() error { return raft.ErrNothingNewToSnapshot })
	testenv.Must(t, persist(c.Capture(), n.store, h.LastIndex()))
	_, _, err := c.Track(n.store).Open(n.store.newest(t).ID)
	testenv.Must(t, err)
	n.store.closed = 0
	return n
}

func (n *restarted) rewrite() error {
	return n.Rewrite(n.store, func() (raft.FSMSnapshot, error) { return n.Capture(), n.captureErr })
}

func TestRewriteKeepsTheDescription(t *testing.T) {
	n := restart(t)
	want := *n.store.newest(t)
	testenv.Must(t, n.rewrite())
	got := *n.store.newest(t)
	want.ID, want.Size = got.ID, got.Size
	if n.store.closed != 1 || !reflect.DeepEqual(got, want) {
		t.Errorf("%d snapshots, the last with %+v, want %+v", n.store.closed, got, want)
	}
	if n.seen.Load() != 2 {
		t.Error("a small disk would keep the damaged snapshot")
	}
}

func TestRewriteLabelsNoOtherStateWithTheOldIndex(t *testing.T) {
	takes := func(n *restarted) {
		n.raft.take = func() error { return persist(n.Capture(), newShelf(), n.host.LastIndex()) }
	}
	for name, s := range map[string]struct {
		given    func(*restarted)
		attempts int
		want     error
	}{
		"an entry is applied":    {func(n *restarted) { n.host.Write("SET", "k", "v") }, 2, nil},
		"an entry is dispatched": {func(n *restarted) { n.raft.dispatched++ }, 2, nil},
		"Raft takes one":         {takes, 1, nil},
		"Raft fails":             {func(n *restarted) { n.raft.take = func() error { return errDisk } }, 1, errDisk},
		"none was loaded":        {func(n *restarted) { n.loaded.Store(nil) }, 1, errNothingApplied},
		"the node is parked":     {func(n *restarted) { n.captureErr = io.EOF }, 1, io.EOF},
		"no file is created":     {func(n *restarted) { n.store.fails = "create" }, 1, errDisk},
		"no file is written":     {func(n *restarted) { n.store.fails = "write" }, 1, errDisk},
	} {
		n := restart(t)
		s.given(n)
		if err := n.rewrite(); !errors.Is(err, s.want) || n.store.closed > 0 || n.raft.attempts != s.attempts {
			t.Errorf("%s: %d rewritten, Raft asked %d times, %v", name, n.store.closed, n.raft.attempts, err)
		}
	}
}

// Raft commits whatever ReplayRequest names.
func TestOnlyAppliedEntriesAreReplayed(t *testing.T) {
	c, h := newCompactor(t)
	req := &raft.InstallSnapshotRequest{Term: 3}
	if got := ReplayRequest(h, req, 3, 0); got != nil {
		t.Errorf("nothing was saved: %+v", got)
	}
	(&trigger{Compactor: c}).saveApplied()
	testenv.Must(t, h.store.StoreLog(&raft.Log{Index: 1001, Term: 2}))
	if got := ReplayRequest(h, req, 3, 999); got == nil || got.LeaderCommitIndex != 1000 || got.PrevLogEntry != 1000 {
		t.Errorf("one entry is left: %+v", got)
	}
	testenv.Must(t, h.store.DeleteRange(1, 1000))
	if got := ReplayRequest(h, req, 3, 0); got != nil {
		t.Errorf("the entries are compacted: %+v", got)
	}
}

func TestAppliedIndexIsSavedOnceInAPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, h := newCompactor(t)
		r, tr := script(c, nil), &trigger{Compactor: c}
		for _, s := range []struct {
			wait          time.Duration
			applied, want uint64
		}{{0, 5, 5}, {logSizePeriod - 1, 6, 5}, {1, 7, 7}, {logSizePeriod, 7, 7}, {0, 8, 8}} {
			time.Sleep(s.wait)
			r.dispatched = s.applied
			tr.saveApplied()
			if got, _ := h.store.GetUint64(keyApplied); got != s.want {
				t.Errorf("%+v: saved %d", s, got)
			}
		}
	})
}
