package main

import (
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
	"github.com/redoubtdb/redoubt/transport"
)

// admitsStranger reports whether a process that knows no secret gets through the handshake at a node's peer port.
func admitsStranger(t *testing.T, n *node) (admitted bool) {
	t.Helper()
	stranger, err := transport.Listen(transport.Config{
		Listen: localAddr(0), Self: func() transport.Identity { return transport.Identity{NodeID: "stranger"} },
	})
	testenv.Must(t, err)
	defer stranger.Close()
	n.await("the peer port decides", func() bool {
		err = stranger.Handshake(t.Context(), n.raft)
		return err == nil || transport.Cure(err) != ""
	})
	return err == nil
}

func TestPasswordClosesThePeerPort(t *testing.T) {
	t.Parallel()
	flags := []string{"--requirepass", "secret", "--raft-profile", "wan", "--stabilization-ms", "50"}
	first := newNode(t, "n1").start(t, append(flags, "--bootstrap")...)
	admin := &clusterclient.Admin{Addr: first.resp}
	admin.Options.Password = "secret"
	awaitMembers := func(want int) {
		t.Helper()
		first.await("all members answer", func() bool {
			st, err := admin.Status(t.Context(), first.resp)
			if err != nil || len(st.Members) != want {
				return false
			}
			_, led := st.Leader()
			last := st.Members[want-1]
			return led && last.State != cluster.StateUnreachable && !last.Loading && last.Lag == 0
		})
	}
	awaitMembers(1)
	if admitsStranger(t, first) {
		t.Fatal("a single node admits a stranger")
	}
	second := newNode(t, "n2").start(t, append(flags, "--join", first.resp)...)
	awaitMembers(2)
	if admitsStranger(t, second) {
		t.Fatal("a node that has joined admits a stranger")
	}
	second.awaitOutput("admits only nodes that have its key")

	// The decision does not wait for the log or the other node, and does not depend on the password in the file.
	first.signal(syscall.SIGKILL)
	second.signal(syscall.SIGKILL)
	second.start(t, "--requirepass", "outdated", "--raft-profile", "wan")
	if admitsStranger(t, second) {
		t.Fatal("a restarted node admits a stranger")
	}
	first.start(t, flags...)
	awaitMembers(2)
}

func TestUsersCloseThePeerPort(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2)
	if !admitsStranger(t, nodes[1]) {
		t.Fatal("a cluster without a password refuses a node that runs as another user")
	}
	nodes[0].expect("OK", "ACL", "SETUSER", "default", "resetpass", ">secret")
	for _, n := range nodes {
		n.awaitOutput("admits only nodes that have its key")
		if admitsStranger(t, n) {
			t.Errorf("%s admits a stranger", n.id)
		}
	}
}

func TestServedMomentOfAGuardedClusterNeedsAPassword(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1").start(t, "--bootstrap")
	n.awaitReply("OK", "SET", "card", "4111")
	n.expect("OK", "ACL", "SETUSER", "default", "resetpass", ">secret")
	n.stop()
	port := testport.Reserve(t, 1)
	p := launch(t, "archive", "serve", n.dir, "--bind", localHost, "--port", strconv.Itoa(port))
	p.awaitOutput("Its password is ")
	if got := do(localAddr(port), "GET", "card"); !strings.HasPrefix(got, "NOAUTH") {
		t.Errorf("without a login: %s", got)
	}
	reader := new(clusterclient.Admin)
	reader.Options.Password = regexp.MustCompile(`Its password is (\w+)`).FindStringSubmatch(p.out.String())[1]
	if v, err := reader.Do(t.Context(), localAddr(port), "GET", "card"); err != nil || v.Str != "4111" {
		t.Errorf("with the password: %v, %v", v, err)
	}
}
