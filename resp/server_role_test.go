package resp

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

func TestWhoIsClosedAtAPromotion(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		followerWrites, before, after string
		closed                        bool
	}{
		{"refuse", "INFO replication", "PING", true},
		{"refuse", "INFO", "PING", true},
		{"refuse", "ROLE", "PING", true},
		{"refuse", "HELLO 3", "PING", true},
		{"refuse", "INFO server", "PING", false},
		{"refuse", "ROLE", "ROLE", false},
		{"refuse", "ROLE", "REPLICAOF NO ONE", false},
		{"refuse", "INFO", "SUBSCRIBE news", false},
		{"refuse", "HELLO 3", "SUBSCRIBE news", false},
		{"forward", "HELLO 3", "PING", false},
		{"forward", "INFO replication", "PING", true},
	} {
		t.Run(tc.followerWrites+" "+tc.before+" "+tc.after, func(t *testing.T) {
			t.Parallel()
			f := fakeFollower()
			s := newRoleServer(t, f, [2]string{"follower-writes", tc.followerWrites})
			c := s.dial()
			do(t, c, strings.Fields(tc.before)...)
			f.set(func(f *fakeRoles) { f.leading = true })
			testenv.Must(t, c.Send(strings.Fields(tc.after)...))
			_, err := c.Receive()
			testenv.Must(t, err)
			closed := false
			s.roles.DismissMisinformed(t.Context(), func(which func(*session.Session) bool) {
				s.forEachConn(func(c *conn) { closed = which(&c.Session) })
				if closed && !s.roles.HoldsWrites() {
					t.Error("a client is closed while writes may begin")
				}
			})
			if closed != tc.closed || s.roles.HoldsWrites() {
				t.Errorf("closed: %v, writes are held: %v", closed, s.roles.HoldsWrites())
			}
		})
	}
}

func TestClientsLearnOfAnImportAndItsEnd(t *testing.T) {
	t.Parallel()
	f := fakeLeader()
	s := newRoleServer(t, f)
	for _, importing := range []bool{true, false} {
		c := s.dial()
		do(t, c, "HELLO", "2")
		f.set(func(f *fakeRoles) { f.imports = importing })
		testenv.Eventually(t, "the client is closed", func() bool { _, err := c.Do("PING"); return err != nil })
	}
}

func TestInfoAndWaitAOFAgree(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"everysec", "no", "memory"} {
		f := fakeLeader()
		f.node.LogSync = policy
		c := newRoleServer(t, f).dial()
		testenv.Contains(t, do(t, c, "INFO", "persistence"), "aof_enabled:0")
		testenv.Contains(t, do(t, c, "CONFIG", "GET", "appendonly"), "appendonly no")
		testenv.Contains(t, do(t, c, "WAITAOF", "0", "0", "0"), "0 0")
		testenv.Contains(t, do(t, c, "WAITAOF", "1", "0", "0"), "appendonly is disabled")
	}
}

func TestWhoIsClosedAtALossOfLeadership(t *testing.T) {
	t.Parallel()
	for lines, stays := range map[string]bool{
		"SUBSCRIBE news":                  true,
		"HELLO 3,SUBSCRIBE news":          true,
		"HELLO 3,ECHO x,PSUBSCRIBE n*":    true,
		"HELLO 3,SET k v,SUBSCRIBE news":  false,
		"HELLO 3,SUBSCRIBE news,SET k v":  false,
		"SET k v,SUBSCRIBE news":          true,
		"HELLO 3,SUBSCRIBE a,UNSUBSCRIBE": false,
	} {
		f := fakeLeader()
		s := newRoleServer(t, f)
		c := s.dial()
		for line := range strings.SplitSeq(lines, ",") {
			testenv.Must(t, c.Send(strings.Fields(line)...))
			_, err := c.Receive()
			testenv.Must(t, err)
		}
		do(t, c, "PING") // The node has now published the connection's state.
		f.set(func(f *fakeRoles) { f.leading = false })
		s.Demoted()
		open := false
		s.forEachConn(func(c *conn) { open = !c.Shared.Closing.Load() })
		if open != stays {
			t.Errorf("%s: open is %t", lines, open)
		}
	}
}

// Its library may look for the leader only when it connects.
func TestSparedSubscriberIsClosedAtItsFirstWrite(t *testing.T) {
	t.Parallel()
	f := fakeLeader()
	s := newRoleServer(t, f)
	c := s.dial()
	do(t, c, "HELLO", "3")
	testenv.Must(t, c.Send("SUBSCRIBE", "news"))
	_, err := c.Receive()
	testenv.Must(t, err)
	f.set(func(f *fakeRoles) { f.leading, f.leader, f.node.LeaderID = false, "127.0.0.1:2", "n2" })
	s.Demoted()
	testenv.Contains(t, do(t, c, "PING"), "PONG")
	testenv.Contains(t, do(t, c, "SET", "k", "v"), "READONLY")
	if _, err := c.Receive(); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the end of the connection", err)
	}
}

func TestWaitCountsAtAFormerLeader(t *testing.T) {
	t.Parallel()
	f := fakeLeader()
	s := newRoleServer(t, f)
	writer := s.dial()
	do(t, writer, "SET", "k", "v")
	f.set(func(f *fakeRoles) {
		f.leading = false
		f.replicas[0].Applied, f.replicas[1].Applied = 101, 101
	})
	if got := do(t, writer, "WAIT", "2", "0"); got != "2" {
		t.Errorf("WAIT for an acknowledged write: %s", got)
	}
	testenv.Contains(t, do(t, s.dial(), "WAIT", "2", "0"), "cannot be used with replica instances")
}
