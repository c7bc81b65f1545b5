package resp

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/commands/replcmd"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// phase returns master_failover_state from INFO.
func phase(s *roleServer) string {
	return field(s.reporter.Text(false, "replication"), "master_failover_state")
}

// expectPhase waits for a phase, because FAILOVER runs in the background.
func (s *roleServer) expectPhase(want string) {
	s.t.Helper()
	testenv.Eventually(s.t, "the failover state is "+want, func() bool { return phase(s) == want })
}

func TestFailoverRefusals(t *testing.T) {
	leader := newRoleServer(t, fakeLeader()).dial()
	follower := newRoleServer(t, fakeFollower()).dial()
	alone := fakeLeader()
	alone.replicas[0].Online, alone.replicas[1].Online = false, false
	lonely := newRoleServer(t, alone).dial()
	voteless := fakeLeader()
	voteless.replicas = voteless.replicas[1:]
	noVoter := newRoleServer(t, voteless).dial()
	behind := fakeLeader()
	behind.replicas[0].Applied = 3 // the log begins at 11
	snapshotting := newRoleServer(t, behind).dial()

	for _, c := range []struct {
		at         *respclient.Conn
		args, want string
	}{
		{leader, "x", "-ERR syntax error"},
		{leader, "to a", "-ERR syntax error"},
		{leader, "to a b", "-ERR value is not an integer or out of range"},
		{leader, "timeout", "-ERR syntax error"},
		{leader, "timeout 0", "-ERR FAILOVER timeout must be greater than 0"},
		{leader, "timeout -1", "-ERR FAILOVER timeout must be greater than 0"},
		{leader, "timeout x", "-ERR value is not an integer or out of range"},
		{leader, "timeout 1 timeout 1", "-ERR syntax error"},
		{leader, "to a 1 to a 1", "-ERR syntax error"},
		{leader, "abort force", "-ERR syntax error"},
		{leader, "force force", "-ERR syntax error"},
		{leader, "abort", "-ERR No failover in progress."},
		{leader, "force", "-ERR FAILOVER with force option requires both a timeout and target HOST and IP."},
		{leader, "force timeout 9", "-ERR FAILOVER with force option requires both a timeout and target HOST and IP."},
		{leader, "to 127.0.0.1 9", "-ERR FAILOVER target HOST and PORT is not a replica."},
		{leader, "to 127.0.0.1 1", "-ERR FAILOVER target HOST and PORT is not a replica."},
		{leader, "to 127.0.0.1 3", "-ERR FAILOVER target replica has no vote, so it cannot lead: it is still catching up, or was demoted."},
		{leader, "to 127.0.0.1 2 force timeout 9", "-ERR FAILOVER with the FORCE option is not supported: it could lose acknowledged writes"},
		{follower, "force", "-ERR FAILOVER is not valid when server is a replica."},
		{follower, "abort", "-ERR No failover in progress."},
		{lonely, "force", "-ERR FAILOVER requires connected replicas."},
		{lonely, "", "-ERR FAILOVER requires connected replicas."},
		{noVoter, "", "-ERR FAILOVER requires connected replicas. Node n3 has no vote, so it cannot lead: it is still catching up, or was demoted."},
		{snapshotting, "to 127.0.0.1 2", "-ERR FAILOVER target replica is not online. It has to catch up through a snapshot."},
	} {
		if got := do(t, c.at, append([]string{"FAILOVER"}, strings.Fields(c.args)...)...); got != c.want {
			t.Errorf("FAILOVER %s = %q, want %q", c.args, got, c.want)
		}
	}
}

func TestFailover(t *testing.T) {
	f := fakeLeader()
	moved := make(chan string)
	f.handover = func(_ context.Context, addr string) error {
		moved <- addr
		f.set(func(f *fakeRoles) { f.leading = false })
		return nil
	}
	s := newRoleServer(t, f)
	c := s.dial()
	if got := do(t, c, "FAILOVER", "TO", "127.0.0.1", "2", "TIMEOUT", "60000"); got != "OK" {
		t.Fatal(got)
	}
	s.expectPhase("failover-in-progress")
	for _, args := range [][]string{{"FAILOVER"}, {"FAILOVER", "to", "a", "1"}} {
		if got := do(t, c, args...); got != "-ERR FAILOVER already in progress." {
			t.Errorf("%q: %q", args, got)
		}
	}
	if got := do(t, c, "REPLICAOF", "NO", "ONE"); got != "-ERR REPLICAOF not allowed while failing over." {
		t.Error(got)
	}
	if addr := <-moved; addr != "127.0.0.1:2" {
		t.Error("handed over to", addr)
	}
	s.expectPhase("no-failover")
}

// lagging is a leader whose only voter is behind.
func lagging() *fakeRoles {
	f := fakeLeader()
	f.replicas[0].Applied = 40
	return f
}

func TestFailoverWaitsForSync(t *testing.T) {
	f := lagging()
	s := newRoleServer(t, f)
	if got := do(t, s.dial(), "FAILOVER"); got != "OK" {
		t.Fatal(got)
	}
	f.await(t, "the replicas are asked", func(f *fakeRoles) bool { return f.waiting > 0 })
	s.expectPhase("waiting-for-sync")
	f.set(func(f *fakeRoles) { f.replicas[0].Applied = 100 })
	f.await(t, "the hand-over", func(f *fakeRoles) bool { return len(f.asked) > 0 })
	s.expectPhase("no-failover")
	if f.asked[0] != "handover " { // the node chooses
		t.Errorf("asked %q", f.asked)
	}
}

func TestFailoverEnds(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(t *testing.T, s *roleServer, f *fakeRoles){
		"abort": func(t *testing.T, s *roleServer, _ *fakeRoles) {
			if got := do(t, s.dial(), "FAILOVER", "ABORT"); got != "OK" {
				t.Error(got)
			}
			if p := phase(s); p != "no-failover" {
				t.Error("after ABORT:", p)
			}
		},
		"leadership is lost": func(_ *testing.T, _ *roleServer, f *fakeRoles) { f.set(func(f *fakeRoles) { f.leading = false }) },
		"close":              func(_ *testing.T, s *roleServer, _ *fakeRoles) { s.Close(testTimeout) },
	} {
		t.Run(name, func(t *testing.T) {
			f := lagging()
			s := newRoleServer(t, f)
			if got := do(t, s.dial(), "FAILOVER", "TO", "127.0.0.1", "2"); got != "OK" {
				t.Fatal(got)
			}
			f.await(t, "the replicas are asked", func(f *fakeRoles) bool { return f.waiting > 0 })
			end(t, s, f)
			s.expectPhase("no-failover")
			if len(f.asked) != 0 {
				t.Errorf("asked %q", f.asked)
			}
			if s.failover.Start(role.Target{}, 0) && name == "close" {
				t.Error("a closed server began a failover")
			}
			_, _ = s.failover.Abort(context.Background())
		})
	}
}

// FAILOVER ABORT reports when the leadership transfer can no longer be stopped.
func TestFailoverAbortTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fakeLeader()
		f.handover = func(ctx context.Context, _ string) error {
			<-ctx.Done()
			time.Sleep(replcmd.AbortTimeout * 3 / 2)
			f.set(func(f *fakeRoles) { f.leading = false })
			return nil
		}
		c := unservedConn(t, f)
		for _, step := range [][2]string{
			{"FAILOVER", "+OK"},
			{"FAILOVER ABORT", "-ERR the failover has gone too far to be stopped at once; see master_failover_state"},
			{"FAILOVER ABORT", "-ERR the failover could not be stopped: leadership has moved"},
			{"FAILOVER ABORT", "-ERR No failover in progress."},
		} {
			if got := process(c, step[0]); got != step[1] {
				t.Errorf("%s: %q, want %q", step[0], got, step[1])
			}
			synctest.Wait()
		}
	})
}

func TestTransferShowsAsFailover(t *testing.T) {
	f := fakeLeader()
	f.handing = true
	s := newRoleServer(t, f)
	if p := phase(s); p != "failover-in-progress" {
		t.Error(p)
	}
	if got := do(t, s.dial(), "FAILOVER"); got != "-ERR FAILOVER already in progress." {
		t.Error(got)
	}
}
