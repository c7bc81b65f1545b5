package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/tools/passworduse"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func shownHash(password string) string { return acl.Hash(password)[:12] }

func (n *bedNode) logIn(user, password string) *respclient.Conn {
	n.t.Helper()
	c, err := n.dial()
	testenv.Must(n.t, err)
	n.await("the login passes", func() bool { return replyText(c.Do("AUTH", user, password)) == "OK" })
	return c
}

func TestLastUseOfPasswords(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 3)
		n1, old, next := nodes[0], shownHash("old"), shownHash("new")
		bed.add("w", false).start("--witness", "--join", n1.resp).awaitCluster("the witness votes", hasVoters(4))
		n1.expect("OK", "ACL", "SETUSER", "app", "on", ">old", ">new", "+@connection")
		n1.expectRun("acl passwords", 0, "app "+old+" none seen - app "+next+" none seen", "at n1", "at w")
		wait := "acl passwords app --unused-for 10s --until-unused " + old

		c := nodes[2].logIn("app", "old")
		defer c.Close()
		if got := replyText(c.Do("CLIENT", "SETNAME", loginuse.Observer)); got != "OK" { // That hides only administrators.
			t.Fatal(got)
		}
		n1.expectRun("acl passwords app", 0, old+" connected", next+" none seen")
		n1.expectRun(wait+" --patience 15s", 1, "waiting until", "still in use", "(connected)")

		if got := replyText(c.Do("AUTH", "app", "new")); got != "OK" {
			t.Fatal(got)
		}
		n1.expectRun(wait+" --patience 0", 1, "still in use", "(0s ago)")
		n1.expectRun(wait, 0, "no node has seen the password in use for 10s")

		nodes[1].Kill()
		n1.expectRun("acl passwords", 0, "warning: n2 does not answer")
		n1.expectRun(wait+" --patience 0", 1, "n2 does not answer")
		nodes[1].start()
		n1.expectRun(wait+" --patience 0", 1, "the record of n2 began only")
		n1.expectRun(wait, 0)

		n1.expect("OK", "ACL", "SETUSER", "app", "<new")
		nodes[2].await("the connection outlasts its password", func() bool {
			return strings.Contains(n1.expectRun("acl passwords app", 0), next+" (removed) connected")
		})
		if got := replyText(c.Do("RESET")); got != "RESET" {
			t.Fatal(got)
		}
		n1.expectRun("acl passwords app", 0, next+" (removed) 0s ago")

		n1.expectRun("acl passwords app --until-unused "+shownHash("typo"), 1, "no such password")
		n1.expectRun("acl passwords app --until-unused old", 1, "hex digits")
		n1.expectRun("acl passwords --until-unused "+old, 1, "give a user")
		n1.expectRun("acl passwords app --patience 1s", 1, "need --until-unused")
	})
}

func TestWaitForThePasswordOfTheToolOnShards(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		flags := []string{"--bootstrap", "--requirepass", "old", "--masterauth", "secret"}
		first, other := bed.add("a", false).start(flags...).as("old"), bed.add("b", false).start(flags...).as("old")
		first.awaitReply("0", "DBSIZE")
		other.awaitReply("0", "DBSIZE")
		first.expectRun("add-shard --yes "+other.resp, 0)

		c := other.logIn("default", "old")
		err := passworduse.AwaitUnused(t.Context(), terminal.Discard(), first.admin(), "default", acl.Hash("old"), time.Second, 5*time.Second)
		if !errors.Is(err, passworduse.ErrInUse) || errors.Is(err, passworduse.ErrUnseen) {
			t.Fatalf("a client of the other shard: %v", err)
		}
		testenv.Must(t, c.Close())
		wait := "acl passwords default --unused-for 10s --until-unused " + shownHash("old")
		first.expectRun(wait, 0)
		first.expectRun(wait+" --patience 0", 0)

		other.Kill()
		first.expectRun(wait+" --patience 0", 1, "does not answer")
	})
}
