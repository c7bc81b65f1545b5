package feeds

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestFeedPermissionsShow(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Leader()
	admin, reader := talk.Dial(t, n.RespAddr), talk.Dial(t, n.RespAddr)
	const read, readGroup = "XREAD BLOCK 0 STREAMS __feed__:f $", "XREADGROUP GROUP g c BLOCK 0 STREAMS __feed__:f >"
	status := func() string { return operator.MustRun(t, "cluster", "status", "--addr", n.RespAddr) }
	blocks := func(line string) {
		testenv.Must(t, reader.Send(strings.Fields(line)...))
		c.Await("the reader waits", func() bool { return n.Info("clients", "blocked_clients") == "1" })
	}
	expectReply := func(want string) {
		t.Helper()
		if v, err := reader.Receive(); !strings.Contains(fmt.Sprint(v), want) {
			t.Fatalf("got %v %v, want %s", v, err, want)
		}
	}
	for _, line := range []string{"FEED CREATE f", "SET k secret", "XGROUP CREATE __feed__:f g $", "ACL SETUSER u on nopass"} {
		expectText(t, admin, line, "OK")
	}
	expectText(t, reader, "AUTH u any", "OK")

	for _, line := range []string{read, readGroup} {
		expectText(t, admin, "ACL SETUSER u ~* &* +@all", "OK")
		expectText(t, admin, "XGROUP SETID __feed__:f g $", "OK")
		blocks(line)
		expectText(t, admin, "ACL SETUSER another on", "OK") // This must not disturb the reader.
		expectText(t, admin, "SET k shown", "OK")
		expectReply("shown")

		blocks(line)
		expectText(t, admin, "ACL SETUSER u -@all +@stream +@transaction +eval", "OK")
		expectText(t, admin, "SET k secret", "OK")
		expectReply("NOPERM")
	}
	expectText(t, admin, "ACL DRYRUN u "+read, "no permissions to access the '__feed__:f' key")
	expectText(t, admin, "ACL DRYRUN u XACK __feed__:f g 1", "OK")
	testenv.Contains(t, status(), "user u tries to read feed f")

	for context, lines := range map[string][]string{
		"toplevel": {"XRANGE __feed__:f - +"},
		"multi":    {"MULTI", "XADD own * a b", "XRANGE __feed__:f - +", "EXEC"},
		"lua":      {"EVAL return(redis.call('XRANGE','__feed__:f','-','+')) 0"},
	} {
		expectText(t, admin, "ACL LOG RESET", "OK")
		for _, line := range lines[:len(lines)-1] {
			talk.MustDo(t, reader, strings.Fields(line)...)
		}
		testenv.Must(t, reader.Send(strings.Fields(lines[len(lines)-1])...))
		expectReply("NOPERM")
		log := n.Do("ACL", "LOG").Elems
		if len(log) != 1 || log[0].Fields()["context"] != context || log[0].Fields()["object"] != "__feed__:f" {
			t.Errorf("ACL LOG after %q: %v", lines, log)
		}
	}

	expectText(t, admin, "ACL SETUSER u +get", "OK")
	expectText(t, admin, "ACL DRYRUN u "+read, "OK")
	if got := status(); strings.Contains(got, "user u") {
		t.Errorf("with the permission:\n%s", got)
	}
}

func TestFeedGroupWithoutRoomShows(t *testing.T) {
	t.Parallel()
	n := testcluster.Start(t, testcluster.Options{Nodes: 1}).Leader()
	n.Do("FEED", "CREATE", "f", "GROUPBYTES", "256kb")
	n.Do("XGROUP", "CREATE", "__feed__:f", "g", "$")
	n.Do("EVAL", "for i = 1, 2000 do redis.call('SET', i, i) end", "0")
	n.Do("XREADGROUP", "GROUP", "g", "c", "STREAMS", "__feed__:f", ">")
	testenv.Contains(t, operator.MustRun(t, "cluster", "status", "--addr", n.RespAddr), "group g of feed f has no room", "FEEDPENDING")
	testenv.Contains(t, n.Info("default", "feed0_group0"), "full=1")
}

// Other clients get their turn between entries, so a pipeline that can be costly must take many.
func TestFeedCutsACostlyPipeline(t *testing.T) {
	t.Parallel()
	const writes, batchMax = 320, 16
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Leader()
	n.Do("FEED", "CREATE", "f", "WHOLE", "1mb")
	before, conn := n.InfoInt("raft", "raft_applied_index"), talk.DialRaw(t, n)
	_, err := conn.Write([]byte(strings.Repeat("HINCRBY h f 1\r\n", writes)))
	testenv.Must(t, err)
	c.Await("the pipeline ends", func() bool { return n.Do("HGET", "h", "f").Str == fmt.Sprint(writes) })
	if entries := n.InfoInt("raft", "raft_applied_index") - before; entries < writes/batchMax {
		t.Errorf("%d entries", entries)
	}
}
