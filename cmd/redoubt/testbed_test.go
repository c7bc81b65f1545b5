package main

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// testbed is where the nodes and commands of a test run: in a simulation, or as processes.
type testbed interface {
	// add adds a node that is off. If it is linked, cut separates it from all other nodes until mend.
	add(id string, linked bool) *bedNode
	cut()
	mend()
	// run runs a command to its end.
	run(t testing.TB, args ...string) (stdout, stderr string, status int)
	// access has the options with which clients reach the nodes.
	access() clusterclient.Options
	newDir() string
}

// lifecycle controls the process of a node, as nodesim.Node describes.
type lifecycle interface {
	Start(flags ...string)
	Kill()
	Freeze(length time.Duration)
	HasLogged(text string) bool
}

// bedNode is a server on either kind of testbed.
type bedNode struct {
	lifecycle
	t                    testing.TB
	bed                  testbed
	id, resp, standalone string
	// password is that with which the methods log in, or "".
	password string
}

// as returns the node for a client that logs in with a password.
func (n *bedNode) as(password string) *bedNode {
	other := *n
	other.password = password
	return &other
}

// start starts the node and waits until it answers.
func (n *bedNode) start(flags ...string) *bedNode {
	n.t.Helper()
	n.Start(flags...)
	n.await(n.id+" answers", func() bool {
		reply := n.ask("PING")
		return reply == "PONG" || strings.HasPrefix(reply, "NOAUTH")
	})
	return n
}

// hostPort returns the node's client address as the arguments of a command.
func (n *bedNode) hostPort() string { return strings.Replace(n.resp, ":", " ", 1) }

func (n *bedNode) admin() *clusterclient.Admin {
	a := &clusterclient.Admin{Addr: n.resp, Options: n.bed.access()}
	a.Options.Password = cmp.Or(n.password, a.Options.Password)
	return a
}

func (n *bedNode) dial() (*respclient.Conn, error) {
	return clusterclient.Dial(n.t.Context(), n.resp, n.admin().Options)
}

// ask sends one command on a new connection, and returns its replyText.
func (n *bedNode) ask(words ...string) string {
	c, err := n.dial()
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	return replyText(c.Do(words...))
}

// replyText returns the text of a reply or an error. The elements of an array are joined by spaces.
func replyText(v respclient.Value, err error) string {
	if err != nil {
		return err.Error()
	}
	return v.Text() + strings.Join(v.Strings(), " ")
}

// expect sends a command once and checks its reply.
func (n *bedNode) expect(want string, words ...string) {
	n.t.Helper()
	if got := n.ask(words...); got != want {
		n.t.Fatalf("%q at %s: got %q, want %q", words, n.id, got, want)
	}
}

// run runs a command of the program with the node's address.
func (n *bedNode) run(args ...string) (stdout, stderr string, status int) {
	if n.password != "" {
		args = append(slices.Clip(args), "--password", n.password)
	}
	return n.bed.run(n.t, slices.Concat(args, []string{"--addr", n.resp})...)
}

// mustRun is run for a command that has to succeed without a warning.
func (n *bedNode) mustRun(args ...string) string {
	n.t.Helper()
	stdout, stderr, status := n.run(args...)
	if status != 0 || stderr != "" {
		n.t.Fatalf("%q: exit status %d, %s%s", args, status, stdout, stderr)
	}
	return stdout
}

// expectRun runs a command of "redoubt cluster", and returns all that it has printed in one line. Two apostrophes stand
// for an empty word.
func (n *bedNode) expectRun(line string, wantStatus int, want ...string) string {
	n.t.Helper()
	words := strings.Fields("cluster " + line)
	for i, word := range words {
		words[i] = strings.Trim(word, "'")
	}
	stdout, stderr, status := n.run(words...)
	if status != wantStatus {
		n.t.Fatalf("%s: exit status %d: %s%s", line, status, stdout, stderr)
	}
	printed := strings.Join(strings.Fields(stdout+stderr), " ")
	testenv.Contains(n.t, printed, want...)
	return printed
}

func (n *bedNode) await(what string, holds func() bool) {
	n.t.Helper()
	pollUntil(n.t, what, holds)
}

// awaitReply repeats an idempotent command until it gets the wanted reply.
func (n *bedNode) awaitReply(want string, words ...string) {
	n.t.Helper()
	n.await(strings.Join(words, " ")+" returns "+want, func() bool { return n.ask(words...) == want })
}

// awaitCluster waits until there is a leader and the condition holds.
func (n *bedNode) awaitCluster(what string, holds func(*cluster.ClusterStatus) bool) (st *cluster.ClusterStatus) {
	n.t.Helper()
	n.await(what, func() bool {
		var err error
		if st, err = n.admin().Status(n.t.Context(), n.resp); err != nil {
			return false
		}
		_, led := st.Leader()
		return led && holds(st)
	})
	return st
}

// formCluster starts nodes, of which the first leads, and waits until each sees all of them as voters.
func formCluster(bed testbed, size int, flags ...string) (nodes []*bedNode) {
	entry := "--bootstrap"
	for i := range size {
		n := bed.add("n"+strconv.Itoa(i+1), false).start(append([]string{entry, "--stabilization-ms", "50"}, flags...)...)
		n.awaitCluster("there is a leader", anyStatus) // A join that comes too early backs off.
		nodes = append(nodes, n)
		entry = "--join=" + nodes[0].resp
	}
	for _, n := range nodes {
		n.awaitCluster("all nodes vote", hasVoters(size))
	}
	return nodes
}

// pollUntil is testenv.Eventually at a pace that many clusters can share.
func pollUntil(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(awaitTimeout); !holds(); time.Sleep(awaitPause) {
		if time.Now().After(deadline) {
			t.Fatalf("not in time: %s", what)
		}
	}
}

func infoField(n interface{ ask(...string) string }, name string) string {
	return respclient.ParseInfo(n.ask("INFO", "server", "persistence", "replication", "raft", "archive"))[name]
}
