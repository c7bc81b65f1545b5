package main

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
)

// fault is what is wrong with the first address of a list.
type fault string

const (
	cutOff   fault = "cut off"
	removed  fault = "removed"
	loading  fault = "loading"
	frozen   fault = "frozen"
	witness  fault = "witness"
	stranger fault = "another cluster"
	election fault = "no leader"
)

// faults begins with those that take longest.
var faults = []fault{election, frozen, cutOff, loading, removed, witness, stranger}

// byFault has a pattern of output for some faults.
type byFault map[fault]string

// outage is how long the cluster of the fault election is kept from having a leader, in each stage.
const outage = 4 * time.Second

// untilTheEnd is longer than any track takes.
const untilTheEnd = 30 * time.Minute

// world is a cluster with one fault.
type world struct {
	fault fault
	bed   testbed
	// t is the test that owns the nodes.
	t testing.TB
	// members are n1, n2 and so on. odd is the faulty node, or nil for the fault election.
	members   []*bedNode
	odd       *bedNode
	clusterID string
	archive   string
	// flags has what each node was started with.
	flags map[*bedNode][]string
	// others are the nodes that commands are going to add, and words the values of the rows' variables.
	others map[string]*bedNode
	words  map[string]string
	// preparedIndex is the log index at which the rows begin.
	preparedIndex int
}

// newWorld starts a cluster in which data:early was written before the fault, and data:late after it.
func newWorld(t testing.TB, bed testbed, f fault, members int) *world {
	w := &world{
		fault: f, t: t, bed: bed, archive: bed.newDir(),
		flags: map[*bedNode][]string{}, others: map[string]*bedNode{}, words: map[string]string{},
	}
	first := w.startNode("n1", f == election, "--bootstrap", "--bootstrap-force", "--zone", "a")
	w.clusterID = first.awaitCluster("n1 leads", anyStatus).ClusterID
	w.members = []*bedNode{first}
	for i := 2; i <= members; i++ {
		w.members = append(w.members, w.startNode("n"+strconv.Itoa(i), f == election, "--join", first.resp, "--zone", "b"))
	}
	w.do(t, "SET", "data:early", "early-value")
	switch f {
	case election:
	case stranger:
		w.odd = w.startNode("odd", false, "--bootstrap", "--bootstrap-force", "--archive-url", "file://"+bed.newDir())
		w.odd.awaitReply("OK", "SET", "foreign", "v")
	default:
		w.odd = w.startNode("odd", true, "--join", first.resp, "--zone", "c", "--witness="+strconv.FormatBool(f == witness))
		members++
	}
	first.awaitCluster("all nodes vote", hasVoters(members))
	w.spoil()
	w.do(t, "SET", "data:late", "late-value")
	w.words["ID"], w.words["PATIENCE"] = w.clusterID, "50s"
	if oddIsDown[f] != "" { // Waiting for health is in vain.
		w.words["PATIENCE"] = "3s"
	}
	w.words["CHECK_PATIENCE"] = w.words["PATIENCE"]
	if f == stranger { // A check uses up its patience before it refuses the list.
		w.words["CHECK_PATIENCE"] = "10s"
	}
	return w
}

// startNode starts a node. If it is linked, the testbed's cut separates it from its peers.
func (w *world) startNode(id string, linked bool, more ...string) *bedNode {
	n := w.bed.add(id, linked)
	w.flags[n] = append([]string{
		"--raft-profile", "wan", "--stabilization-ms", "50", "--handover-timeout-ms", "1",
		"--archive-url", "file://" + w.archive, "--archive-interval", "200ms",
	}, more...)
	return n.start(w.flags[n]...)
}

// restart kills a node and starts it again. It does not wait.
func (w *world) restart(n *bedNode) {
	n.Kill()
	n.Start(w.flags[n]...)
}

// spoil gives the odd node its fault.
func (w *world) spoil() {
	if slices.Contains([]fault{cutOff, removed, loading, frozen}, w.fault) {
		w.odd.awaitReply("early-value", "GET", "data:early")
	}
	switch w.fault {
	case cutOff:
		w.bed.cut()
		w.odd.await("it misses its leader", func() bool { return infoField(w.odd, "master_link_status") == "down" })
	case loading:
		w.bed.cut()
		w.restart(w.odd)
		w.odd.await("it loads", func() bool { return infoField(w.odd, "loading") == "1" && infoField(w.odd, "raft_state") != "" })
	case removed:
		w.members[0].mustRun("cluster", "remove", "odd")
		w.odd.await("it knows of its removal", func() bool { return infoField(w.odd, "raft_state") == "removed" })
	case frozen:
		w.odd.Freeze(untilTheEnd)
	}
}

// beginOutage leaves the cluster without a leader. The channel is closed when its nodes can reach each other again.
func (w *world) beginOutage(t testing.TB) <-chan struct{} {
	w.bed.cut()
	pollUntil(t, "no node has a leader", func() bool {
		return !slices.ContainsFunc(w.members, func(n *bedNode) bool { return infoField(n, "raft_state") == "leader" })
	})
	over := make(chan struct{})
	time.AfterFunc(outage, func() {
		w.bed.mend()
		close(over)
	})
	return over
}

// nodes returns those of the list of addresses, the faulty one first.
func (w *world) nodes() []*bedNode {
	if w.odd == nil {
		return w.members
	}
	return append([]*bedNode{w.odd}, w.members...)
}

// firstToAnswer is the node that a command for one node has to take.
func (w *world) firstToAnswer() *bedNode {
	if w.fault == frozen {
		return w.members[0]
	}
	return w.nodes()[0]
}

// leader waits until the cluster has one.
func (w *world) leader(t testing.TB) *bedNode {
	t.Helper()
	i := -1
	pollUntil(t, "there is a leader", func() bool {
		i = slices.IndexFunc(w.members, func(n *bedNode) bool { return infoField(n, "raft_state") == "leader" })
		return i >= 0
	})
	return w.members[i]
}

// do returns the leader's reply to a command that is safe to repeat.
func (w *world) do(t testing.TB, words ...string) (reply string) {
	t.Helper()
	pollUntil(t, "the leader answers "+words[0], func() bool {
		reply = w.leader(t).ask(words...)
		code, _, _ := strings.Cut(reply, " ")
		return !slices.Contains([]string{"LOADING", "CLUSTERDOWN", "MASTERDOWN", "READONLY", "TRYAGAIN", "UNKNOWN", "respclient:"}, code)
	})
	return reply
}

// status is the leader's.
func (w *world) status(t testing.TB) (st *cluster.ClusterStatus) {
	t.Helper()
	pollUntil(t, "the leader tells its status", func() bool {
		leader := w.leader(t)
		st, _ = leader.admin().Status(t.Context(), leader.resp)
		return st != nil && st.LeaderID == leader.id
	})
	return st
}
