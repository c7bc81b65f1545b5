package main

import (
	"context"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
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

// world is a cluster with one fault.
type world struct {
	fault fault
	// t is the test that owns the processes. Rows report to their own.
	t *testing.T
	// members are n1, n2 and so on. odd is the faulty node, or nil for the fault election.
	members   []*node
	odd       *node
	clusterID string
	archive   string
	links     *peerLinks
	// standalone has the address of each node's standalone port, and flags what it was started with.
	standalone map[*node]string
	flags      map[*node][]string
	// others are the nodes that commands are going to add, and words the values of the rows' variables.
	others map[string]*node
	words  map[string]string
	// preparedIndex is the log index at which the rows begin.
	preparedIndex int
}

// newWorld starts a cluster in which data:early was written before the fault, and data:late after it.
func newWorld(t *testing.T, f fault, members int) *world {
	w := &world{
		fault: f, t: t, archive: t.TempDir(), links: newPeerLinks(t), standalone: map[*node]string{},
		flags: map[*node][]string{}, others: map[string]*node{}, words: map[string]string{},
	}
	first := w.startNode("n1", f == election, "--bootstrap", "--bootstrap-force", "--zone", "a")
	w.clusterID = first.awaitCluster("n1 leads", anyStatus).ClusterID
	w.members = []*node{first}
	for i := 2; i <= members; i++ {
		w.members = append(w.members, w.startNode("n"+strconv.Itoa(i), f == election, "--join", first.resp, "--zone", "b"))
	}
	w.do(t, "SET", "data:early", "early-value")
	switch f {
	case election:
	case stranger:
		w.odd = w.startNode("odd", false, "--bootstrap", "--bootstrap-force", "--archive-url", "file://"+t.TempDir())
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

// startNode starts a node. If it is linked, its peers reach it through w.links.
func (w *world) startNode(id string, linked bool, more ...string) *node {
	n, port := newNode(w.t, id), testport.Reserve(w.t, 1)
	flags := []string{
		"--raft-profile", "wan", "--stabilization-ms", "50", "--handover-timeout-ms", "1", "--standalone-port", strconv.Itoa(port),
		"--archive-url", "file://" + w.archive, "--archive-interval", "200ms",
	}
	if linked {
		flags = append(flags, "--raft-advertise", w.links.to(w.t, n.raft))
	}
	w.standalone[n], w.flags[n] = localAddr(port), append(flags, more...)
	n.start(w.t, w.flags[n]...)
	// An orderly stop would wait for the rest of the cluster, and a frozen node would not stop at all.
	w.t.Cleanup(n.killer())
	return n
}

// killer returns a function that kills the node's current process.
func (n *node) killer() func() {
	p := n.process
	return func() { p.signal(syscall.SIGKILL) }
}

// restart starts a node whose process has ended.
func (w *world) restart(n *node) {
	<-n.done
	n.process = launch(w.t, n.args(w.flags[n]...)...)
	w.t.Cleanup(n.killer())
}

// spoil gives the odd node its fault.
func (w *world) spoil() {
	if slices.Contains([]fault{cutOff, removed, loading, frozen}, w.fault) {
		w.odd.awaitReply("early-value", "GET", "data:early")
	}
	switch w.fault {
	case cutOff:
		w.links.cut()
		w.odd.await("it misses its leader", func() bool { return infoField(w.odd, "master_link_status") == "down" })
	case loading:
		w.links.cut()
		w.odd.signal(syscall.SIGKILL)
		w.restart(w.odd)
		w.odd.await("it loads", func() bool { return infoField(w.odd, "loading") == "1" && infoField(w.odd, "raft_state") != "" })
	case removed:
		runCluster(w.t, "remove", "odd", "--addr", w.members[0].resp)
		w.odd.await("it knows of its removal", func() bool { return infoField(w.odd, "raft_state") == "removed" })
	case frozen:
		freeze(w.t, w.odd)
	}
}

// beginOutage leaves the cluster without a leader. The channel is closed when its nodes can reach each other again.
func (w *world) beginOutage(t *testing.T) <-chan struct{} {
	w.links.cut()
	pollUntil(t, "no node has a leader", func() bool {
		return !slices.ContainsFunc(w.members, func(n *node) bool { return infoField(n, "raft_state") == "leader" })
	})
	over := make(chan struct{})
	time.AfterFunc(outage, func() {
		close(over)
		w.links.mend()
	})
	return over
}

// nodes returns those of the list of addresses, the faulty one first.
func (w *world) nodes() []*node {
	if w.odd == nil {
		return w.members
	}
	return append([]*node{w.odd}, w.members...)
}

// firstToAnswer is the node that a command for one node has to take.
func (w *world) firstToAnswer() *node {
	if w.fault == frozen {
		return w.members[0]
	}
	return w.nodes()[0]
}

// leader waits until the cluster has one.
func (w *world) leader(t *testing.T) *node {
	t.Helper()
	i := -1
	pollUntil(t, "there is a leader", func() bool {
		i = slices.IndexFunc(w.members, func(n *node) bool { return infoField(n, "raft_state") == "leader" })
		return i >= 0
	})
	return w.members[i]
}

// do returns the leader's reply to a command that is safe to repeat.
func (w *world) do(t *testing.T, words ...string) (reply string) {
	t.Helper()
	pollUntil(t, "the leader answers "+words[0], func() bool {
		reply = w.leader(t).ask(words...)
		code, _, _ := strings.Cut(reply, " ")
		return !slices.Contains([]string{"LOADING", "CLUSTERDOWN", "READONLY", "TRYAGAIN", "UNKNOWN", "respclient:"}, code)
	})
	return reply
}

// status is the leader's.
func (w *world) status(t *testing.T) (st *cluster.ClusterStatus) {
	t.Helper()
	pollUntil(t, "the leader tells its status", func() bool {
		leader := w.leader(t)
		st, _ = leader.admin().Status(t.Context(), leader.resp)
		return st != nil && st.LeaderID == leader.id
	})
	return st
}

// awaitFollowers waits until there is a leader, and it is in touch with all other members.
func (w *world) awaitFollowers(t *testing.T) {
	t.Helper()
	late := func(m cluster.MemberStatus) bool {
		inTouch := m.LastContactMillis >= 0 && m.LastContactMillis < time.Second.Milliseconds()
		return m.State != "leader" && (m.State != "follower" || !inTouch)
	}
	pollUntil(t, "all members follow the leader", func() bool { return !slices.ContainsFunc(w.status(t).Members, late) })
}

// pollUntil is testenv.Eventually at a pace that many clusters can share.
func pollUntil(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(awaitTimeout); !holds(); time.Sleep(awaitPause) {
		if time.Now().After(deadline) {
			t.Fatalf("not in time: %s", what)
		}
	}
}

func infoField(n *node, name string) string {
	return respclient.ParseInfo(n.ask("INFO", "server", "persistence", "replication", "raft", "archive"))[name]
}

// peerLinks forwards connections between nodes, unless it is cut.
type peerLinks struct {
	mu   sync.Mutex
	up   context.Context // ends with the next cut
	down context.CancelFunc
}

func newPeerLinks(t *testing.T) *peerLinks {
	l := new(peerLinks)
	l.mend()
	t.Cleanup(l.cut)
	return l
}

func (l *peerLinks) mend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.up, l.down = context.WithCancel(context.Background())
}

func (l *peerLinks) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down()
}

// to returns an address that leads to addr.
func (l *peerLinks) to(t *testing.T, addr string) string {
	return testenv.Serve(t, func(in net.Conn) {
		l.mu.Lock()
		up := l.up
		l.mu.Unlock()
		out, err := new(net.Dialer).DialContext(up, "tcp", addr)
		if err != nil {
			return
		}
		hangUp := func() { _, _ = in.Close(), out.Close() }
		defer context.AfterFunc(up, hangUp)()
		var back sync.WaitGroup
		back.Go(func() {
			_, _ = io.Copy(in, out)
			hangUp()
		})
		_, _ = io.Copy(out, in)
		hangUp()
		back.Wait()
	})
}
