package join

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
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
		"the leader removes it":      {given(lists(lostSelf, fsm.LevelZones), removes), "remove at 2", ""},
		"a non-voter":                {given(lists(lost, fsm.LevelZones), removes), "remove at 2", ""},
		"a standby stays one":        {given(lists(standby, fsm.LevelZones), removes), "", ""},
		"unless it votes":            {given(lists(votingStandby, fsm.LevelZones), removes), "remove at 2", ""},
		"or the level is too low":    {given(lists(standby, fsm.LevelZones-1), removes), "remove at 2", ""},
		"the cluster was recovered":  {given(answers(otherAddr, ledBy("n2", recoveredID))), "", ""},
		"its identity is unreadable": {given(answers(otherAddr, ours), unreadable), "", ""},
		"the book names a member":    {given(rejoins, inBook("n2", otherAddr, ours)), "", ""},
		"join comes before the book": {given(rejoins, inBook("n3", thirdAddr, nil), answers(otherAddr, ours)), "", ""},

		"no other node is known": {given(rejoins), "", "no other node is known"},
		"the disk is too small":  {given(answers(otherAddr, ours), diskIsFull), "", "are free"},
		"nobody answers":         {given(silent(otherAddr)), "", "connection refused"},
		"there is no leader":     {given(answers(otherAddr, leaderless("n2", "ours"))), "", "has no leader"},
		"another cluster":        {given(answers(otherAddr, ledBy("n2", "theirs"))), "", "belongs to cluster ours"},
		"it runs elsewhere":      {given(lists(runningSelf, fsm.LevelZones)), "", "runs elsewhere"},
		"the leader refuses":     {given(lists(lostSelf, fsm.LevelZones), refuses), "remove at 2", "this node: no majority"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t, append(given(memberOf(3)), c.given...))
				wantError(t, s.closed().Rejoin(io.EOF), c.refusal)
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
		if !FixableByRejoin(err) {
			t.Errorf("not %v", err)
		}
	}
	if FixableByRejoin(new(cluster.CopyError)) {
		t.Error("a copy would take the place of its original")
	}
}

func TestRejoinNeedsTheSizeOfTheData(t *testing.T) {
	if err := New(Config{}).checkRejoinSpace(filepath.Join(t.TempDir(), "missing")); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

func TestDirectoryInUseIsNotMoved(t *testing.T) {
	s := newScene(t, nil)
	if err := New(s.cfg).StartOver(); !errors.Is(err, storage.ErrLocked) {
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
		"the cluster has a size":    {given: wanted(silent(ownAddr), answers(otherAddr, with(ours, lostSelf))), want: true},
		"it was not removed":        {given: wanted(answers(otherAddr, ours), func(s *scene) { s.removed = false })},
		"no setting wants it":       {given: given(answers(otherAddr, ours)), loading: true},
		"there is room":             {given: given(expects(2), answers(otherAddr, ours)), loading: true, want: true},
		"it was removed as it ran":  {given: given(expects(2), answers(otherAddr, ours))},
		"there is no room":          {given: given(expects(1), answers(otherAddr, ours)), loading: true, reason: "members of bootstrap-expect"},
		"nobody answers":            {given: wanted(silent(otherAddr)), reason: "knows a leader"},
		"there is no leader":        {given: wanted(answers(otherAddr, leaderless("n2", "ours"))), reason: "knows a leader"},
		"only it claims to lead":    {given: wanted(answers(otherAddr, ledBy("n1", "ours"))), reason: "knows a leader"},
		"join names another":        {given: wanted(answers(otherAddr, ledBy("n2", "theirs"))), reason: "belong to cluster"},
		"it never knew its cluster": {given: wanted(answers(otherAddr, ours), func(s *scene) { s.status.ClusterID = "" }), want: true},
		"the disk is too small":     {given: wanted(answers(otherAddr, ours), diskIsFull), reason: "are free"},
	} {
		play(t, name, append(given(memberOf(3), func(s *scene) { s.removed = true }), c.given...), func(s *scene) {
			if got := s.AwaitComeback(s.limit(5*comebackInterval/2), func() bool { return c.loading }); got != c.want {
				s.t.Errorf("it comes back: %t", got)
			}
			if c.reason == "" {
				s.wantLogged("does not join again", 0)
			} else {
				s.wantLogged(c.reason, 1)
			}
		})
	}
}

// A script may start the empty node first and remove the old member next.
func TestRemovalSoonAfterAReplacementMeansTheFormerSelf(t *testing.T) {
	ours := ledBy("n2", "ours")
	for listed, st := range map[bool]*cluster.ClusterStatus{true: with(ours, lostSelf), false: ours} {
		play(t, "", given(answers(otherAddr, st)), func(s *scene) {
			testenv.Must(s.t, s.Join(s.t.Context(), otherAddr))
			s.removed = true
			if s.AwaitComeback(s.limit(2*comebackInterval), nil) != listed {
				s.t.Errorf("want %t", listed)
			}
		})
	}
}

func TestAwaitServerID(t *testing.T) {
	for name, c := range map[string]struct {
		then  setup
		want  error
		waits bool
	}{
		"it is not added yet":       {func(*scene) {}, nil, true},
		"it is added by its id":     {func(s *scene) { s.configuredID = s.dir.Identity().ServerID }, nil, false},
		"it is added by its name":   {func(s *scene) { s.configuredID = "n1" }, ErrServerID, false},
		"its name cannot be stored": {func(s *scene) { s.configuredID = "n1"; s.closed() }, storage.ErrClosed, false},
	} {
		play(t, name, nil, func(s *scene) {
			c.then(s)
			ctx := s.limit(time.Second)
			err := s.AwaitServerID(ctx)
			if plain := s.dir.Identity().ServerID == "n1"; !errors.Is(err, c.want) || (ctx.Err() != nil) != c.waits || plain != (c.want == ErrServerID) {
				s.t.Errorf("%v, with the id %q", err, s.dir.Identity().ServerID)
			}
		})
	}
	play(t, "its id is plain", given(memberOf(3)), func(s *scene) {
		s.configuredID = "n1"
		testenv.Must(s.t, s.AwaitServerID(s.limit(time.Second)))
	})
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
			j := s.closed()
			if c.damaged {
				damageEntry(t, storage.Former{Path: s.cfg.Dir}, 2)
			}
			testenv.Must(t, j.LeaveUnusedCluster())
			s.wantStartedOver(c.want)
		})
	}

	if addr, _ := New(newScene(t, given(theirs)).cfg).otherCluster(t.Context(), []string{otherAddr}, ""); addr != "" {
		t.Error("a node without a cluster has found another one")
	}

	// Its former data belong to a cluster that it is about to join again.
	s := newScene(t, given(unused, startedOver, unused, theirs))
	testenv.Must(t, s.closed().LeaveUnusedCluster())
	if all, err := storage.ListFormer(s.cfg.Dir); len(all) != 1 {
		t.Errorf("the former data are %v: %v", all, err)
	}
}

func TestOnlyANodeWithoutStateChangesItsID(t *testing.T) {
	theirs := answers(otherAddr, ledBy("n2", "theirs"))
	replica := func(s *scene) { s.cfg.Replica = true }
	renamed := func(s *scene) { s.cfg.NodeID = "n9" }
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
		"its id is kept":          {given(theirs), false},
		"it joins nobody":         {given(renamed), false},
		"it may bootstrap":        {given(theirs, renamed, func(s *scene) { s.cfg.Bootstrap = true }), false},
		"it has state":            {given(memberOf(1, command(fsm.EntryCalls)), theirs, renamed), false},
		"it expects itself":       {given(theirs, renamed, expects(1)), false},
		"it has only a term":      {given(hasTerm, theirs, renamed), false},
		"it knows its cluster":    {given(hasClusterID, theirs, renamed), false},
		"it is no replica":        {given(unused, silent(otherAddr), renamed), false},
		"its id cannot be read":   {given(unused, unreadable, theirs), false},
		"its directory is empty":  {given(theirs, func(s *scene) { s.cfg.Dir = s.t.TempDir() }), false},
		"it has no directory":     {given(theirs, func(s *scene) { s.cfg.Dir += ".missing" }), false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, c.given)
			testenv.Must(t, s.closed().LeaveUnusedCluster())
			s.wantStartedOver(c.want)
		})
	}

	if newScene(t, given(unused, startedOver, unused, theirs, replica, renamed)).closed().isRenamedJoiner() {
		t.Error("a replica with former data starts over again")
	}
}

func TestFormerDataGoOnlyWithProof(t *testing.T) {
	const waits, deleted, kept = "waits", "deleted", "kept"
	const lasts = 5*rejoinPollInterval + 1
	for name, c := range map[string]struct {
		readErr, doubt error
		want           string
		checks         int
	}{
		"the cluster holds them": {want: deleted, checks: 1},
		"it may not":             {doubt: io.EOF, want: kept, checks: 1},
		"there is no leader":     {readErr: io.EOF, want: waits},
		"the node is behind":     {doubt: cluster.ErrNotCaughtUp, want: waits, checks: 6},
	} {
		play(t, name, given(memberOf(3), startedOver), func(s *scene) {
			s.readErr = c.readErr
			s.doubt = c.doubt
			ctx := s.limit(lasts)
			s.TendFormerData(ctx)
			got := deleted
			if len(s.former.list()) > 0 {
				got = waits
			} else if len(s.Kept()) > 0 {
				got = kept
			}
			if got != c.want || len(s.acts) != c.checks || (ctx.Err() == nil) != (got == deleted) {
				s.t.Errorf("%s, after %q", got, s.acts)
			}
		})
	}
}

func TestDiscardDeletesEachFolder(t *testing.T) {
	play(t, "", given(memberOf(3), startedOver, memberOf(3), startedOver), func(s *scene) {
		for _, folder := range s.former.list() {
			testenv.Must(s.t, s.former.dispose(folder, "", io.EOF))
		}
		testenv.Must(s.t, s.Discard([]string{s.Kept()[0].Path, s.Kept()[1].Path}))
		if len(s.Kept()) > 0 {
			s.t.Errorf("it keeps %v", s.Kept())
		}
	})
}

func TestFormerDataAreNamedByAnAbsolutePath(t *testing.T) {
	s := newScene(t, given(memberOf(3), startedOver))
	s.closed()
	want := filepath.Join(s.cfg.Dir, "lost-writes-a")
	t.Chdir(s.cfg.Dir)
	s.cfg.Dir = "."
	s.dir = openDir(t, ".")
	testenv.Must(t, s.open())
	testenv.Must(t, s.former.dispose(s.former.list()[0], "a", io.EOF))
	if got := s.Kept()[0].Path; got != want {
		t.Errorf("the path is %s", got)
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
		folder := s.former.list()[0]
		testenv.Must(s.t, os.RemoveAll(folder.Path))
		s.doubt = io.EOF
		s.check(s.limit(time.Second), folder)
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

func TestWhatTheProofIsToldOfFormerData(t *testing.T) {
	tick := command(fsm.EntryTick)
	compacted := func(upTo uint64) setup {
		return func(s *scene) { testenv.Must(s.t, s.dir.Log().DeleteRange(1, upTo)) }
	}
	metaDamaged := func(s *scene) {
		found, _ := filepath.Glob(filepath.Join(s.cfg.Dir, "snapshots", "*", "meta"))
		damage(s.t, found[0])
	}
	stateDamaged := func(s *scene) {
		found, _ := filepath.Glob(filepath.Join(s.cfg.Dir, "snapshots", "*", "state"))
		damage(s.t, found[0])
	}
	for name, c := range map[string]struct {
		given    []setup
		snapshot uint64
		forked   bool
		damaged  bool
	}{
		"a log":                    {},
		"a fork":                   {given: given(func(s *scene) { testenv.Must(s.t, s.dir.SetFork("why")) }), forked: true},
		"a snapshot":               {given: given(snapshotAt(2), compacted(2)), snapshot: 2},
		"one whose end is known":   {given: given(snapshotAt(2), stateDamaged), snapshot: 2},
		"one whose end is not":     {given: given(snapshotAt(2), metaDamaged), damaged: true},
		"there may be one":         {given: given(snapshotsUnreadable), damaged: true},
		"a gap after the snapshot": {given: given(snapshotAt(1), compacted(2)), snapshot: 1, damaged: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t, append(given(memberOf(3, tick, tick, tick, tick)), c.given...))
			testenv.Must(t, s.closed().StartOver())
			d, closeView := readFormer(storage.Former{Path: storage.QuarantinePath(s.cfg.Dir)})
			defer closeView()
			err := d.Entries(func(*raft.Log) {})
			if d.ClusterID != "ours" || d.Term != 2 || d.SnapshotIndex != c.snapshot || d.Forked != c.forked || (err != nil) != c.damaged {
				t.Errorf("%+v: %v", d, err)
			}
		})
	}
}

func TestVerdictsOutlastARestart(t *testing.T) {
	for want, verdict := range map[string]error{
		"":                     io.EOF,
		"a copy":               &cluster.CopyError{Why: "a copy"},
		"a fork":               &cluster.ForkError{Why: "a fork"},
		"recovered without it": &cluster.SupersededError{By: recoveredID},
	} {
		m := openMember(t, Config{}, nil)
		m.RecordFailure(verdict)
		_, err := restart(t, m)
		wantError(t, err, want)
	}
}

func TestOnlyANewNameIsValidated(t *testing.T) {
	unprintable := configured(func(c *Config) { c.NodeID = "n\t1" })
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

// peerPorts is a Peers at which each node is in one cluster.
type peerPorts struct {
	member    *Member
	clusterID string

	mu     sync.Mutex
	dialed []string
}

func (p *peerPorts) Handshake(_ context.Context, addr string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dialed = append(p.dialed, addr)
	p.member.NotePeer(transport.Identity{ClusterID: p.clusterID})
	return nil
}

func TestStartingMemberLooksForARecoveredCluster(t *testing.T) {
	const superseded = "recovered without it"
	recovered := ledBy("n2", recoveredID)
	for name, c := range map[string]struct {
		given []setup
		peers string // their cluster
		want  string
	}{
		"all is as it was":        {given(inBook("n2", otherAddr, nil)), "ours", ""},
		"a peer was recovered":    {given(inBook("n2", otherAddr, recovered)), recoveredID, superseded},
		"it serves no clients":    {given(inBook("n2", otherAddr, nil)), recoveredID, superseded},
		"the own one is lost":     {given(inBook("n2", otherAddr, leaderless("n2", "ours"))), recoveredID, superseded},
		"the own one is led":      {given(inBook("n2", otherAddr, ledBy("n2", "ours"))), recoveredID, ""},
		"only join names it":      {given(inBook("n3", thirdAddr, nil), answers(otherAddr, recovered)), "ours", ""},
		"and the node may rejoin": {given(inBook("n3", thirdAddr, nil), answers(otherAddr, recovered), silent(thirdAddr), rejoins), "ours", superseded},
	} {
		play(t, name, append(given(memberOf(3), bootstraps), c.given...), func(s *scene) {
			peers := &peerPorts{member: s.Member, clusterID: c.peers}
			bootstrap, err := s.Check(peers, s.book(), ownAddr)
			wantError(s.t, err, c.want)
			if bootstrap || len(peers.dialed) != 2 || slices.Contains(peers.dialed, "own") {
				s.t.Errorf("bootstrap is %t, and it has dialed %q", bootstrap, peers.dialed)
			}
		})
	}
	play(t, "an empty node", given(bootstraps), func(s *scene) {
		if bootstrap, err := s.Check(nil, nil, ownAddr); !bootstrap || err != nil {
			s.t.Errorf("bootstrap is %t: %v", bootstrap, err)
		}
	})
}
