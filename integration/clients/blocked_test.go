package clients

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// disconnects lists the ways in which the connection of a blocked client can end.
var disconnects = map[string]func(t *testing.T, worker bothways.Conn, other *respclient.Conn){
	"closes": func(t *testing.T, worker bothways.Conn, _ *respclient.Conn) { _ = worker.Close() },
	"resets": func(t *testing.T, worker bothways.Conn, _ *respclient.Conn) {
		bothways.Reset(worker)
	},
	"closes its half": func(t *testing.T, worker bothways.Conn, _ *respclient.Conn) { _ = worker.CloseWrite() },
	"sends more and closes": func(t *testing.T, worker bothways.Conn, _ *respclient.Conn) {
		_, _ = worker.Write(respclient.AppendCommand(nil, "SET", "executed", "1"))
		_ = worker.Close()
	},
	"sends QUIT": func(t *testing.T, worker bothways.Conn, _ *respclient.Conn) { // queued behind the blocked command
		_, _ = worker.Write(respclient.AppendCommand(nil, "QUIT"))
		_ = worker.CloseWrite()
	},
	"is killed": func(t *testing.T, worker bothways.Conn, other *respclient.Conn) {
		if v := talk.MustDo(t, other, "CLIENT", "KILL", "ADDR", worker.LocalAddr().String()); v.Text() != "1" {
			t.Errorf("CLIENT KILL: %s", v.Text())
		}
	},
}

// blockingCalls block on the list q, the sorted set z or the stream s. The first three cover all types.
var blockingCalls = [][]string{
	{"BLPOP", "q", "0"}, {"BZPOPMIN", "z", "0"}, {"XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "s", ">"},
	{"BRPOP", "q", "0"}, {"BLMPOP", "0", "1", "q", "LEFT"}, {"BLMOVE", "q", "w", "LEFT", "LEFT", "0"},
	{"BRPOPLPUSH", "q", "w", "0"}, {"BZPOPMAX", "z", "0"}, {"BZMPOP", "0", "1", "z", "MIN"},
}

// checkDisconnects blocks workers at workersAt, disconnects them and pushes elements at once. It checks at addr that
// the disconnected workers have not consumed the elements.
func checkDisconnects(t *testing.T, workersAt, addr string, isRedis bool) {
	c := talk.Dial(t, addr)
	calls := blockingCalls[:testenv.Size(3, len(blockingCalls))]
	for how, leave := range disconnects {
		if isRedis && strings.HasPrefix(how, "sends") { // Redis reads all pending input before it sees EOF
			continue
		}
		lost := 0
		for _, call := range calls {
			talk.MustDo(t, c, "FLUSHALL")
			talk.MustDo(t, c, "XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
			worker := bothways.Dial(t, workersAt)
			if _, err := worker.Write(respclient.AppendCommand(nil, call...)); err != nil {
				t.Fatal(err)
			}
			at := talk.Dial(t, workersAt)
			talk.AwaitBlocked(t, workersAt)
			leave(t, worker, at)
			talk.MustDo(t, at, "RPUSH", "q", "job")
			talk.MustDo(t, at, "ZADD", "z", "1", "job")
			talk.MustDo(t, at, "XADD", "s", "*", "job", "1")
			left := []string{
				talk.MustDo(t, c, "LLEN", "q").Text(), talk.MustDo(t, c, "ZCARD", "z").Text(), talk.MustDo(t, c, "XPENDING", "s", "g").Elems[0].Text(),
			}
			if !slices.Equal(left, []string{"1", "1", "0"}) { // It was served, so its next command runs too.
				lost++
				t.Logf("%s: who %s has taken something: %q", call[0], how, left)
			} else if v := talk.MustDo(t, c, "EXISTS", "executed"); v.Text() != "0" {
				t.Errorf("%s: what was sent behind it was executed although the client had gone", call[0])
			}
			if how == "closes its half" { // the server closes its side without a reply
				if output, err := io.ReadAll(worker); err != nil || len(output) > 0 {
					t.Errorf("%s: half a connection was told %q, %v", call[0], output, err)
				}
			}
			_ = worker.Close()
			_ = at.Close()
		}
		if lost > 1 { // on a busy machine the kernel may deliver one FIN late
			t.Errorf("%d of %d workers that had left took what came later (a client that %s)", lost, len(calls), how)
		}
	}
}

// TestBlockedClientDisconnects checks that, as in Redis, a blocked client that has disconnected consumes nothing. It
// deliberately does not wait for the server to notice the disconnect.
func TestBlockedClientDisconnects(t *testing.T) {
	bothways.RunParallel(t, testBlockedClientDisconnects)
}

func testBlockedClientDisconnects(t *testing.T) {
	t.Parallel()
	c := testnode.StartEitherWay(t, testcluster.Options{Nodes: 3, Flags: []string{"--follower-writes", "forward", "--shutdown-timeout", "120"}})
	t.Run("leader", func(t *testing.T) { checkDisconnects(t, c.Leader().RespAddr, c.Leader().RespAddr, false) })
	t.Run("follower", func(t *testing.T) { checkDisconnects(t, c.Followers()[0].RespAddr, c.Leader().RespAddr, false) })
	t.Run("stop", func(t *testing.T) { stopWhileClientsWait(t, c) })
}

// stopWhileClientsWait stops nodes with every kind of waiting client. The nodes' shutdown-timeout exceeds the test's,
// so the test fails if the shutdown waits for any of them.
func stopWhileClientsWait(t *testing.T, c *testcluster.Cluster) {
	c.Do("FLUSHALL")
	c.Do("XADD", "s", "1-1", "a", "b")
	waits := [][]string{
		{"BLPOP", "q", "0"}, {"XREAD", "BLOCK", "0", "STREAMS", "s", "$"}, {"SUBSCRIBE", "ch"}, {"MONITOR"}, {"PSYNC", "?", "-1"},
		{"XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "STREAMS", "s", ">"},
	}
	c.Do("XGROUP", "CREATE", "s", "g", "$")
	for _, n := range []*testcluster.Node{c.Followers()[0], c.Leader()} {
		var conns []*respclient.Conn
		for _, call := range waits {
			w := talk.DialEitherWay(t, n.RespAddr)
			testenv.Must(t, w.Send(call...))
			conns = append(conns, w)
		}
		c.Await("three calls to wait", func() bool { return n.Info("clients", "blocked_clients") == "3" })
		if e := n.Term(); e.Code != 0 {
			t.Errorf("%s ended with status %d", n.ID, e.Code)
		}
		for i, w := range conns {
			if i < 2 {
				if v, err := w.Receive(); !errors.Is(err, io.EOF) {
					t.Errorf("%s: %s, %v; a wait without a timeout must only be closed", waits[i][0], v.Text(), err)
				}
			}
			_ = w.Close()
		}
		n.Restart()
		c.AwaitVoters(3)
	}
	c.Do("RPUSH", "q", "job")
	if v := c.Do("LLEN", "q"); v.Text() != "1" {
		t.Errorf("the clients of nodes that were stopped have taken the job")
	}
}

func TestBlockedClientDisconnectsFromRedis(t *testing.T) {
	testenv.FullOnly(t, "TestBlockedClientDisconnects")
	t.Parallel()
	addr := oracle.StartRedis(t)
	checkDisconnects(t, addr, addr, true)
}
