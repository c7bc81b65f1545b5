package members

import (
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestFailoverUnderLoad repeatedly kills the leader while clients write. Another node must take over with all
// acknowledged writes, and the killed node must catch up.
//
//test:core
func TestFailoverUnderLoad(t *testing.T) {
	pace.MeasuresTime(t)
	kills := testenv.Size(2, 3)
	if testcluster.Long() {
		kills = 20
	}
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4})
	var took []time.Duration
	for range kills {
		load.AwaitAcks(pace.Scaled(200))
		lead := c.Leader()
		moment := time.Now()
		lead.Kill9()
		took = append(took, load.AwaitAckAfter(moment, lead.RespAddr))
		lead.Restart()
		c.AwaitVoters(3)
	}
	record := load.Stop()
	t.Logf("from kill -9 of the leader to the first acknowledged write: %v", took)
	slices.Sort(took)
	t.Logf("min %s, median %s, max %s; %s", took[0], took[len(took)/2], took[len(took)-1], record)
	if median := took[len(took)/2]; pace.TooSlow(median, time.Second) {
		t.Errorf("the median failover took %s; README.md promises less than a second", median)
	}
	record.Verify(c)
	c.CheckDigests()
	for _, n := range c.Nodes {
		record.VerifyAt(c, n)
	}
}

// TestLargeWritesKeepTheLeader checks that writes of the maximum size cause no election, even when all cores are busy.
func TestLargeWritesKeepTheLeader(t *testing.T) {
	testenv.FullOnly(t, "TestImportFiles") // this test occupies all cores
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	lead := c.Leader()
	term := lead.Info("raft", "raft_term")
	var idle atomic.Bool
	defer idle.Store(true)
	for range runtime.NumCPU() {
		go func() {
			for !idle.Load() {
			}
		}()
	}
	conn, value := lead.Dial(), strings.Repeat("v", 31<<20)
	conn.Timeout = time.Minute
	for range 3 {
		if v, err := conn.Do("SET", "large", value); err != nil || v.IsError() {
			t.Fatal(v, err)
		}
	}
	if now := c.Leader().Info("raft", "raft_term"); now != term {
		t.Errorf("term %s has become term %s", term, now)
	}
}

// TestMajorityKilled checks that no write is acknowledged without a quorum, and that none is lost when it returns.
//
//test:core
func TestMajorityKilled(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4})
	load.AwaitAcks(pace.Scaled(500))
	lead := c.Leader()
	killed := c.Followers()
	for _, n := range killed {
		n.Kill9()
	}
	c.Await("the leader without a majority steps down", func() bool { return lead.State() != "leader" })
	before := load.Acks()
	if _, err := lead.Try("SET", "lonely", "1"); err == nil {
		t.Error("a write was acknowledged without a majority")
	}
	if now := load.Acks(); now != before {
		t.Errorf("%d writes were acknowledged without a majority", now-before)
	}
	for _, n := range killed {
		n.Restart()
	}
	c.AwaitVoters(3)
	load.AwaitAcks(pace.Scaled(200))
	record := load.Stop()
	t.Log(record)
	record.Verify(c)
}

// TestAllKilled kills all nodes at once under load.
//
//test:core
func TestAllKilled(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4})
	for range testenv.Size(1, 2) {
		load.AwaitAcks(pace.Scaled(500))
		c.KillAll()
		start := time.Now()
		c.LaunchAll()
		c.AwaitVoters(3)
		t.Logf("all nodes were killed and are back after %s", time.Since(start))
	}
	load.AwaitAcks(pace.Scaled(100))
	record := load.Stop()
	t.Log(record)
	record.Verify(c)
}

// TestPausedLeader checks that a leader that was replaced while it was frozen does not answer from its old state.
//
//test:core
func TestPausedLeader(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	old := c.Leader()
	conn := old.Dial()
	if v, err := conn.Do("SET", "k", "old"); err != nil || v.IsError() {
		t.Fatal(v, err)
	}
	writing := old.Dial()
	old.Pause()
	testenv.Must(t, writing.Send("SET", "late", "1"))
	if err := conn.Send("GET", "k"); err != nil { // waits in the paused leader's socket
		t.Fatal(err)
	}
	c.Do("SET", "k", "new")
	old.Continue()
	start := time.Now()
	v, err := conn.Receive()
	if err == nil && v.Str == "old" {
		t.Error("a deposed leader served a stale read")
	}
	t.Logf("the read that waited in the paused leader ended after %s: %s %v", time.Since(start), v.Str, err)
	late, err := writing.Receive()
	acked := err == nil && !late.IsError()
	t.Logf("so did the write: %s %v", late.Str, err)
	c.AwaitVoters(3)
	if got := c.Do("EXISTS", "late"); acked && got.Int != 1 {
		t.Error("a deposed leader acknowledged a write that is lost")
	}
	if v = c.Do("GET", "k"); v.Str != "new" {
		t.Errorf("GET k: %+v", v)
	}
}
