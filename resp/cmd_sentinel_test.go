package resp

import (
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestSentinelCommands(t *testing.T) {
	leader, follower := newRoleServer(t, fakeLeader()).dial(), newRoleServer(t, fakeFollower()).dial()
	for _, c := range []struct{ cmd, want string }{
		{"GET-MASTER-ADDR-BY-NAME mymaster", "[127.0.0.1 1]"},
		{"GET-MASTER-ADDR-BY-NAME other", "null"},
		{"MASTER other", "-ERR No such master with that name"},
		{"REPLICAS other", "-ERR No such master with that name"},
		{"CKQUORUM mymaster", "OK 2 usable Sentinels. Quorum and failover authorization can be reached"},
		{"IS-MASTER-DOWN-BY-ADDR 127.0.0.1 1 0 *", "[0 * 0]"},
		{"IS-MASTER-DOWN-BY-ADDR 127.0.0.1 x 0 *", "-ERR value is not an integer or out of range"},
		{"PENDING-SCRIPTS", "[]"},
		{"FLUSHCONFIG", "OK"},
		{"RESET my*", "1"}, {"RESET x*", "0"},
		{"MONITOR a 127.0.0.1 1 1", "-ERR SENTINEL MONITOR is not supported: a node monitors only its own cluster"},
		{"SET mymaster quorum 2", "-ERR SENTINEL SET is not supported: use the node's own settings"},
		{"CONFIG GET announce-ip", "[announce-ip 127.0.0.1]"},
		{"CONFIG GET", "-ERR Only SENTINEL CONFIG GET <option> / SET <option> <value> are supported."},
		{"FAILOVER mymaster", "OK"},
	} {
		for name, conn := range map[string]*respclient.Conn{"the leader": leader, "a follower": follower} {
			if got := do(t, conn, append([]string{"SENTINEL"}, strings.Fields(c.cmd)...)...); got != c.want {
				t.Errorf("SENTINEL %s at %s = %q, want %q", c.cmd, name, got, c.want)
			}
		}
	}
}

func TestSentinelFlags(t *testing.T) {
	f := fakeFollower()
	s := newRoleServer(t, f)
	c := s.dial()
	flags := func(args ...string) (all []string) {
		t.Helper()
		v, err := c.Do(append([]string{"SENTINEL"}, args...)...)
		if err != nil || v.IsError() {
			t.Fatal(v, err)
		}
		for _, e := range v.Elems {
			all = append(all, e.Fields()["flags"])
		}
		return all
	}
	if got := flags("MASTERS"); !slices.Equal(got, []string{"master"}) {
		t.Errorf("%q", got)
	}
	f.set(func(f *fakeRoles) {
		f.linkUp, f.node.LeaderID, f.leader, f.lastContact = false, "", "", time.Second
		f.replicas[1].Online, f.replicas[1].Lag = false, 3*time.Second
	})
	if got := flags("MASTERS"); !slices.Equal(got, []string{"s_down,master,disconnected"}) {
		t.Errorf("a silent master: %q", got)
	}
	if got := do(t, c, "SENTINEL", "IS-MASTER-DOWN-BY-ADDR", "127.0.0.1", "1", "0", "*"); got != "[1 * 0]" {
		t.Error(got)
	}
	f.set(func(f *fakeRoles) { f.node.Term++ })
	if got := flags("MASTERS"); !slices.Equal(got, []string{"s_down,o_down,master,disconnected"}) {
		t.Errorf("a master that is voted out: %q", got)
	}
	if got := flags("REPLICAS", "mymaster"); !slices.Equal(got, []string{"slave", "s_down,slave,disconnected"}) {
		t.Errorf("replicas: %q", got)
	}
	if got := flags("SENTINELS", "mymaster"); !slices.Equal(got, []string{"sentinel", "s_down,sentinel,disconnected"}) &&
		!slices.Equal(got, []string{"s_down,sentinel,disconnected", "s_down,sentinel,disconnected"}) {
		t.Errorf("sentinels: %q", got)
	}
	if got := do(t, c, "SENTINEL", "CKQUORUM", "mymaster"); !strings.HasPrefix(got, "-NOQUORUM 1 usable Sentinels. ") {
		t.Error(got)
	}
	if got := do(t, c, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"); got != "[127.0.0.1 1]" {
		t.Errorf("the last master is forgotten: %s", got)
	}
}

// Subscribers on a data port get Sentinel events. PSUBSCRIBE *, which lettuce uses, gets only +switch-master.
func TestSentinelEvents(t *testing.T) {
	t.Parallel()
	f := fakeFollower()
	s := newRoleServer(t, f)
	all, one, some := s.dial(), s.dial(), s.dial()
	do(t, all, "PSUBSCRIBE", "*")
	do(t, one, "SUBSCRIBE", "+switch-master")
	do(t, s.dial(), "PUBLISH", "+switch-master", "mymaster 10.0.0.1 6379 10.0.0.66 6379") // No subscriber may get a forged one.
	do(t, some, "PSUBSCRIBE", "+s[lw]*")
	f.await(t, "who leads has been seen", func(f *fakeRoles) bool { return f.polls > 1 })
	f.set(func(f *fakeRoles) { f.leader, f.node.LeaderID, f.node.Term = "127.0.0.1:3", "n3", 4 })
	const text = "mymaster 127.0.0.1 1 127.0.0.1 3"
	if v, err := one.Receive(); err != nil || !slices.Equal(v.Strings(), []string{"message", "+switch-master", text}) {
		t.Errorf("%q, %v", v.Strings(), err)
	}
	for _, want := range []string{
		"+switch-master " + text,
		"+slave slave 127.0.0.1:2 127.0.0.1 2 @ mymaster 127.0.0.1 3",
		"+slave slave 127.0.0.1:1 127.0.0.1 1 @ mymaster 127.0.0.1 3",
	} {
		if v, err := some.Receive(); err != nil || strings.Join(v.Strings()[2:], " ") != want {
			t.Errorf("%q, %v; want %s", v.Strings(), err, want)
		}
	}
	if v, err := all.Receive(); err != nil || !slices.Equal(v.Strings(), []string{"pmessage", "*", "+switch-master", text}) {
		t.Errorf("a subscriber to everything: %q, %v", v.Strings(), err)
	}
	testenv.Must(t, all.Send("PING"))
	if v, err := all.Receive(); err != nil || !slices.Equal(v.Strings(), []string{"pong", ""}) {
		t.Errorf("a subscriber to everything got %q, %v", v.Strings(), err)
	}
}

// With serviceName, StackExchange.Redis requires INFO to report a Sentinel, and sends only Sentinel commands. Its data
// connections also send SENTINEL MASTERS, but after other commands.
func TestAskedAsSentinel(t *testing.T) {
	s := newRoleServer(t, fakeFollower())
	mode := func(c *respclient.Conn) string {
		t.Helper()
		text := do(t, c, "INFO", "server")
		_, after, _ := strings.Cut(text, "redis_mode:")
		is, _, _ := strings.Cut(after, "\r\n")
		return is
	}
	plain, sentinel, data := s.dial(), s.dial(), s.dial()
	if got := mode(plain); got != "standalone" {
		t.Errorf("nobody asked for a Sentinel: %q", got)
	}
	do(t, sentinel, "PING")
	do(t, sentinel, "SENTINEL", "MASTERS")
	if got := mode(sentinel); got != "sentinel" {
		t.Errorf("asked as a Sentinel: %q", got)
	}
	do(t, data, "CLIENT", "SETNAME", "app")
	do(t, data, "SENTINEL", "MASTERS")
	if got := mode(data); got != "standalone" {
		t.Errorf("a connection for data: %q", got)
	}
}

// Users with -@dangerous may run ROLE and INFO on the Sentinel port.
func TestRoleOnSentinelPort(t *testing.T) {
	s := newRoleServer(t, fakeLeader())
	_, port, _ := net.SplitHostPort(s.listen.Addr().String())
	if _, err := s.cfg.ParseReader("test", strings.NewReader("sentinel-port "+port+"\n")); err != nil {
		t.Fatal(err)
	}
	users, err := acl.NewUsers().WithDefinition("app", strings.Fields("on nopass +@all -@dangerous"), s.users.Defaults())
	testenv.Must(t, err)
	s.users.Update(users)
	c := s.dial()
	for _, x := range []struct{ cmd, want string }{
		{"AUTH app x", "OK"}, {"ROLE", "[sentinel [mymaster]]"}, {"INFO replication", ""},
		{"SENTINEL FAILOVER mymaster", "-NOPERM this user has no permissions to run the 'sentinel|failover' command"},
	} {
		if got := do(t, c, strings.Fields(x.cmd)...); got != x.want {
			t.Errorf("%s: %q, want %q", x.cmd, got, x.want)
		}
	}
}

// The Sentinel port serves only Sentinel's commands, and its clients stay connected when leadership moves.
func TestSentinelPort(t *testing.T) {
	s := newRoleServer(t, fakeLeader())
	_, port, _ := net.SplitHostPort(s.listen.Addr().String())
	if _, err := s.cfg.ParseReader("test", strings.NewReader("sentinel-port "+port+"\n")); err != nil {
		t.Fatal(err)
	}
	c := s.dial()
	for _, x := range []struct{ cmd, want string }{
		{"PING", "PONG"},
		{"ROLE", "[sentinel [mymaster]]"},
		{"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "[127.0.0.1 1]"},
		{"SET a b", "-ERR unknown command 'SET', with args beginning with: 'a' 'b' "},
		{"CONFIG GET a", "-ERR unknown command 'CONFIG', with args beginning with: 'GET' 'a' "},
		{"SHUTDOWN", "-ERR unknown command 'SHUTDOWN', with args beginning with: "},
		{"CLIENT SETNAME x", "OK"},
		{"HELLO 3", "[server redis version 7.0.15 proto 3 id 1 mode sentinel modules []]"},
		{"CLIENT TRACKING ON OPTIN", "OK"}, // rueidis requires this.
		{"CLIENT TRACKING OFF", "OK"},
		{"CLIENT TRACKING ON BCAST", "-ERR BCAST is not supported on the Sentinel port"},
		{"CLIENT NO-EVICT ON", "OK"},
		{"CLIENT PAUSE 1", "-ERR unknown command 'CLIENT', with args beginning with: 'PAUSE' '1' "},
	} {
		if got := do(t, c, strings.Fields(x.cmd)...); got != x.want {
			t.Errorf("%s = %q, want %q", x.cmd, got, x.want)
		}
	}
	info := do(t, c, "INFO")
	for _, line := range []string{"redis_mode:sentinel", "# Sentinel", "master0:name=mymaster,status=ok,address=127.0.0.1:1,slaves=2,sentinels=3"} {
		if !strings.Contains(info, line+"\r\n") {
			t.Errorf("INFO lacks %q", line)
		}
	}
	s.Demoted()
	if got := do(t, c, "PING"); got != "PONG" {
		t.Error(got)
	}
}
