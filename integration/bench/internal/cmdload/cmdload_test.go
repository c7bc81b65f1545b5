package cmdload

import (
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestRowsHaveDistinctNames(t *testing.T) {
	rows, err := Rows()
	testenv.Must(t, err)
	names := map[string]bool{}
	for _, r := range rows {
		names[r.Name] = true
	}
	if len(rows) != 96 || len(names) != len(rows) {
		t.Errorf("%d rows with %d names, want 96", len(rows), len(names))
	}
}

func TestFeaturesHaveTheirPeers(t *testing.T) {
	features, err := Features()
	testenv.Must(t, err)
	var titles []string
	for _, f := range features {
		titles = append(titles, f.Title())
	}
	if !slices.Contains(titles, "TDIGEST.QUANTILE, beside PFCOUNT") || !slices.Contains(titles, "GET of 1 MB through the proxy") {
		t.Errorf("%q", titles)
	}
}

func TestMalformedRowsAreRefused(t *testing.T) {
	for _, line := range []string{
		"a | 1x1 | PING", "a | 1 | | PING", "a | 1x1 | idle | PING", "a | 1x1 | | GET {x}", "a | 1x1 | GET {r0} | PING",
	} {
		if _, err := parseRow(line); err == nil {
			t.Errorf("%q was taken", line)
		}
	}
}

// runOnce runs a row's setup and one pipeline against a fake server, and returns the commands that arrived. The server
// replies OK unless replies has the command's name.
func runOnce(t *testing.T, line string, replies map[string]string) (commands []string, operations float64, err error) {
	var mu sync.Mutex
	addr := testenv.Serve(t, func(nc net.Conn) {
		c := respclient.NewConn(nc) // A command looks like a reply.
		for v, err := c.Receive(); err == nil; v, err = c.Receive() {
			mu.Lock()
			commands = append(commands, strings.Join(v.Strings(), " "))
			mu.Unlock()
			reply, ok := replies[v.Elems[0].Str]
			if !ok {
				reply = "+OK\r\n"
			}
			_ = c.SendRaw([]byte(reply)) // After a failure, Receive fails too.
		}
	})
	row, err := parseRow(line)
	testenv.Must(t, err)
	load, err := row.Prepare(addr)
	if err != nil {
		return nil, 0, err
	}
	defer load.Close()
	operations, _, err = load.Run(0)
	mu.Lock()
	defer mu.Unlock()
	return commands, operations, err
}

func TestTemplatesAreExpanded(t *testing.T) {
	const line = "a | 1x2 | 2: HSET h{i} 2*f{j},{v3} / SET {n} {r1} | READ c{c} ; INCR {n} / ACK $ids"
	got, operations, err := runOnce(t, line, map[string]string{"READ": "*3\r\n$3\r\n5-1\r\n$1\r\nx\r\n$-1\r\n"})
	want := []string{
		"FLUSHALL", "HSET h0 f0 abc f1 abc", "HSET h1 f0 abc f1 abc", "SET 1 0",
		"READ c0", "INCR 2", "READ c0", "INCR 3", "ACK 5-1 5-1", "ACK 5-1 5-1",
	}
	if err != nil || operations != 2 || !slices.Equal(got, want) {
		t.Errorf("%v operations, %v: %q", operations, err, got)
	}
}

func TestAnOperationKeepsItsKey(t *testing.T) {
	got, _, err := runOnce(t, "a | 1x2 | | GET {k1000000000000} / GET {k1000000000000}", nil)
	testenv.Must(t, err)
	if first, second := got[1:3], got[3:]; !slices.Equal(first, second) || first[0] == first[1] {
		t.Errorf("%q", got)
	}
}

func TestErrorRepliesFailTheLoad(t *testing.T) {
	replies := map[string]string{"BAD": "-ERR no\r\n", "EXEC": "*2\r\n:1\r\n-ERR no\r\n"}
	for _, line := range []string{"a | 1x1 | BAD | PING", "a | 2x1 | | PING ; BAD", "a | 1x1 | reconnect | EXEC"} {
		if _, _, err := runOnce(t, line, replies); !errors.Is(err, respclient.ReplyError("ERR no")) {
			t.Errorf("%q: %v", line, err)
		}
	}
}
