package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// bucket is the archive of a simulated cluster.
type bucket struct {
	s3test.Memory
	retention time.Duration
}

// tune returns a function that gives a node this archive, after the other changes.
func (b *bucket) tune(others ...func(string, *cluster.Config)) func(string, *cluster.Config) {
	return func(id string, c *cluster.Config) {
		for _, tune := range others {
			tune(id, c)
		}
		c.CompareInterval = func() time.Duration { return 3 * time.Second }
		c.Archive = &cluster.ArchiveConfig{
			URL: "s3://sim", Store: b,
			Interval:  func() time.Duration { return time.Second },
			Retention: func() time.Duration { return b.retention },
		}
	}
}

var errBucketDown = errors.New("the bucket is down")

func (b *bucket) goDown() {
	b.SetFault(func(context.Context, s3test.Op, string) error { return errBucketDown })
}

// misbehave makes requests slow, fail or lose their answers, and now and then all of them fail.
func (b *bucket) misbehave(s *simtest.Sim) {
	var downUntil atomic.Int64
	b.SetFault(func(context.Context, s3test.Op, string) error {
		time.Sleep(s.Between(time.Millisecond, 100*time.Millisecond))
		switch chance := s.Rand(100); {
		case chance < 2:
			downUntil.Store(time.Now().Add(s.Between(time.Second, 5*time.Second)).UnixNano())
		case chance < 5:
			return s3test.Unanswered{}
		}
		if time.Now().UnixNano() < downUntil.Load() {
			return errBucketDown
		}
		return nil
	})
}

// await makes a write, and returns once the archive has it.
func (b *bucket) await(s *simtest.Sim) *archive.Shard {
	s.T.Helper()
	index := s.MustWrite("INCR", "archived").Index
	s.WaitFor("the archive to have entry "+fmt.Sprint(index), time.Minute, func() bool {
		l := s.Leader()
		return l != nil && l.Node().ArchiveStatus().To.Index >= index
	})
	shard, err := archive.LoadShard(context.Background(), b, slots.ShardID(s.WaitLeader().Disk().ClusterID()))
	testenv.Must(s.T, err)
	return shard
}

// audit checks that replays have the digests that the cluster had.
func (b *bucket) audit(s *simtest.Sim) archivetest.Findings {
	s.T.Helper()
	b.SetFault(nil)
	b.await(s)
	digests := s.Digests()
	index, sum := s.WaitLeader().Node().Machine().DigestAt()
	digests[index] = sum
	id := b.await(s).ID
	frozen := b.Clone() // The leader goes on tidying.
	found, err := archivetest.Audit{Store: frozen, Shard: id, Digests: digests, Rand: s.Rand}.Run(context.Background())
	if err != nil {
		s.Violation("the archive: %v", err)
	}
	return found
}

// current checks that the newest of so many timelines leads to the cluster's state.
func (b *bucket) current(s *simtest.Sim, timelines int) *archive.Timeline {
	s.T.Helper()
	index, want := s.WaitLeader().Node().Machine().DigestAt()
	shard := b.await(s)
	m, _, err := archive.Reader{Store: b}.Replay(context.Background(), shard.Timelines[0], archive.Through(index),
		archive.Options{OnDigest: func(archive.Digest) {}})
	if err != nil || m.Digest() != want || len(shard.Timelines) != timelines {
		s.T.Fatalf("%d timelines, and another state at entry %d: %v", len(shard.Timelines), index, err)
	}
	return shard.Timelines[0]
}

func writeFor(s *simtest.Sim, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		s.MustWrite("RPUSH", "list", "element")
	}
}

func TestArchiveGoesOnThroughFailovers(t *testing.T) {
	b := &bucket{}
	runCluster(t, 3, simtest.Options{Tune: b.tune()}, func(t testing.TB, s *simtest.Sim) {
		for range 3 {
			writeFor(s, 1500*time.Millisecond)
			s.WaitLeader().Restart(time.Second)
		}
		if found := b.audit(s); found.Gaps > 0 || found.Caught == 0 {
			t.Error(found)
		}
		time.Sleep(2 * time.Second)
		st := follower(s).Node().ClusterStatus(within(s, time.Second))
		if own := follower(s).Node().ArchiveStatus(); st.Archive.To.Index == 0 || own.To.Index != st.Archive.To.Index {
			t.Errorf("the leader has %+v, and a follower %+v", st.Archive, own)
		}
	})
}

func TestArchiveLacksAtMostTheLastInterval(t *testing.T) {
	b := &bucket{}
	runCluster(t, 3, simtest.Options{Tune: b.tune()}, func(t testing.TB, s *simtest.Sim) {
		id := b.await(s).ID
		for range 20 {
			writeFor(s, 330*time.Millisecond)
			shard, err := archive.LoadShard(context.Background(), b, id)
			testenv.Must(t, err)
			if lacks := time.Since(time.UnixMilli(shard.Timelines[0].End.Time)); lacks > 1100*time.Millisecond {
				t.Fatalf("it lacks %v", lacks)
			}
		}
	})
}

func TestIdleSingleNodeUploadsNoSegmentButKeepsDigests(t *testing.T) {
	b := &bucket{retention: 7 * 24 * time.Hour}
	runCluster(t, 1, simtest.Options{Tune: b.tune()}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SET", "soon", "gone", "EX", "30")
		id := b.await(s).ID
		before := b.Names(".seg")
		time.Sleep(testenv.Size(time.Minute, time.Hour))
		if now := b.Names(".seg"); len(now) > len(before) {
			t.Errorf("segments %q", now)
		}
		b.await(s)
		found, err := archivetest.Audit{Store: b, Shard: id, Rand: s.Rand}.Run(context.Background())
		if err != nil || found.Digests < 10 {
			t.Errorf("%v: %v", found, err)
		}
	})
}

func TestLogIsHeldForTheArchiveOnlyIfTheDiskHasRoom(t *testing.T) {
	for diskBytes, gaps := range map[int]int{8 << 30: 0, 256 << 10: 1} {
		b := &bucket{}
		opts := simtest.Options{Tune: b.tune(smallLogs), DiskBytes: diskBytes}
		runCluster(t, 3, opts, func(t testing.TB, s *simtest.Sim) {
			b.await(s)
			b.goDown()
			for range 1200 {
				s.MustWrite("SET", "k", strings.Repeat("v", 300))
				time.Sleep(10 * time.Millisecond)
			}
			problems := strings.Join(follower(s).Node().ClusterStatus(within(s, time.Second)).Problems, "\n")
			testenv.Contains(t, problems, "the archive lacks the writes of the last", errBucketDown.Error())
			old := s.WaitLeader()
			old.Crash()
			if l := s.WaitOtherLeader(old); l.Node().Status().SnapshotIndex < 600 {
				t.Fatal("the next leader has taken no snapshot")
			}
			if found := b.audit(s); found.Gaps != gaps || s.WaitLeader().Node().ArchiveStatus().GapCount != gaps {
				t.Errorf("disks of %d bytes: %v", diskBytes, found)
			}
		})
	}
}

func TestArchiveHasRestoresAndLargeWrites(t *testing.T) {
	b := &bucket{retention: 6 * time.Second} // so that bases are taken while parts are staged
	small := func(_ string, c *cluster.Config) { c.EntryBytesMax = 64 << 10 }
	runCluster(t, 3, simtest.Options{Tune: b.tune(small)}, func(t testing.TB, s *simtest.Sim) {
		s.MustWrite("SET", "large", strings.Repeat("v", 200<<10))
		client := &restoreClient{s: s, id: 7, file: backupFrom(t, s.WaitLeader()), part: 32 << 10, ends: 6}
		s.MustWrite("FLUSHALL")
		for !client.next() {
			time.Sleep(time.Second)
		}
		b.audit(s)
	})
}

func TestArchiveGoesOnThroughAnUpgrade(t *testing.T) {
	b := &bucket{}
	simtest.Run(t, simtest.Options{Tune: b.tune()}, func(s *simtest.Sim) {
		m := s.NewMember("n1")
		m.Bootstrap, m.Level = true, release.Level010
		m.Start()
		writeFor(s, 2*time.Second)
		m.Level = 0
		m.Restart(time.Second)
		s.WaitFor("the level to rise", time.Minute, func() bool { return m.Node().Machine().Level() > release.Level010 })
		writeFor(s, 2*time.Second)
		if found := b.audit(s); found.Gaps > 0 {
			t.Error(found)
		}
	})
}

func TestArchiveHasTheStandInOfAVoidEntry(t *testing.T) {
	b := &bucket{}
	runCluster(t, 3, simtest.Options{Tune: b.tune()}, func(t testing.TB, s *simtest.Sim) {
		b.await(s)
		b.goDown() // A simulated process that is killed still finishes its entry, and would upload it.
		poison(s, s.Members()...)
		e := awaitParked(s, s.Members()...)
		b.SetFault(nil)
		testenv.Must(t, voidEntry(s, s.Members()[0], e.Index))
		if tl := b.current(s, 1); len(tl.Ranges) != 1 || tl.Bases[len(tl.Bases)-1].Index > e.Index {
			t.Errorf("the replay has not passed the entry: %+v", tl)
		}
	})
}

func TestArchiveOfAClusterThatGoesBack(t *testing.T) {
	for reason, goBack := range map[archive.Reason]func(s *simtest.Sim, loseLater func()){
		archive.Recovered: func(s *simtest.Sim, loseLater func()) {
			survivor := follower(s)
			survivor.Crash()
			loseLater()
			recoverFrom(s, survivor)
		},
		archive.Rewound: func(s *simtest.Sim, loseLater func()) {
			copies := map[*simtest.Member]simtest.Copy{}
			for _, m := range s.Members() {
				copies[m] = m.CopyDisk()
			}
			loseLater()
			for m, c := range copies {
				m.PutBack(c)
			}
			startAll(s)
		},
	} {
		b := &bucket{}
		runCluster(t, 3, simtest.Options{Tune: b.tune(), Expected: twoHistories}, func(t testing.TB, s *simtest.Sim) {
			writeFor(s, 2*time.Second)
			kept := b.await(s).Timelines[0].End.Index
			goBack(s, func() {
				writeFor(s, 2*time.Second)
				b.await(s)
				s.CrashAll()
			})
			if tl := b.current(s, 2); tl.Reason != reason || tl.Left.Index < kept || len(tl.Ranges) != 1 {
				t.Errorf("%s: %+v", reason, tl)
			}
		})
	}
}

func TestNodeWithoutTheArchiveIsNamed(t *testing.T) {
	b := &bucket{}
	some := func(id string, c *cluster.Config) {
		if id != "n2" {
			b.tune()(id, c)
		}
	}
	runCluster(t, 3, simtest.Options{Tune: some}, func(t testing.TB, s *simtest.Sim) {
		problems := s.WaitLeader().Node().ClusterStatus(within(s, time.Second)).Problems
		testenv.Contains(t, strings.Join(problems, "\n"), "node n2 has no archive-url")
	})
}

// The node that leads at the end has no recipient and the shortest retention. The one with the longest is down by then.
func TestSafeSettingsOutliveTheirLeader(t *testing.T) {
	//lint:ignore SA1019 Existing archives have classic keys.
	key, err := age.GenerateX25519Identity()
	testenv.Must(t, err)
	to, err := archive.ParseRecipients(key.Recipient().String())
	testenv.Must(t, err)
	b := &bucket{retention: 4 * time.Second}
	var raised atomic.Bool
	tune := func(id string, c *cluster.Config) {
		b.tune()(id, c)
		c.SharedSettings = func() map[string]cluster.Setting {
			return map[string]cluster.Setting{
				"same": {Value: "1"}, "maxmemory": {Value: fmt.Sprint(id == "n1")}, "requirepass": {Value: id, Secret: true},
			}
		}
		if id == "n1" {
			c.Archive.To = to
			c.Archive.Retention = func() time.Duration {
				if raised.Load() {
					return 2 * time.Minute
				}
				return b.retention
			}
		}
	}
	runCluster(t, 3, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
		raised.Store(true)
		time.Sleep(2 * time.Second)
		kept := s.MustWrite("SET", "k", "v").Index
		testenv.Contains(t, fmt.Sprint(s.WaitLeader().Node().ClusterStatus(within(s, time.Second)).Differences),
			"[maxmemory: true on n1; false on n2, n3 requirepass: (hidden value 1) on n1; (hidden value 2) on n2;")
		s.Members()[0].Crash()
		for range 16 {
			time.Sleep(2 * time.Second)
			b.await(s)
		}
		shard, st := b.await(s), s.WaitLeader().Node().ArchiveStatus()
		testenv.Contains(t, fmt.Sprint(st.Details()), "retention 2m0s, set on n1", "recipients set on n1")
		for _, r := range shard.Runs {
			if r.Key != to.Tag() {
				t.Errorf("run %s has the key %q", r.ID, r.Key)
			}
		}
		reader := archive.Reader{Store: b, Keys: archive.Identities{key}}
		_, _, err := reader.Replay(context.Background(), shard.Timelines[0], archive.Through(kept), archive.Options{})
		testenv.Must(t, err)
	})
}

// readOnly is an archive as a node sees it whose mount or credentials allow no write.
type readOnly struct{ objstore.Store }

func (readOnly) Put(context.Context, string, []byte) error { return fs.ErrPermission }

func TestNodeThatCouldNotArchiveIsNamedAndAvoided(t *testing.T) {
	for why, view := range map[string]func(objstore.Store) objstore.Store{
		"does not find what the leader has uploaded": func(objstore.Store) objstore.Store { return &s3test.Memory{} },
		"cannot write to the archive":                func(s objstore.Store) objstore.Store { return readOnly{s} },
	} {
		b := &bucket{}
		tune := func(id string, c *cluster.Config) {
			b.tune()(id, c)
			if id == "n2" {
				c.Archive.Store = view(c.Archive.Store)
			}
		}
		t.Run(why, func(t *testing.T) {
			runCluster(t, 3, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
				time.Sleep(10 * time.Second)
				leader := s.WaitLeader().Node()
				n2 := leader.ClusterStatus(within(s, time.Second)).Members[1]
				testenv.Contains(t, strings.Join(n2.Problems, "\n"), why)
				testenv.Must(t, leader.TransferLeadership(within(s, 5*time.Second), ""))
				if id := s.WaitLeader().Node().ID(); id != "n3" {
					t.Errorf("%s has taken over", id)
				}
			})
		})
	}
}
