package join

import (
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func diskIsFull(s *scene) { s.cfg.FreeBytesMin = math.MaxInt64 }

func (s *scene) wantStartedOver(want bool) {
	s.t.Helper()
	if got := storage.QuarantinePath(s.cfg.Dir) != ""; got != want {
		s.t.Errorf("it has former data: %t", got)
	}
}

func TestRejoin(t *testing.T) {
	ours := ledBy("n2", "ours")
	lists := func(self cluster.MemberStatus, level fsm.Level) setup {
		st := with(ours, self)
		st.Level = uint32(level)
		return answers(otherAddr, st)
	}
	removes := func(s *scene) {
		s.admin = func(string) (respclient.Value, error) {
			s.others[otherAddr] = ours
			return respclient.Value{}, nil
		}
	}
	lost := cluster.MemberStatus{ID: "n1", State: cluster.StateUnreachable}
	standby, votingStandby := lost, lostSelf
	standby.Standby = true
	votingStandby.Standby = true
	unreadable := func(s *scene) { damage(s.t, s.cfg.Dir, "identity") }
	for name, c := range map[string]struct {
		given         []setup
		acts, refusal string
	}{
		"it is no member":            {given(silent(ownAddr), answers(otherAddr, ours)), "", ""},
		"the leader removes it":      {given(lists(lostSelf, release.LevelZones), removes), "remove at 2", ""},
		"a non-voter":                {given(lists(lost, release.LevelZones), removes), "remove at 2", ""},
		"a standby stays one":        {given(lists(standby, release.LevelZones), removes), "", ""},
		"unless it votes":            {given(lists(votingStandby, release.LevelZones), removes), "remove at 2", ""},
		"or the level is too low":    {given(lists(standby, release.LevelZones-1), removes), "remove at 2", ""},
		"the cluster was recovered":  {given(answers(otherAddr, ledBy("n2", recoveredID))), "", ""},
		"its identity is unreadable": {given(answers(otherAddr, ours), unreadable), "", ""},
		"the book names a member":    {given(rejoins, inBook("n2", otherAddr, ours)), "", ""},
		"join comes before the book": {given(rejoins, inBook("n3", thirdAddr, nil), answers(otherAddr, ours)), "", ""},

		"no other node is known": {given(rejoins), "", "no other node is known"},
		"the disk is too small":  {given(answers(otherAddr, ours), diskIsFull), "", "are free"},
		"nobody answers":         {given(silent(otherAddr)), "", "connection refused"},
		"there is no leader":     {given(answers(otherAddr, leaderless("n2", "ours"))), "", "has no leader"},
		"another cluster":        {given(answers(otherAddr, ledBy("n2", "theirs"))), "", "belongs to cluster ours"},
		"it runs elsewhere":      {given(lists(runningSelf, release.LevelZones)), "", "runs elsewhere"},
		"the leader refuses":     {given(lists(lostSelf, release.LevelZones), refuses), "remove at 2", "this node: no majority"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t, append(given(memberOf(3), rejoins), c.given...))
				wantError(t, s.closed().Conclude(storage.ErrDamaged), c.refusal)
				s.wantActs(c.acts)
				s.wantStartedOver(c.refusal == "")
			})
		})
	}
}

func TestWhatRejoinCanFix(t *testing.T) {
	for _, err := range []error{
		storage.ErrDamaged, storage.ErrLogStoreChanged, cluster.ErrLogGap, new(cluster.SupersededError), new(cluster.ForkError),
	} {
		if faultOf(err) != life.Unusable {
			t.Errorf("not %v", err)
		}
	}
	if faultOf(new(cluster.CopyError)) == life.Unusable {
		t.Error("a copy would take the place of its original")
	}
}

func TestRejoinNeedsTheSizeOfTheData(t *testing.T) {
	if New(Config{Dir: filepath.Join(t.TempDir(), "missing")}).lackOfRoom() == "" {
		t.Error("there is room for data of unknown size")
	}
}

func TestDirectoryInUseIsNotMoved(t *testing.T) {
	s := newScene(t, nil)
	if err := New(s.cfg).startOver(); !errors.Is(err, storage.ErrLocked) {
		t.Error(err)
	}
}

func TestComeback(t *testing.T) {
	ours := ledBy("n2", "ours")
	wanted := func(more ...setup) []setup { return append(given(sized(1)), more...) }
	for name, c := range map[string]struct {
		given   []setup
		loading bool
		want    bool
		reason  string
	}{
		"the cluster has a size":   {given: wanted(silent(ownAddr), answers(otherAddr, with(ours, lostSelf))), want: true},
		"it was not removed":       {given: wanted(answers(otherAddr, ours), func(s *scene) { s.removed = false })},
		"no setting wants it":      {given: given(answers(otherAddr, ours)), loading: true},
		"there is room":            {given: given(expects(2), answers(otherAddr, ours)), loading: true, want: true},
		"it was removed as it ran": {given: given(expects(2), answers(otherAddr, ours))},
		"there is no room":         {given: given(expects(1), answers(otherAddr, ours)), loading: true, reason: "members of bootstrap-expect"},
		"nobody answers":           {given: wanted(silent(otherAddr)), reason: "knows a leader"},
		"there is no leader":       {given: wanted(answers(otherAddr, leaderless("n2", "ours"))), reason: "knows a leader"},
		"its name runs elsewhere":  {given: wanted(answers(otherAddr, ledBy("n1", "ours"))), reason: "runs elsewhere"},
		"the leader is behind it":  {given: wanted(answers(otherAddr, ours), func(s *scene) { s.status.CommitIndex = 1 }), reason: "put back from a copy"},
		"join names another":       {given: wanted(answers(otherAddr, ledBy("n2", "theirs"))), reason: "belong to cluster"},
		"the disk is too small":    {given: wanted(answers(otherAddr, ours), diskIsFull), reason: "are free"},
	} {
		play(t, name, append(given(memberOf(3), func(s *scene) { s.removed = true }), c.given...), func(s *scene) {
			s.loading = c.loading
			s.run(2500 * time.Millisecond)
			if (s.stopped == ErrComeback) != c.want {
				s.t.Errorf("it stops with %v", s.stopped)
			}
			if c.reason == "" {
				s.wantLogged("does not join again yet", 0)
			} else {
				s.wantLogged(c.reason, 1)
			}
		})
	}
}

func command(kind fsm.EntryKind) *raft.Log {
	return &raft.Log{Type: raft.LogCommand, Data: fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: kind})}
}

func configuration(ids ...raft.ServerID) *raft.Log {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: id})
	}
	return &raft.Log{Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}
}

// snapshotAt writes a snapshot that ends at an index.
func snapshotAt(index uint64) setup {
	return func(s *scene) {
		sink, err := s.dir.Snapshots().Create(raft.SnapshotVersionMax, index, 2, raft.Configuration{}, 0, nil)
		testenv.Must(s.t, err)
		_, err = sink.Write([]byte("state"))
		testenv.Must(s.t, errors.Join(err, sink.Close()))
	}
}

// snapshotsUnreadable puts a file in the place of the folder of snapshots.
func snapshotsUnreadable(s *scene) {
	folder := filepath.Join(s.cfg.Dir, "snapshots")
	testenv.Must(s.t, os.RemoveAll(folder))
	testenv.WriteFile(s.t, folder, "")
}

func TestOnlyAnUnusedClusterIsLeft(t *testing.T) {
	theirs := answers(otherAddr, ledBy("n2", "theirs"))
	alone, tick := configuration("n1"), command(fsm.EntryTick)
	unused := memberOf(1, alone, &raft.Log{Type: raft.LogNoop}, tick)
	cutShort := &raft.Log{Type: raft.LogCommand, Data: tick.Data[:5]}
	marked := &raft.Log{Type: raft.LogNoop, Data: payloadOf(2)}
	for name, c := range map[string]struct {
		given   []setup
		damaged bool
		want    bool
	}{
		"it is unused":          {given: given(unused, silent(ownAddr), theirs), want: true},
		"join has one address":  {given: given(unused, theirs), want: true},
		"join names nobody":     {given: given(unused)},
		"join names its own":    {given: given(unused, answers(otherAddr, ledBy("n2", "ours")))},
		"join names no cluster": {given: given(unused, answers(otherAddr, waiting("n2")))},
		"it is in no cluster":   {given: given(theirs)},
		"it has had a write":    {given: given(memberOf(1, alone, command(fsm.EntryCalls), tick), theirs)},
		"it has had a member":   {given: given(memberOf(1, configuration("n1", "n2"), alone), theirs)},
		"an entry is cut short": {given: given(memberOf(1, alone, cutShort), theirs)},
		"it has a snapshot":     {given: given(unused, snapshotAt(1), theirs)},
		"it may have one":       {given: given(unused, snapshotsUnreadable, theirs)},
		"its log is damaged":    {given: given(memberOf(1, alone, marked, tick), theirs), damaged: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, c.given)
			s.closed()
			if c.damaged {
				damageEntry(t, storage.Former{Path: s.cfg.Dir}, 2)
			}
			_ = s.attemptStart() // Some of these directories do not open.
			s.wantStartedOver(c.want)
			if Restarts(s.stopped) != c.want {
				t.Errorf("its start ends with %v", s.stopped)
			}
		})
	}

	// Its former data belong to a cluster that it is about to join again.
	s := newScene(t, given(unused, startedOver, unused, theirs))
	s.closed()
	testenv.Must(t, s.attemptStart())
	if all, err := storage.ListFormer(s.cfg.Dir); len(all) != 1 {
		t.Errorf("the former data are %v: %v", all, err)
	}
}

func TestOnlyANodeWithoutStateChangesItsID(t *testing.T) {
	theirs := answers(otherAddr, ledBy("n2", "theirs"))
	renamed := func(s *scene) { s.cfg.Settings.NodeID = "n9" }
	unused := memberOf(1, configuration("n1"))
	hasTerm := func(s *scene) { testenv.Must(s.t, s.dir.Stable().SetUint64([]byte("CurrentTerm"), 2)) }
	hasClusterID := func(s *scene) { testenv.Must(s.t, s.dir.SetClusterID("theirs")) }
	unreadable := func(s *scene) { damage(s.t, s.cfg.Dir, "identity") }
	for name, c := range map[string]struct {
		given []setup
		want  bool
	}{
		"it asks to join":         {given(theirs, renamed), true},
		"a replica has run alone": {given(unused, silent(otherAddr), replica, renamed), true},
		"and has taken a write":   {given(memberOf(1, command(fsm.EntryCalls)), silent(otherAddr), replica, renamed), false},
		"it joins nobody":         {given(renamed), false},
		"it may bootstrap":        {given(theirs, renamed, func(s *scene) { s.cfg.Settings.Bootstrap = true }), false},
		"it has state":            {given(memberOf(1, command(fsm.EntryCalls)), theirs, renamed), false},
		"it expects itself":       {given(theirs, renamed, expects(1)), false},
		"it has only a term":      {given(hasTerm, theirs, renamed), false},
		"it knows its cluster":    {given(hasClusterID, theirs, renamed), false},
		"it is no replica":        {given(unused, silent(otherAddr), renamed), true},
		"its id cannot be read":   {given(unused, unreadable, theirs), false},
		"its directory is empty":  {given(theirs, func(s *scene) { s.cfg.Dir = s.t.TempDir() }), false},
		"it has no directory":     {given(theirs, func(s *scene) { s.cfg.Dir += ".missing" }), false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, c.given)
			if err := s.closed().Conclude(storage.ErrNodeIDChanged); (err == nil) != c.want {
				t.Errorf("it ends with %v", err)
			}
			s.wantStartedOver(c.want)
		})
	}

	if newScene(t, given(unused, startedOver, unused, theirs, replica, renamed)).closed().Conclude(storage.ErrNodeIDChanged) == nil {
		t.Error("a replica with former data starts over again")
	}
}

// An operator's command must not pass for done, and a node must not start, if the directory cannot be written.
func TestFailuresOfTheDirectoryAreReported(t *testing.T) {
	for name, step := range map[string]func(*scene) error{
		"abandoning a caller": func(s *scene) error {
			s.NoteCall(peerOf("old"))
			s.closed()
			return s.StopWaiting("old")
		},
		"giving way": func(s *scene) error {
			testenv.Must(s.t, s.dir.SetClusterID("ours"))
			s.closed()
			_, err := s.GiveWay("ours", recoveredID)
			return err
		},
		"discarding": func(s *scene) error {
			testenv.Must(s.t, s.former.dispose(s.former.list()[0], "", io.EOF))
			s.closed()
			return s.Discard([]string{s.Kept()[0].Path})
		},
		"reading the callers": func(s *scene) error {
			testenv.Must(s.t, s.dir.Stable().Set(callersKey, []byte("[")))
			return s.open()
		},
		"reading the memory": func(s *scene) error {
			testenv.Must(s.t, s.dir.Stable().Set(memoryKey, []byte("[")))
			return s.open()
		},
		"storing the memory": func(s *scene) error {
			s.closed()
			_, err := s.Check(fakeNode{s}, cluster.NewAddressBook())
			return err
		},
		"storing the server id": func(s *scene) error {
			testenv.Must(s.t, errors.Join(s.dir.SetServerID(""), os.RemoveAll(s.cfg.Dir)))
			return s.open()
		},
		"looking for snapshots": func(s *scene) error {
			testenv.Must(s.t, s.dir.Stable().SetUint64([]byte("CurrentTerm"), 1))
			snapshotsUnreadable(s)
			return s.open()
		},
	} {
		play(t, name, given(memberOf(3), startedOver), func(s *scene) {
			if step(s) == nil {
				s.t.Error("it succeeds")
			}
		})
	}
	play(t, "keeping former data", given(memberOf(3), startedOver), func(s *scene) {
		testenv.Must(s.t, os.RemoveAll(s.former.next.folder.Path))
		s.disposeOfFormer(s.limit(time.Second), false)
		s.wantLogged("could not be removed or renamed", 1)
	})
}

func TestInterruptedRecoveryIsSettledFirst(t *testing.T) {
	s := newScene(t, given(memberOf(3, command(fsm.EntryTick))))
	if s.dir.Recover(recoveredID, 3, []*raft.Log{{Index: 9, Term: 3}}) == nil {
		t.Fatal("the log has taken an entry after a gap")
	}
	wantError(t, checkIdentity(s.dir), "a recovery was interrupted")
	s.closed()
	if err := s.open(); err == nil || strings.Contains(err.Error(), "run it again") {
		t.Errorf("if it cannot be settled: %v", err)
	}
	s.dir = openDir(t, s.cfg.Dir)
	testenv.Must(t, s.open())
}

func TestOnlyANewNameIsValidated(t *testing.T) {
	unprintable := configured(func(c *Config) { c.Settings.NodeID = "n\t1" })
	wantError(t, newScene(t, given(unprintable)).open(), "node-id")
	wantError(t, newScene(t, given(unprintable, memberOf(3))).open(), "")
	wantError(t, newScene(t, given(unprintable, memberOf(3), startedOver)).open(), "")
}

func TestStoredIdentity(t *testing.T) {
	for name, c := range map[string]struct {
		given   []setup
		cluster string
		damaged bool
	}{
		"a member":              {given: given(memberOf(3)), cluster: "ours"},
		"one that started over": {given: given(memberOf(3), startedOver), cluster: "ours"},
		"no directory":          {given: given(func(s *scene) { s.cfg.Dir = filepath.Join(s.cfg.Dir, "missing") })},
		"other files": {given: given(func(s *scene) {
			s.cfg.Dir = s.t.TempDir()
			testenv.WriteFile(s.t, filepath.Join(s.cfg.Dir, "dump.rdb"), "")
		})},
		"damage": {given: given(func(s *scene) { damage(s.t, s.cfg.Dir, "identity") }), damaged: true},
	} {
		s := newScene(t, c.given)
		s.closed()
		if id, err := StoredIdentity(s.cfg.Dir); id.ClusterID != c.cluster || (err != nil) != c.damaged {
			t.Errorf("%s: %+v, %v", name, id, err)
		}
	}
}

func TestStartingMemberLooksForARecoveredCluster(t *testing.T) {
	const superseded = "recovered without it"
	recovered := ledBy("n2", recoveredID)
	for name, c := range map[string]struct {
		given []setup
		peers string // their cluster
		want  string
	}{
		"all is as it was":         {given(inBook("n2", otherAddr, nil)), "ours", ""},
		"a peer was recovered":     {given(inBook("n2", otherAddr, recovered)), recoveredID, superseded},
		"it serves no clients":     {given(inBook("n2", otherAddr, nil)), recoveredID, superseded},
		"the own one is lost":      {given(inBook("n2", otherAddr, leaderless("n2", "ours"))), recoveredID, superseded},
		"the own one is led":       {given(inBook("n2", otherAddr, ledBy("n2", "ours"))), recoveredID, ""},
		"join names a led own one": {given(inBook("n3", "127.0.0.1:4", nil), answers(otherAddr, recovered), answers(thirdAddr, ledBy("n3", "ours")), rejoins), "ours", ""},
		"only join names it":       {given(inBook("n3", thirdAddr, nil), answers(otherAddr, recovered)), "ours", ""},
		"and the node may rejoin":  {given(inBook("n3", thirdAddr, nil), answers(otherAddr, recovered), silent(thirdAddr), rejoins), "ours", superseded},
	} {
		play(t, name, append(given(memberOf(3), bootstraps), c.given...), func(s *scene) {
			s.peers = c.peers
			_, err := s.Check(fakeNode{s}, s.book())
			wantError(s.t, err, c.want)
			if len(s.dialed) != 2 || slices.Contains(s.dialed, "own") {
				s.t.Errorf("it has dialed %q", s.dialed)
			}
		})
	}
}

// attemptStart takes a closed directory as far as Check, and concludes a failure, as a server does.
func (s *scene) attemptStart() error {
	j := New(s.cfg)
	if err := j.Inspect(); err != nil {
		return j.Conclude(err)
	}
	dir, err := storage.Open(storageOptions(s.cfg.Dir))
	if err != nil {
		return j.Conclude(err)
	}
	if s.Member, err = j.Open(dir); err == nil {
		_, err = s.Check(fakeNode{s}, cluster.NewAddressBook())
		s.stopped = err
	}
	if err = errors.Join(err, dir.Close()); err != nil {
		return j.Conclude(err)
	}
	return nil
}

// A script may start the empty node first and remove the old member next.
func TestRemovalSoonAfterAReplacementMeansTheFormerSelf(t *testing.T) {
	ours := ledBy("n2", "ours")
	for listed, st := range map[bool]*cluster.ClusterStatus{true: with(ours, lostSelf), false: ours} {
		play(t, "", given(answers(otherAddr, st), admits), func(s *scene) {
			s.start()
			s.pass(time.Second)
			s.edit(func() { s.removed = true })
			s.pass(2 * time.Second)
			s.Close()
			if (s.stopped == ErrComeback) != listed {
				s.t.Errorf("it stops with %v", s.stopped)
			}
		})
	}
}

func TestNodeTakesTheServerIDThatItsClusterKnows(t *testing.T) {
	for name, c := range map[string]struct {
		configured func(*scene) string
		want       error
	}{
		"it is not added yet":     {func(*scene) string { return "" }, nil},
		"it is added by its id":   {func(s *scene) string { return s.dir.Identity().ServerID }, nil},
		"it is added by its name": {func(*scene) string { return "n1" }, ErrServerID},
	} {
		play(t, name, nil, func(s *scene) {
			s.voters, s.configuredID = 3, c.configured(s)
			s.run(time.Second)
			if id := s.dir.Identity().ServerID; s.stopped != c.want || (id == "n1") != (c.want != nil) {
				s.t.Errorf("%v, with the id %q", s.stopped, id)
			}
		})
	}
	play(t, "the id outlasts a restart", given(memberOf(3)), func(s *scene) {
		testenv.Must(s.t, s.dir.SetServerID("n1"))
		s.reopen()
		if s.dir.Identity().ServerID != "n1" {
			s.t.Errorf("the id is %q", s.dir.Identity().ServerID)
		}
	})
	play(t, "another directory gets its name later", given(memberOf(3)), func(s *scene) {
		s.configuredID = string(s.dir.Identity().RaftID())
		s.start()
		s.edit(func() { s.configuredID = "n1/other" })
		s.pass(time.Second)
		wantError(s.t, s.stopped, "")
	})
	if err := newScene(t, nil).closed().Conclude(ErrServerID); err != nil || !Restarts(ErrServerID) {
		t.Errorf("the node does not start again: %v", err)
	}
}
