package storage

import (
	"bytes"
	"encoding/binary"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// scriptedLeader sends the messages of a leader of term 2 to a real Raft follower.
type scriptedLeader struct {
	t         *testing.T
	transport *raft.InmemTransport
}

var leaderHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2"), Addr: []byte("leader")}

// startFollower runs Raft on d. The caller calls stop before it closes d.
func startFollower(t *testing.T, d *Dir) (leader scriptedLeader, stop func()) {
	t.Helper()
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "follower", hclog.NewNullLogger()
	conf.HeartbeatTimeout, conf.ElectionTimeout = time.Hour, time.Hour
	addr, followerSide := raft.NewInmemTransport("follower")
	_, leaderSide := raft.NewInmemTransportWithTimeout("leader", time.Minute)
	leaderSide.Connect(addr, followerSide)
	r, err := raft.NewRaft(conf, &listFSM{}, d.Log(), d.Stable(), d.Snapshots(), followerSide)
	testenv.Must(t, err)
	return scriptedLeader{t, leaderSide}, func() { testenv.Must(t, r.Shutdown().Error()) }
}

func (l scriptedLeader) installSnapshot(index uint64) {
	l.t.Helper()
	const state = "state"
	req := &raft.InstallSnapshotRequest{
		RPCHeader: leaderHeader, SnapshotVersion: 1, Term: 2, LastLogIndex: index, LastLogTerm: 2,
		Configuration: raft.EncodeConfiguration(testConf), ConfigurationIndex: 1, Size: int64(len(state)),
	}
	var resp raft.InstallSnapshotResponse
	testenv.Must(l.t, l.transport.InstallSnapshot("follower", "follower", req, &resp, strings.NewReader(state)))
}

// appendEntries sends the entries after prev, up to last.
func (l scriptedLeader) appendEntries(prev, prevTerm, last uint64) {
	l.t.Helper()
	req := &raft.AppendEntriesRequest{RPCHeader: leaderHeader, Term: 2, PrevLogEntry: prev, PrevLogTerm: prevTerm}
	for index := prev + 1; index <= last; index++ {
		req.Entries = append(req.Entries, entry(index, 2))
	}
	testenv.Must(l.t, l.transport.AppendEntries("follower", "follower", req, new(raft.AppendEntriesResponse)))
}

// The follower once led, and its entries 12 to 14 were never committed. If those entries outlived the snapshot, the
// node could send them to others as a leader. A late message that conflicts with entry 12 would also delete 51 to 60.
func TestInstalledSnapshotEmptiesTheLog(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		d := mustOpen(t, testOptions(tempDir(t), kind))
		fill(t, d, 1, 14, 1)
		leader, stop := startFollower(t, d)
		defer stop()
		leader.installSnapshot(50)
		leader.appendEntries(50, 2, 60)
		leader.appendEntries(11, 1, 20)
		wantEntries(t, d, 51, 60, 2)
	})
}

// Up to 1.1.0, a node with BoltDB kept its old entries when it installed a snapshot. Here those are of term 1, the
// installed snapshot ends at entry 50 of term 2, and the node has acknowledged the entries 51 to 80.
func TestEntriesFromBeforeAnInstalledSnapshotAreDropped(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ oldLast, newestSnapshot uint64 }{
		"a gap up to the snapshot":      {14, 50},
		"a gap after the first entry":   {1, 50},
		"a gap of one entry":            {49, 50},
		"a gap before a later snapshot": {14, 70},
		"a snapshot of the whole log":   {14, 80},
		"a conflict and no gap":         {50, 50},
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(tempDir(t), LogBoltDB)
			d := mustOpen(t, o)
			fill(t, d, 1, c.oldLast, 1)
			fill(t, d, 51, 80, 2)
			snapshot(t, d, c.newestSnapshot, 2, []byte("state"))
			for range 2 {
				mustClose(t, d)
				d = mustOpen(t, o)
				wantEntries(t, d, 51, 80, 2)
			}
		})
	}
}

// Entries in front of a node's own snapshot serve followers that lag.
func TestTrailingEntriesSurviveARestart(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		o := testOptions(tempDir(t), kind)
		d := mustOpen(t, o)
		fill(t, d, 1, 60, 1)
		snapshot(t, d, 60, 1, []byte("state"))
		testenv.Must(t, d.Log().DeleteRange(1, 20))
		mustClose(t, d)
		wantEntries(t, mustOpen(t, o), 21, 60, 1)
	})
}

// The snapshot ends at entry 50 of term 2, and the log is of term 1.
func TestObsoleteLogIsDroppedWhereverItEnds(t *testing.T) {
	t.Parallel()
	forKinds(t, func(t *testing.T, kind string) {
		for _, c := range []struct{ first, last uint64 }{{40, 49}, {40, 50}, {40, 60}, {50, 60}} {
			o := testOptions(tempDir(t), kind)
			d := mustOpen(t, o)
			fill(t, d, c.first, c.last, 1)
			setTerm(t, d, 2)
			snapshot(t, d, 50, 2, []byte("state"))
			mustClose(t, d)
			wantEntries(t, mustOpen(t, o), 0, 0, 2)
		}
	})
}

// The term of a damaged entry proves no conflict, so nothing may be deleted because of that term.
func TestObsoleteLogIsNotInferredFromDamage(t *testing.T) {
	t.Parallel()
	o := testOptions(tempDir(t), LogBoltDB)
	d := mustOpen(t, o)
	fill(t, d, 1, 60, 2)
	snapshot(t, d, 50, 2, []byte("state"))
	withoutChecksum := entry(50, 1)
	testenv.Must(t, d.log.raw.StoreLog(withoutChecksum))
	mustClose(t, d)
	wantRefused(t, o, ErrDamaged)
}

// The log has the entries 21 to 60, the snapshot ends at 50, and damage changes one key.
func TestObsoleteLogIsNotInferredFromADamagedKey(t *testing.T) {
	t.Parallel()
	key := func(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }
	for name, c := range map[string]struct{ from, to uint64 }{
		"raised":                {22, 22 + 4096},
		"lowered":               {22, 6},
		"same as the next":      {22, 23},
		"the first one lowered": {21, 5},
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(tempDir(t), LogBoltDB)
			d := mustOpen(t, o)
			fill(t, d, 21, 60, 1)
			snapshot(t, d, 50, 1, []byte("state"))
			mustClose(t, d)
			mutate(t, filepath.Join(o.Path, logName, logBoltName), func(b []byte) []byte {
				// The value that follows a key is a MessagePack map of six fields.
				const valueStart = 0x86
				return bytes.ReplaceAll(b, append(key(c.from), valueStart), append(key(c.to), valueStart))
			})
			d = mustOpen(t, o)
			if err := d.log.raw.GetLog(c.from, new(raft.Log)); err == nil {
				t.Fatal("the key was not changed")
			}
			if first, err := d.Log().FirstIndex(); err != nil || first > 21 {
				t.Errorf("the log begins at %d: %v", first, err)
			}
		})
	}
}
