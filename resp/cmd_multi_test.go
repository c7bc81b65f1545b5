package resp_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// helloSessions change the protocol inside MULTI.
var helloSessions = map[string][]string{
	"to RESP3": {
		"SET n 1", "MULTI", "GET nosuch", "HELLO 3", "GET nosuch", "CONFIG GET maxmemory", "INCR n", "EXEC", "GET nosuch",
	},
	"back to RESP2, reads alone": {
		"HELLO 3", "MULTI", "GET nosuch", "HELLO 2", "GET nosuch", "EXEC", "GET nosuch",
	},
	"there and back": {
		"MULTI", "HELLO 3", "SET k v GET", "PING", "HELLO 2", "SET nosuch v XX", "TIME x", "HELLO 3 SETNAME me", "SET nosuch v XX",
		"CLIENT GETNAME", "EXEC", "GET nosuch",
	},
	"there and back, well formed": {
		"MULTI", "HELLO 3", "SET k2 v GET", "PING", "HELLO 2", "SET nosuch v XX", "HELLO 3 SETNAME me", "SET nosuch v XX",
		"CLIENT GETNAME", "EXEC", "GET nosuch",
	},
	"refused": {
		"MULTI", "HELLO 9", "GET nosuch", "HELLO 3 AUTH bob pw", "GET nosuch", "HELLO 3 NONSENSE", "SET nosuch v XX", "EXEC",
		"GET nosuch",
	},
	"not executed": {
		"WATCH w", "SET w 1", "MULTI", "HELLO 3", "GET nosuch", "SET w 2", "EXEC", "GET nosuch",
	},
	"without a protocol": {"HELLO 3", "MULTI", "HELLO", "GET nosuch", "EXEC"},
}

// Inside EXEC, replies before a HELLO use the old protocol and those after it the new one, byte for byte as in Redis.
func TestHelloInMulti(t *testing.T) {
	redis, ours := startRedis(t), resptest.Start(t).Addr
	for name, session := range helloSessions {
		want, got := rawReplies(t, redis, session), rawReplies(t, ours, session)
		if got != want {
			t.Errorf("%s:\n%q\nRedis:\n%q", name, got, want)
		}
	}
}

// serverSpecific matches the fields that differ between any two servers.
var serverSpecific = regexp.MustCompile(`(version\r\n)\$\d+\r\n[^\r]*|(\r\nid\r\n):\d+`)

// rawReplies sends a session in one go and returns its replies as they came.
func rawReplies(t *testing.T, addr string, session []string) string {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	testenv.Must(t, err)
	defer nc.Close()
	testenv.Must(t, nc.SetDeadline(time.Now().Add(testTimeout)))
	const end = "end of the session"
	if _, err := fmt.Fprintf(nc, "%s\r\nECHO \"%s\"\r\n", strings.Join(session, "\r\n"), end); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for in := bufio.NewReader(nc); !strings.Contains(out.String(), end); {
		line, err := in.ReadString('\n')
		out.WriteString(line)
		if err != nil && err != io.EOF {
			t.Fatalf("%v after %q", err, out.String())
		}
		if err == io.EOF {
			break
		}
	}
	return serverSpecific.ReplaceAllString(out.String(), "$1$2?")
}

// Watched keys go into EXEC's log entry, so they count against its size limit.
func TestWatchedKeysAreLimited(t *testing.T) {
	limit := testenv.Size(1<<20, resptest.EntryBytesMax)
	c := resptest.StartWith(t, func(o *resp.Options) { o.EntryBytesMax = limit }).Dial(t)
	half := strings.Repeat("k", limit/2)
	expect(t, c, "OK", "WATCH", half)
	expect(t, c, "OK", "WATCH", half) // the same one
	if got := text(t, c, "WATCH", half+"2"); !strings.Contains(got, "raft-max-entry-bytes") {
		t.Errorf("%.200q", got)
	}
	expect(t, c, "OK", "MULTI")
	if got := text(t, c, "SET", "k", half); !strings.Contains(got, "raft-max-entry-bytes") {
		t.Errorf("%.200q", got)
	}
	expect(t, c, "OK", "DISCARD")
	expect(t, c, "OK", "WATCH", half+"2") // nothing else is watched any more
	expect(t, c, "OK", "UNWATCH")
	for i := range testenv.Size(2, 20) { // Repeated WATCH must not take quadratic time.
		args := []string{"WATCH"}
		for j := range 5000 {
			args = append(args, strconv.Itoa(i*5000+j))
		}
		expect(t, c, "OK", args...)
	}
}

func TestBrokenWatchCostsNoEntry(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	expect(t, c, "OK", "WATCH", "k")
	expect(t, c, "OK", "SET", "k", "changed")
	entries := s.Backend.Entries()
	expect(t, c, "OK", "MULTI")
	expect(t, c, "QUEUED", "SET", "k", "lost")
	send(t, c, "EXEC")
	if v := receive(t, c); !v.IsNull() || s.Backend.Entries() != entries {
		t.Errorf("EXEC replied %v after %d entries", v, s.Backend.Entries()-entries)
	}
}
