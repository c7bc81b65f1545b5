package pipelines

import (
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// expectReplies sends commands together. Each reply must begin with its pattern.
func expectReplies(t *testing.T, c *respclient.Conn, lines, patterns string) {
	t.Helper()
	calls, want := commands(lines), strings.Split(patterns, "; ")
	for i, v := range talk.Pipeline(t, c, calls) {
		if got := talk.FlatText(v); !regexp.MustCompile("^(" + want[i] + ")").MatchString(got) {
			t.Errorf("reply %d, to %s, is %q; want %s", i+1, calls[i], got, want[i])
		}
	}
}

// warmUp lets a connection put many reads into a batch of writes.
func warmUp(t *testing.T, c *respclient.Conn) {
	for range 5 {
		talk.SendAll(t, c, commands("SET n 0; GET n; GET n; SET n 0")...)
	}
}

func TestOnlyWritesCarryAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	c, _ := startOnSlowNetwork(t, testcluster.Options{Nodes: 2})
	conn := c.Leader().Dial()
	warmUp(t, conn)
	do(t, conn, "CONFIG", "SET", "write-timeout-ms", "200")
	expectReplies(t, conn,
		"GET n; PING; MULTI; INCR n; INCR "+heldKey+"; EXEC; ECHO x; MULTI; NO-SUCH; EXEC; MULTI; INCR n; DISCARD; SELECT 1; CLIENT INFO",
		"0|UNKNOWN|CLUSTERDOWN|TRYAGAIN; PONG; OK; QUEUED; QUEUED; UNKNOWN; x; OK; ERR unknown; EXECABORT; OK; QUEUED; OK; OK; .* db=1 ")
}

// A full disk refuses whole proposals. That must not hit the other callers, whose commands need no space.
func TestFullDiskRefusesOnlyWhatNeedsSpace(t *testing.T) {
	t.Parallel()
	o, fill, _ := onSmallDisk(t, testcluster.Options{Nodes: 1})
	c := testcluster.Start(t, o)
	conn := c.Leader().Dial()
	warmUp(t, conn)
	const peek = "EVAL return(redis.call('get',KEYS[1])) 1 n"
	expectReplies(t, conn, "MSET a 1 b 1 c 1; "+peek, "OK; 0")
	fill(c)

	expectReplies(t, conn, "GET n; MULTI; GET n; EXEC; PING; INCR n; GET n; "+peek+"; INCR n; MULTI; GET n; EXEC",
		"0; OK; QUEUED; 0; PONG; MISCONF; 0; 0; MISCONF; OK; QUEUED; 0")
	expectReplies(t, conn, "DEL a; MULTI; INCR n; EXEC; DEL b; "+peek+"; MULTI; DEL c; EXEC; INCR n",
		"1; OK; QUEUED; .*MISCONF; 1; 0; OK; QUEUED; 1; MISCONF")
}
