package main

import (
	"os"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// Neither node has a join line, and the clone boots while the original is stopped. So only what is given both addresses
// can see that there are two.
func TestToolsAndProxyNoticeAClonedMaster(t *testing.T) {
	t.Parallel()
	original, clone := newNode(t, "n1"), newNode(t, "n1")
	port := testport.Reserve(t, 4)
	startAt := func(n *node, standalone int) {
		n.start(t, "--bootstrap", "--standalone-port", strconv.Itoa(standalone))
	}
	startProxy := func(at int) *process {
		return launch(t, "proxy", "--listen", localAddr(at), "--nodes", localAddr(port)+","+localAddr(port+1), "--timeout", "1s")
	}
	startAt(original, port)
	original.awaitReply("OK", "SET", "who", "original")
	original.stop()
	testenv.Must(t, os.CopyFS(clone.dir, os.DirFS(original.dir)))
	startAt(clone, port+1)
	clone.awaitReply("original", "GET", "who")
	clone.stop()
	startAt(original, port)
	proxy := startProxy(port + 2)
	readsOriginal := func() bool { return do(localAddr(port+2), "GET", "who") == "original" }
	proxy.await("it serves", readsOriginal)
	startAt(clone, port+1)
	clone.awaitReply("OK", "SET", "who", "clone")

	both := original.resp + "," + clone.resp
	const twice = "two processes of node n1"
	runClusterFails(t, twice, "check", "--strict", "--addr", both)
	runClusterFails(t, twice, "acl", "setuser", "app", "--addr", both)
	_, warning, _ := run(t, "cluster", "status", "--addr", both)
	testenv.Contains(t, warning, twice)
	clone.expect("OK", "CONFIG", "SET", "replica-announce-port", original.resp[len(localHost)+1:])
	runClusterFails(t, twice, "check", "--strict", "--addr", clone.resp)

	startProxy(port + 3).awaitOutput("neither is served")
	proxy.awaitOutput("a node runs twice")
	original.stop()
	proxy.awaitOutput("only a copy of the node")
	if do(localAddr(port+2), "SET", "who", "lost") == "OK" {
		t.Error("the proxy has acknowledged a write while only the clone runs")
	}
	clone.expect("clone", "GET", "who")
	startAt(original, port)
	proxy.await("it serves again", readsOriginal)
}

func TestCloneFindsItsOriginalAtItsFormerAddress(t *testing.T) {
	t.Parallel()
	original, clone := newNode(t, "n1"), newNode(t, "n1")
	original.start(t, "--bootstrap")
	original.awaitReply("OK", "SET", "who", "original")
	original.stop()
	testenv.Must(t, os.CopyFS(clone.dir, os.DirFS(original.dir)))
	original.start(t, "--bootstrap")
	original.awaitReply("original", "GET", "who")
	clone.start(t, "--bootstrap")
	clone.awaitOutput("THIS NODE IS A CLONE")
	const blocked = "serves no data: this node is a clone"
	testenv.Contains(t, do(clone.resp, "SET", "who", "clone"), blocked)
	runClusterFails(t, blocked, "check", "--strict", "--addr", clone.resp)
	runClusterFails(t, clone.resp+" "+blocked, "check", "--strict", "--addr", original.resp+","+clone.resp)

	clone.stop()
	clone.start(t, "--join", clone.resp)
	clone.awaitReply("OK", "SET", "who", "clone")
	original.expect("original", "GET", "who")
}
