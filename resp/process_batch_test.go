package resp_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// A client that exceeds a limit in a pipeline still gets the replies to its earlier commands.
func TestRepliesBeforeLimitClose(t *testing.T) {
	s := resptest.Start(t, "client-query-buffer-limit 1mb")
	nc := s.DialRaw(t)
	write(t, nc, "SET a 1\r\nSET b 2\r\nGET a\r\n*2\r\n$3\r\nGET\r\n$2097152\r\n")
	if got := readToEOF(t, nc); got != "+OK\r\n+OK\r\n$1\r\n1\r\n-ERR the command or transaction is larger than client-query-buffer-limit\r\n" {
		t.Errorf("%q", got)
	}
}

// A deposed leader confirms the reads of its existing clients with the new leader, so that they are never stale.
func TestNoFollowerReadForALeadersClient(t *testing.T) {
	s := resptest.Start(t, "follower-read-consistency local")
	fresh, used := s.Dial(t), s.Dial(t)
	expect(t, used, "OK", "SET", "k", "v")
	text(t, fresh, "PING")
	s.Backend.Follow(true)
	for i, c := range []*respclient.Conn{fresh, used, s.Dial(t)} {
		if got := text(t, c, "GET", "k"); got != "v" {
			t.Errorf("client %d: %q", i, got)
		}
	}
	if got := s.Backend.FollowerReads.Load(); got != 2 {
		t.Errorf("the next leader was asked %d times, not for the two who had come to the last one", got)
	}
}

// CLIENT REPLY OFF also mutes the error for an oversized command in MULTI.
func TestMutedRefusalInMulti(t *testing.T) {
	const entryBytesMax = 1 << 10
	c := resptest.StartWith(t, func(o *resp.Options) { o.EntryBytesMax = entryBytesMax }).Dial(t)
	for _, args := range [][]string{
		{"CLIENT", "REPLY", "OFF"}, {"MULTI"}, {"SET", "k", strings.Repeat("v", entryBytesMax)}, {"DISCARD"},
	} {
		send(t, c, args...)
	}
	expect(t, c, "OK", "CLIENT", "REPLY", "ON")
	expect(t, c, "PONG", "PING")
}

// Alternating reads and writes in a pipeline run in order, and need few log entries.
func TestReadsBetweenWrites(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	const turns = 1000
	before := s.Backend.Entries()
	sendRaw(t, c, strings.Repeat(encode("INCR n", "GET n", "RPUSH l x", "LRANGE l -1 -1", "HGET n f"), turns))
	for i := range turns {
		for _, want := range []string{strconv.Itoa(i + 1), strconv.Itoa(i + 1), strconv.Itoa(i + 1), "x", "WRONGTYPE Operation against a key holding the wrong kind of value"} {
			v, err := c.Receive()
			if len(v.Elems) == 1 {
				v = v.Elems[0]
			}
			if err != nil || v.Text() != want {
				t.Fatalf("turn %d: %q, %v; want %q", i, v.Text(), err, want)
			}
		}
	}
	if n := s.Backend.Entries() - before; n > turns/20 {
		t.Errorf("%d entries for %d turns", n, turns)
	}
}

// Large replies are not all buffered before the first is sent.
func TestLargeReadsBetweenWrites(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	value := strings.Repeat("v", testenv.Size(40<<10, 1<<20))
	expect(t, c, "OK", "SET", "large", value)
	const turns = 200
	sendRaw(t, c, strings.Repeat(encode("INCR n", "GET large"), turns))
	for i := range turns {
		n, err := c.Receive()
		if err != nil || n.Int != int64(i+1) {
			t.Fatalf("%+v, %v", n, err)
		}
		if v, err := c.Receive(); err != nil || v.Str != value {
			t.Fatalf("a value of %d bytes, %v", len(v.Str), err)
		}
	}
	if peak := must(strconv.Atoi(fields(text(t, c, "CLIENT", "INFO"))["rbp"])); peak > 64*len(value) {
		t.Errorf("the reply buffer peaked at %d bytes", peak)
	}
}
