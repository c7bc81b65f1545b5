package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/nodeproof"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

const (
	joinedText = "joined the cluster"
	adminRules = "user admin on >root ~* &* +@all"
)

// askAsAdmin is ask for the user of adminRules.
func (n *node) askAsAdmin(words ...string) string {
	c, err := respclient.Dial(n.resp)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	if _, err := respclient.Check(c.Do("AUTH", "admin", "root")); err != nil {
		return err.Error()
	}
	v, err := c.Do(words...)
	for _, entry := range v.Elems {
		v.Str += strings.Join(entry.Strings(), " ") + "\n"
	}
	if err != nil {
		return err.Error()
	}
	return v.Text()
}

// startLocked starts a cluster of one node that has a password, the secret "secret", the user of adminRules and one key.
func startLocked(t *testing.T, more ...string) *node {
	n := newNode(t, "n1").start(t, append(more, "--bootstrap", "--requirepass", "pw", "--masterauth", "secret")...)
	n.awaitOutput("serving as the leader")
	c, err := respclient.Dial(n.resp)
	testenv.Must(t, err)
	defer c.Close()
	for _, line := range []string{"AUTH pw", "ACL SET" + adminRules, "SET k v"} {
		_, err := respclient.Check(c.Do(strings.Fields(line)...))
		testenv.Must(t, err)
	}
	return n
}

func TestNodeJoinsAndComesBackByItsSecret(t *testing.T) {
	t.Parallel()
	first := startLocked(t, "--stabilization-ms", "50")
	flags := func(more ...string) []string { return append(more, "--join", first.resp, "--stabilization-ms", "50") }
	awaitMember := func(n *node) {
		t.Helper()
		n.awaitOutput(joinedText)
		n.await(n.id+" votes and has the key", func() bool {
			return n.askAsAdmin("GET", "k") == "v" && strings.Count(n.askAsAdmin("REDOUBT", "STATUS"), `"voter":true`) == 3
		})
	}
	outdated := flags("--requirepass", "old", "--masterauth", "secret", "--rejoin")
	bare := flags("--masterauth", "next", "--masterauth-alternate", "secret")
	second, third := newNode(t, "n2").start(t, outdated...), newNode(t, "n3").start(t, bare...)
	awaitMember(second)
	awaitMember(third)
	if log := first.askAsAdmin("ACL", "LOG"); strings.Contains(log, "object AUTH") {
		t.Errorf("a node has tried a password: %s", log)
	}
	testenv.Contains(t, first.out.String(), "via=masterauth")

	stranger := newNode(t, "n4").start(t, flags("--masterauth", "other")...)
	stranger.awaitOutput("it has another masterauth")
	testenv.Contains(t, first.askAsAdmin("ACL", "LOG"), "reason auth context toplevel object REDOUBT PEER username (a node)")
	testenv.Contains(t, first.out.String(), "authentication failures")
	if status := first.askAsAdmin("REDOUBT", "STATUS"); strings.Contains(status, `"n4"`) {
		t.Errorf("the stranger is listed: %s", status)
	}
	stranger.stop()

	testenv.Contains(t, first.askAsAdmin("ACL", "SETUSER", "default", "off", "-@all"), "OK")
	second.stop()
	testenv.Must(t, os.WriteFile(filepath.Join(second.dir, "stable.db"), []byte("damaged"), 0o600))
	second.process = launch(t, second.args(outdated...)...)
	awaitMember(second)

	t.Run("emptied", func(t *testing.T) {
		testenv.FullOnly(t, "the return of the damaged node; an emptied one waits ten seconds")
		third.stop()
		third.dir = t.TempDir()
		awaitMember(third.start(t, bare...))
	})
}

func TestNodeProvesItsSecretOverTLS(t *testing.T) {
	t.Parallel()
	s := &site{certs: t.TempDir()}
	for _, line := range []string{"ca", "node n --host " + localHost} {
		if code, out := runHere(slices.Concat([]string{"cert"}, strings.Fields(line), []string{"--dir", s.file("own")})...); code != 0 {
			t.Fatal(out)
		}
	}
	port, secure := testport.Reserve(t, 1), append(s.keys("own/n", "own"), "--node-tls")
	startLocked(t, slices.Concat(secure, []string{"--tls-port", strconv.Itoa(port)})...)
	newNode(t, "n2").start(t, append(secure, "--masterauth", "secret", "--join", localAddr(port))...).awaitOutput(joinedText)
}

func TestProofAllowsOnlyTheCallsOfNodes(t *testing.T) {
	t.Parallel()
	n := startLocked(t)
	c, err := respclient.Dial(n.resp)
	testenv.Must(t, err)
	defer c.Close()
	for call, want := range map[string]string{
		"STATUS": `"node_id":"n1"`, "ADMIN join x": "join takes a description", "ADMIN call-member x": "takes a description",
		"ADMIN remove n1": "NOPERM", "STATUS DETAIL": "NOPERM", "ADMIN drain n1": "NOPERM", "ADMIN": "NOPERM", "DIGEST": "NOPERM",
		"BACKUP": "NOPERM", "GET k": "NOPERM", "PEER CHALLENGE a": "NOPERM",
	} {
		testenv.Contains(t, replyText(nodeproof.Call(c, []string{"secret"}, strings.Fields(call)...)), want)
		for _, line := range []string{"GET k", "REDOUBT STATUS"} {
			testenv.Contains(t, replyText(c.Do(strings.Fields(line)...)), "NOAUTH")
		}
	}
	if _, err := nodeproof.Call(c, []string{"", "pw"}, "STATUS"); !errors.Is(err, nodeproof.ErrRefused) {
		t.Errorf("the empty secret and the password: %v", err)
	}

	challenge, err := nodeproof.AskChallenge(c, "nonce")
	testenv.Must(t, err)
	recorded := []string{"REDOUBT", "PEER", "CALL", nodeproof.ForCall.Proof("secret", challenge, "STATUS"), "STATUS"}
	testenv.Contains(t, replyText(c.Do(recorded...)), "node_id")
	testenv.Contains(t, replyText(c.Do(recorded...)), "WRONGPASS")
	_, err = nodeproof.AskChallenge(c, "nonce")
	testenv.Must(t, err)
	testenv.Contains(t, replyText(c.Do(recorded...)), "WRONGPASS")
}

func TestNodeJoinsWithLastRelease(t *testing.T) {
	testenv.FullOnly(t, "TestWhatANodeShowsToAMember; it builds the last release")
	t.Parallel()
	last := testenv.LastRelease(t)
	passwords := []string{"--requirepass", "pw", "--masterauth", "secret"}
	startOld := func(n *node, more ...string) *node {
		n.process = launchCommand(t, exec.Command(last, n.args(append(more, passwords...)...)...))
		return n
	}
	old := startOld(newNode(t, "n1"), "--bootstrap")
	old.awaitOutput("serving as the leader")
	current := newNode(t, "n2").start(t, append(passwords, "--join", old.resp)...)
	current.awaitOutput(joinedText)
	startOld(newNode(t, "n3"), "--join", current.resp).awaitOutput(joinedText)
}
