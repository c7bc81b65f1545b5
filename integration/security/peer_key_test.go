package security

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/app/node/peerkey"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A key file that is gone stands for the directory of another user, which root could read all the same.
func TestPeerPortsCloseAmongNodesThatCannotReadEachOther(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, testcluster.Options{Unchecked: true})
	founder := c.Add()
	founder.Launch("--bootstrap")
	testcluster.Await(t, "it serves", func() bool { return say(founder.RespAddr, "SET a b") == "OK" })
	testenv.Must(t, os.Remove(filepath.Join(founder.Dir, peerkey.FileName)))
	member := c.Add()
	member.Launch("--join", founder.RespAddr)
	testcluster.Await(t, "both vote", func() bool { return strings.Contains(say(founder.RespAddr, "INFO raft"), "raft_voters:2") })

	mustSay(t, founder.RespAddr, "OK", "CONFIG SET requirepass first")
	for _, n := range c.Nodes {
		testcluster.Await(t, "the port is closed", func() bool { return strings.Contains(n.Log(), "admits only nodes that have its key") })
	}
	member.Term()
	member.Launch()
	testcluster.Await(t, "the two have a majority", func() bool {
		return say(founder.RespAddr, "AUTH first", "SET a c") == "OK" || say(member.RespAddr, "AUTH first", "SET a c") == "OK"
	})
}
