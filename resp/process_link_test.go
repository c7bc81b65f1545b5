package resp_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/info"
)

// linkConn is a connection of a proxy.
type linkConn struct {
	*respclient.Conn
	t     *testing.T
	id    string
	batch int
}

func sameBackend(b resp.Backend) resp.Backend { return b }

func openLink(t *testing.T, c *respclient.Conn) *linkConn {
	id := text(t, c, "REDOUBT", "LINK", "OPEN")
	if strings.HasPrefix(id, "-") {
		t.Fatal(id)
	}
	return &linkConn{Conn: c, t: t, id: id}
}

// begin sends a batch of n positions. Its commands are separated by commas.
func (l *linkConn) begin(n int, commands string) (sent int) {
	l.batch++
	lines := strings.Split(commands, ", ")
	sendRaw(l.t, l.Conn, encode(fmt.Sprint("REDOUBT LINK NEXT ", l.id, " ", l.batch, " ", n))+encode(lines...))
	if got := brief(receive(l.t, l.Conn)); got != "OK" {
		l.t.Fatal(got)
	}
	return len(lines)
}

func (l *linkConn) expect(n int, commands, want string) {
	l.t.Helper()
	var got []string
	for range l.begin(n, commands) {
		got = append(got, brief(receive(l.t, l.Conn)))
	}
	if got := strings.Join(got, " "); got != want {
		l.t.Errorf("%s:\n got %s\nwant %s", commands, got, want)
	}
}

// expectSettled settles the last batch over another connection.
func (l *linkConn) expectSettled(over *respclient.Conn, want string) {
	l.t.Helper()
	if got := brief(must(over.Do("REDOUBT", "LINK", "SETTLE", l.id, fmt.Sprint(l.batch)))); got != want {
		l.t.Errorf("SETTLE:\n got %s\nwant %s", got, want)
	}
}

// brief renders a reply, with only the code of an error.
func brief(v respclient.Value) string {
	switch {
	case v.IsError():
		return "-" + strings.Fields(v.Str)[0]
	case v.IsNull():
		return "nil"
	case v.Kind == respclient.Array:
		var all []string
		for _, e := range v.Elems {
			all = append(all, brief(e))
		}
		return "[" + strings.Join(all, " ") + "]"
	}
	return v.Text()
}

func TestNumberedCommands(t *testing.T) {
	const (
		reads  = "EVAL return(redis.call('get','k')) 0"
		writes = "EVAL return(redis.call('incr','n')) 0"
		// The node cannot foresee this question, so the script is stopped once.
		asks = "EVAL redis.call('incr','n')return(redis.call('pub'..'sub','numpat')) 0"
	)
	for _, tc := range []struct {
		n                       int
		commands, want, settled string
	}{
		{3, "RPUSH q a b, LRANGE q 0 0, LTRIM q 1 -1", "2 [a] OK", "[2 [a] OK]"},
		{1, "INCR n, GET n, INCR n", "1 1 2", "[1]"},
		{1, "GET k", "v", "[]"},
		{2, "INCR k, INCR n", "-ERR 1", "[-ERR 1]"},
		{3, "INCR n, SET k, INCR n", "1 -ERR -SKIPPED", "[1]"},
		{3, "NOSUCH, NOSUCH, INCR n", "-ERR -ERR -SKIPPED", "[]"},
		{3, "INCR n, KEYS n, INCR n", "1 [n] -SKIPPED", "[1]"},
		{3, "INCR n, SELECT 1, INCR n, GET k", "1 -SKIPPED -SKIPPED v", "[1]"},
		{2, "PING, INCR n", "PONG -SKIPPED", "[]"},
		{2, "PUBLISH c m, INCR n", "0 1", "[0 1]"},
		{3, "INCR n, MULTI, INCR n, PING, EXEC, INCR n", "1 OK QUEUED QUEUED [2 PONG] 3", "[1 [2 -ERR] 3]"},
		{2, "MULTI, SET k, EXEC, INCR n", "OK -ERR -EXECABORT -SKIPPED", "[]"},
		{2, "PING, MULTI, INCR n, EXEC, GET n", "PONG OK QUEUED -SKIPPED nil", "[]"},
		{2, "INCR n, MULTI, INCR n, DISCARD, GET n", "1 OK QUEUED -SKIPPED 1", "[1]"},
		{1, "MULTI now, INCR n, EXEC, GET n", "-ERR -SKIPPED -SKIPPED nil", "[]"},
		{3, writes + ", " + writes + ", INCR n", "1 2 3", "[1 2 3]"},
		{3, "INCR n, " + reads + ", " + writes, "1 v -SKIPPED", "[1]"},
		{5, "INCR n, " + asks + ", GET n, " + asks + ", INCR n", "1 0 2 0 4", "[1 0 2 0 4]"},
		{3, "RPUSH q a, BLPOP q 0, INCR n", "1 [q a] 1", "[1 [q a] 1]"},
		{2, "BLPOP q 0.001, INCR n", "nil 1", "[nil 1]"},
		{2, "INCR n, XREAD BLOCK 0 STREAMS s $", "1 -SKIPPED", "[1]"},
	} {
		t.Run(tc.commands, func(t *testing.T) {
			_, dial := startStandalone(t, sameBackend)
			l := openLink(t, dial())
			l.expect(tc.n, tc.commands, tc.want)
			l.expectSettled(dial(), tc.settled)
		})
	}
}

func TestSettledBatchNeverRuns(t *testing.T) {
	_, dial := startStandalone(t, sameBackend)
	l := openLink(t, dial())
	for _, tc := range [][2]string{
		{"INCR n", "-SKIPPED"}, {"PUBLISH c m", "-SKIPPED"}, {"BLPOP q 0", "-SKIPPED"},
		{"MULTI, INCR n, SELECT 1, EXEC", "OK QUEUED QUEUED -SKIPPED"},
		{"EVAL return(redis.call('incr','n')) 0", "-SKIPPED"},
	} {
		early := *l
		early.batch++
		early.expectSettled(dial(), "[]")
		l.expect(1, tc[0], tc[1])
	}
	l.expect(2, "GET k, INCR n", "v 1")
	l.id = "1"
	l.expect(2, "INCR n, INCR n", "-NOLINK -NOLINK")
	l.expectSettled(dial(), "-NOLINK")
}

func TestSettleEndsAWait(t *testing.T) {
	_, dial := startStandalone(t, sameBackend)
	l, other := openLink(t, dial()), dial()
	l.begin(1, "BLPOP q 0")
	awaitInfo(t, other, "blocked_clients:1")
	l.expectSettled(other, "[]")
	expect(t, other, "1", "RPUSH", "q", "job")
	if got := brief(receive(t, l.Conn)); got != "-SKIPPED" {
		t.Errorf("the old connection gets %s", got)
	}
	l.expect(1, "BLPOP q 0", "[q job]")
}

// The proxy sends a skipped command again, so whoever looks for doubled writes would see it twice.
func TestMonitorShowsNoSkippedCommand(t *testing.T) {
	_, dial := startStandalone(t, sameBackend)
	l, monitor := openLink(t, dial()), dial()
	expect(t, monitor, "OK", "MONITOR")
	l.expect(3, "EVAL return(1) 0, EVAL return(redis.call('incr','skipped')) 0, INCR skipped", "1 -SKIPPED -SKIPPED")
	l.id = "1"
	l.expect(1, "INCR skipped", "-NOLINK")
	l.expect(1, "MULTI, INCR skipped, EXEC", "OK QUEUED -NOLINK")
	expect(t, l.Conn, "PONG", "PING")
	for line := ""; !strings.Contains(line, "PING"); {
		if line = receive(t, monitor).Str; strings.Contains(line, "skipped") {
			t.Error(line)
		}
	}
}

// An application must not notice what the proxy sends between its commands.
func TestLinkCommandsLeaveNoTrace(t *testing.T) {
	s, dial := startStandalone(t, sameBackend)
	c, monitor := dial(), dial()
	expect(t, c, "OK", "MULTI")
	expect(t, c, "QUEUED", "INCR", "n")
	expect(t, monitor, "OK", "MONITOR")
	expect(t, c, "-"+command.ErrSyntax, "REDOUBT", "LINK", "NOSUCH")
	l := openLink(t, c)
	l.expect(1, "EXEC", "[1]")
	l.expectSettled(c, "[[1]]")
	expect(t, c, "PONG", "PING")
	for line := ""; !strings.Contains(line, "PING"); {
		if line = receive(t, monitor).Str; strings.Contains(line, "LINK") {
			t.Error(line)
		}
	}
	if stats := text(t, s.Dial(t), "INFO", "commandstats"); strings.Contains(stats, "link") {
		t.Error(stats)
	}
}

func TestLinksKeepPermissions(t *testing.T) {
	s, dial := startStandalone(t, sameBackend)
	expect(t, s.Dial(t), "OK", "ACL", "SETUSER", "app", "on", ">secret", "~n", "+incr")
	expect(t, s.Dial(t), "OK", "CONFIG", "SET", "requirepass", "main")
	c, other := dial(), dial()
	for _, word := range []string{"OPEN", "INFO", "MEMBERS"} {
		testenv.Contains(t, text(t, c, "REDOUBT", "LINK", word), "-NOAUTH")
	}
	expect(t, c, "OK", "AUTH", "app", "secret")
	expect(t, other, "OK", "AUTH", "main")
	l := openLink(t, c)
	l.expect(3, "INCR n, GET n, INCR n", "1 -NOPERM -SKIPPED")
	l.expectSettled(other, "-NOLINK")
	l.expectSettled(c, "[1]")
}

func TestRulesAboutAddressesApplyToAProxysClient(t *testing.T) {
	s, dial := startStandaloneWith(t, sameBackend, "protected-mode yes", "enable-debug-command local")
	for _, local := range []string{"local", "127.0.0.1:5", "[::1]:5"} {
		c := dial()
		expect(t, c, "OK", "REDOUBT", "LINK", "CLIENT", local)
		expect(t, c, "OK", "DEBUG", "SLEEP", "0")
	}
	for addr, want := range map[string]string{"192.0.2.1:5": "-DENIED", "nonsense": "-ERR"} {
		c := dial()
		sendRaw(t, c, encode("REDOUBT LINK CLIENT "+addr, "GET k"))
		if got := brief(receive(t, c)); got != want {
			t.Errorf("%s: %s", addr, got)
		}
		expectClosed(t, c)
	}
	expect(t, s.Dial(t), "OK", "CONFIG", "SET", "protected-mode", "no")
	c := dial()
	expect(t, c, "OK", "REDOUBT", "LINK", "CLIENT", "192.0.2.1:5")
	expect(t, c, "RESET", "RESET")
	expect(t, c, "OK", "REDOUBT", "LINK", "CLIENT", "local")
	testenv.Contains(t, text(t, c, "DEBUG", "SLEEP", "0"), "DEBUG command not allowed")
}

// The commands behind a NEXT that has failed would run without numbers.
func TestFailedNextClosesTheConnection(t *testing.T) {
	s, dial := startStandalone(t, sameBackend)
	for numbers, c := range map[string]*respclient.Conn{
		"1 1 1": s.Dial(t), "0 1 1": dial(), "1 -1 1": dial(), "1 1 65537": dial(), "1 1": dial(),
	} {
		sendRaw(t, c, encode("REDOUBT LINK NEXT "+numbers, "INCR n"))
		if got := brief(receive(t, c)); got != "-ERR" {
			t.Errorf("%s: %s", numbers, got)
		}
		expectClosed(t, c)
	}
	expect(t, dial(), "0", "EXISTS", "n")
}

// earlierLevel is a cluster in which a member could not decode a step.
type earlierLevel struct{ resp.Backend }

func (earlierLevel) Level() uint32 { return release.LevelLinks - 1 }

func TestNoStepIsLoggedBelowItsLevel(t *testing.T) {
	s, dial := startStandalone(t, func(b resp.Backend) resp.Backend { return earlierLevel{b} })
	l := &linkConn{Conn: dial(), t: t, id: "1"}
	entries := s.Backend.Entries()
	expect(t, l.Conn, "-CLUSTERDOWN this node has not caught up with the cluster", "REDOUBT", "LINK", "OPEN")
	l.expect(3, "INCR n, GET k, MULTI, INCR n, EXEC", "-NOLINK -NOLINK OK QUEUED -NOLINK")
	l.expectSettled(l.Conn, "-CLUSTERDOWN")
	if s.Backend.Entries() != entries {
		t.Error("something was logged")
	}
}

func TestWaitOfAProxysClientCoversEarlierConnections(t *testing.T) {
	s, dial := startStandalone(t, sameBackend)
	c := dial()
	expect(t, c, "OK", "REDOUBT", "LINK", "CLIENT", "local")
	entries := s.Backend.Entries()
	expect(t, c, "0", "WAIT", "0", "1")
	expect(t, c, "0", "WAIT", "0", "1")
	if logged := s.Backend.Entries() - entries; logged != 1 {
		t.Errorf("%d entries", logged)
	}
}

// announced is a node that knows its address.
type announced struct{ resp.Backend }

func (b announced) NodeInfo() info.Node {
	node := b.Backend.NodeInfo()
	node.RespAddr = "127.0.0.1:1"
	return node
}

func TestNodeDescribesItselfToAProxy(t *testing.T) {
	_, dial := startStandalone(t, func(b resp.Backend) resp.Backend { return announced{b} })
	c := dial()
	var node link.Info
	var members []link.Member
	testenv.Must(t, json.Unmarshal([]byte(text(t, c, "REDOUBT", "LINK", "INFO")), &node))
	testenv.Must(t, json.Unmarshal([]byte(text(t, c, "REDOUBT", "LINK", "MEMBERS")), &members))
	if node.ID == "" || node.Leader != node.ID || !node.Links || node.Stopping {
		t.Errorf("%+v", node)
	}
	own := link.Member{ID: node.ID, Addr: fields(text(t, c, "CLIENT", "INFO"))["laddr"]}
	if !slices.Equal(members, []link.Member{own}) {
		t.Errorf("%+v, want %+v", members, own)
	}
}

func TestFencedBatchNeverRuns(t *testing.T) {
	_, dial := startStandalone(t, sameBackend)
	fenced, spared := openLink(t, dial()), openLink(t, dial())
	stranger := dial()
	text(t, stranger, "ACL", "SETUSER", "other", "on", "nopass")
	text(t, stranger, "AUTH", "other", "x")
	for c, id := range map[*respclient.Conn]string{dial(): fenced.id, stranger: spared.id} {
		if got := text(t, c, "REDOUBT", "LINK", "FENCE", "12345", "1", id, "1"); got != "OK" {
			t.Fatal(got)
		}
	}
	fenced.expect(1, "INCR n", "-SKIPPED")
	spared.expect(1, "INCR n", "1")
}

func TestOnlyTheNodesOwnErrorsAreSealed(t *testing.T) {
	backend := new(doubtingBackend)
	_, dial := startStandalone(t, func(b resp.Backend) resp.Backend {
		backend.Backend = b
		return backend
	})
	l := openLink(t, dial())
	var hello link.Hello
	testenv.Must(t, json.Unmarshal([]byte(text(t, l.Conn, "REDOUBT", "LINK", "HELLO")), &hello))
	text(t, l.Conn, "RESET")
	expectSeals := func(commands string, want ...bool) {
		t.Helper()
		for i := range l.begin(len(want), commands) {
			if reply := receive(t, l.Conn); !reply.IsError() || strings.HasSuffix(reply.Str, hello.Seal) != want[i] {
				t.Errorf("%s: %q", commands, reply.Text())
			}
		}
	}
	expectSeals("EVAL return{err='SKIPPED'} 0, INCR n", false, true)
	text(t, dial(), "REDOUBT", "LINK", "FENCE", l.id, "9")
	expectSeals("EVAL return(redis.call('incr','n')) 0", true)
	backend.doubts.Store(true)
	expectSeals("INCR n", true)
	text(t, l.Conn, "REDOUBT", "LINK", "CLIENT", "local")
	expectSeals("INCR n", false)
}
