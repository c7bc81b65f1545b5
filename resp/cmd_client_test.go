package resp_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// Redis 7.0's fields in their order, then those of 7.2.
var infoLine = regexp.MustCompile(`^id=\d+ addr=127\.0\.0\.1:\d+ laddr=127\.0\.0\.1:\d+ fd=\d+ name=\S* age=\d+ idle=\d+ flags=\w+ db=\d+ ` +
	`sub=0 psub=0 ssub=0 multi=-?\d+ qbuf=\d+ qbuf-free=\d+ argv-mem=\d+ multi-mem=\d+ rbs=\d+ rbp=\d+ obl=\d+ oll=0 omem=0 ` +
	`tot-mem=\d+ events=[rw] cmd=\S+ user=default redir=-1 resp=[23] lib-name=\S* lib-ver=\S*\n$`)

func TestClientInfo(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	text(t, c, "SELECT", "3")
	expect(t, c, "OK", "CLIENT", "SETNAME", "me")
	expect(t, c, "OK", "CLIENT", "SETINFO", "lib-name", "lib")
	expect(t, c, "OK", "CLIENT", "SETINFO", "LIB-VER", "1.2")
	expect(t, c, "-ERR LIB-NAME cannot contain spaces, newlines or special characters.", "CLIENT", "SETINFO", "LIB-NAME", "a b")
	expect(t, c, "-ERR Unrecognized option 'foo'", "CLIENT", "SETINFO", "foo", "a")
	expect(t, c, "OK", "CLIENT", "NO-EVICT", "on")
	expect(t, c, "OK", "CLIENT", "NO-TOUCH", "ON")
	line := text(t, c, "CLIENT", "INFO")
	if !infoLine.MatchString(line) {
		t.Fatalf("%q", line)
	}
	f := fields(line)
	for k, want := range map[string]string{
		"name": "me", "db": "3", "lib-name": "lib", "lib-ver": "1.2", "flags": "eT", "cmd": "client|info",
		"qbuf": "26", "argv-mem": "10", "resp": "2", "multi": "-1", "id": text(t, c, "CLIENT", "ID"),
	} {
		if f[k] != want {
			t.Errorf("%s=%s, want %s", k, f[k], want)
		}
	}
	text(t, c, "MULTI")
	text(t, c, "SET", "k", strings.Repeat("v", 1000))
	o := s.Dial(t)
	f = fields(strings.Split(text(t, o, "CLIENT", "LIST"), "\n")[0])
	if mem, _ := strconv.Atoi(f["multi-mem"]); f["multi"] != "1" || f["flags"] != "xeT" || mem < 1000 || mem > 3000 {
		t.Errorf("a transaction: %v", f)
	}
	text(t, c, "RESET")
	if f = fields(text(t, c, "CLIENT", "INFO")); f["flags"] != "N" || f["name"] != "" || f["db"] != "0" {
		t.Errorf("after RESET: %v", f)
	}
}

// CLIENT LIST shows the state of MULTI and WATCH as Redis does.
func TestClientListOfTransaction(t *testing.T) {
	s := resptest.Start(t)
	c, o := s.Dial(t), s.Dial(t)
	id := text(t, c, "CLIENT", "ID")
	for _, step := range []struct {
		conn *respclient.Conn
		call string
		// want are the fields of CLIENT LIST after it.
		flags, multi string
	}{
		{c, "WATCH k", "N", "-1"},
		{o, "SET other v", "N", "-1"},
		{o, "SET k v", "d", "-1"},
		{c, "MULTI", "xd", "0"},
		{c, "EXEC", "N", "-1"},
		{c, "WATCH k", "N", "-1"},
		{c, "SET k own", "d", "-1"},
		{c, "UNWATCH", "N", "-1"},
		{c, "MULTI", "x", "0"},
		{c, "PING", "x", "1"},
		{c, "NOSUCH", "x", "1"},
		{c, "PING", "x", "1"}, // EXEC will be refused
		{c, "DISCARD", "N", "-1"},
		{c, "MULTI", "x", "0"},
		{c, "GET", "x", "0"},
		{c, "EXEC", "N", "-1"},
	} {
		text(t, step.conn, strings.Fields(step.call)...)
		f := fields(text(t, o, "CLIENT", "LIST", "ID", id))
		if f["flags"] != step.flags || f["multi"] != step.multi {
			t.Errorf("after %s: flags=%s multi=%s, want %s and %s", step.call, f["flags"], f["multi"], step.flags, step.multi)
		}
	}
}

func TestClientListFilters(t *testing.T) {
	s := resptest.Start(t)
	a, b := s.Dial(t), s.Dial(t)
	ida, idb := text(t, a, "CLIENT", "ID"), text(t, b, "CLIENT", "ID")
	if got := strings.Count(text(t, a, "CLIENT", "LIST"), "\n"); got != 2 {
		t.Errorf("%d lines", got)
	}
	list := text(t, a, "CLIENT", "LIST", "ID", idb, "12345", ida)
	if !strings.HasPrefix(list, "id="+idb+" ") || strings.Count(list, "\n") != 2 {
		t.Errorf("%q", list)
	}
	expect(t, a, "", "CLIENT", "LIST", "TYPE", "pubsub")
	if got := strings.Count(text(t, a, "CLIENT", "LIST", "TYPE", "NORMAL"), "\n"); got != 2 {
		t.Errorf("%d lines", got)
	}
}

func TestClientKill(t *testing.T) {
	s := resptest.Start(t)
	admin := s.Dial(t)
	for _, filter := range []string{"id", "addr", "laddr", "old", "maxage"} {
		victim := s.Dial(t)
		f := fields(text(t, victim, "CLIENT", "INFO"))
		switch filter {
		case "id":
			expect(t, admin, "1", "CLIENT", "KILL", "ID", f["id"])
		case "addr":
			expect(t, admin, "0", "CLIENT", "KILL", "ADDR", f["addr"], "TYPE", "pubsub")
			expect(t, admin, "1", "CLIENT", "KILL", "ADDR", f["addr"], "TYPE", "normal", "USER", "default")
		case "laddr":
			expect(t, admin, "1", "CLIENT", "KILL", "LADDR", f["laddr"], "SKIPME", "yes")
		case "old":
			expect(t, admin, "OK", "CLIENT", "KILL", f["addr"])
		case "maxage":
			expect(t, admin, "0", "CLIENT", "KILL", "MAXAGE", "1000000")
			expect(t, admin, "1", "CLIENT", "KILL", "ID", f["id"])
		}
		if list := text(t, admin, "CLIENT", "LIST", "ID", f["id"]); list != "" {
			t.Errorf("%s: still listed: %s", filter, list)
		}
		expectClosed(t, victim)
	}
	other := s.Dial(t)
	text(t, other, "PING")
	expect(t, admin, "2", "CLIENT", "KILL", "SKIPME", "no")
	expectClosed(t, admin) // after its reply
	expectClosed(t, other)
}

// CLIENT KILL also closes a client that never reads.
func TestClientKillStuck(t *testing.T) {
	t.Parallel()
	s := resptest.Start(t)
	admin, stuck := s.Dial(t), dialSmall(t, s, nil)
	text(t, admin, "SET", "big", strings.Repeat("v", testenv.Size(64<<10, 1<<20)))
	flooded := make(chan struct{})
	go func() {
		defer close(flooded)
		cmd := respclient.AppendCommand(nil, "GET", "big")
		for {
			if _, err := stuck.Write(cmd); err != nil {
				return
			}
		}
	}()
	testenv.Eventually(t, "replies pile up", func() bool {
		for line := range strings.SplitSeq(text(t, admin, "CLIENT", "LIST"), "\n") {
			if f := fields(line); f["events"] == "w" && f["obl"] != "0" {
				return true
			}
		}
		return false
	})
	expect(t, admin, "1", "CLIENT", "KILL", "TYPE", "normal")
	select {
	case <-flooded:
	case <-time.After(testTimeout):
		t.Fatal("the connection is open")
	}
}

func TestClientReply(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	for _, step := range []string{"client reply skip", "set k 1", "ping one", "client reply off", "ping two", "nosuch", "incr k",
		"client reply skip", "client reply on", "get k"} {
		send(t, c, strings.Fields(step)...)
	}
	for _, want := range []string{"one", "OK", "2"} {
		v, err := c.Receive()
		if err != nil || v.Text() != want {
			t.Fatalf("%v %v, want %s", v, err, want)
		}
	}
}

func TestClientPause(t *testing.T) {
	s := resptest.Start(t)
	admin, c := s.Dial(t), s.Dial(t)
	expect(t, admin, "OK", "CLIENT", "PAUSE", "60000", "WRITE")
	expect(t, c, "", "GET", "k")
	send(t, c, "SET", "k", "v")
	expect(t, admin, "OK", "CLIENT", "PAUSE", "60000", "ALL") // The write keeps waiting.
	reader := s.Dial(t)
	send(t, reader, "GET", "k")
	expect(t, admin, "OK", "CLIENT", "UNPAUSE")
	for _, r := range []*respclient.Conn{c, reader} {
		if v, err := r.Receive(); err != nil || v.IsError() {
			t.Fatalf("%v %v", v, err)
		}
	}
	// A pause that runs out by itself.
	expect(t, admin, "OK", "CLIENT", "PAUSE", "20")
	expect(t, c, "OK", "SET", "k", "w")
}

// CLIENT PAUSE ALL also holds keyless commands, except those that an operator needs.
func TestClientPauseHoldsAll(t *testing.T) {
	s := resptest.Start(t)
	admin := s.Dial(t)
	for _, call := range []string{"PING", "ECHO PONG", "SUBSCRIBE news"} {
		c := s.Dial(t)
		expect(t, admin, "OK", "CLIENT", "PAUSE", "60000")
		send(t, c, strings.Fields(call)...)
		awaitInfo(t, admin, "blocked_clients:1")
		expect(t, admin, "OK", "CLIENT", "UNPAUSE")
		if v, err := c.Receive(); err != nil || v.IsError() {
			t.Errorf("%s: %v %v", call, v, err)
		}
	}
}

func TestClientUnblock(t *testing.T) {
	s := resptest.Start(t)
	admin, c := s.Dial(t), s.Dial(t)
	id := text(t, c, "CLIENT", "ID")
	text(t, c, "SET", "k", "v")
	for reason, want := range map[string]string{"TIMEOUT": "0", "ERROR": "UNBLOCKED client unblocked via CLIENT UNBLOCK"} {
		send(t, c, "WAIT", "1", "0")
		testenv.Eventually(t, "WAIT is unblocked", func() bool { return text(t, admin, "CLIENT", "UNBLOCK", id, reason) == "1" })
		if v, err := c.Receive(); err != nil || v.Text() != want {
			t.Fatalf("%s: %v %v", reason, v, err)
		}
	}
	expect(t, admin, "0", "CLIENT", "UNBLOCK", id)
	// A kill ends a wait as well.
	send(t, c, "WAIT", "1", "0")
	testenv.Eventually(t, "WAIT waits", func() bool { return strings.Contains(text(t, admin, "CLIENT", "LIST", "ID", id), "flags=b") })
	expect(t, admin, "1", "CLIENT", "KILL", "ID", id)
	testenv.Eventually(t, "the connection ends", func() bool { _, err := c.Receive(); return err != nil })
}

// Killing a paused client cancels its waiting command and the rest of its pipeline.
func TestKillWhilePaused(t *testing.T) {
	for name, pipeline := range map[string]string{
		"a write":     "SET k v\r\nSET k w\r\n",
		"EXEC":        "MULTI\r\nSET k v\r\nEXEC\r\nSET k w\r\n",
		"a read":      "GET k\r\nSET k w\r\n",
		"a read EXEC": "MULTI\r\nGET k\r\nEXEC\r\nSET k w\r\n",
	} {
		s := resptest.Start(t)
		admin, victim := s.Dial(t), s.Dial(t)
		id := text(t, victim, "CLIENT", "ID")
		expect(t, admin, "OK", "CLIENT", "PAUSE", "60000", "ALL")
		sendRaw(t, victim, pipeline)
		awaitInfo(t, admin, "blocked_clients:1")
		expect(t, admin, "1", "CLIENT", "KILL", "ID", id)
		expect(t, admin, "OK", "CLIENT", "UNPAUSE")
		testenv.Eventually(t, "the connection of "+name+" ends", func() bool { _, err := victim.Receive(); return err != nil })
		expect(t, admin, "", "GET", "k")
	}
}
