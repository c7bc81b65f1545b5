package members

import (
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The last release runs on a directory in memory, and cannot tell that this one would not start there.
func TestRollForeseesThatADirectoryInMemoryIsRefused(t *testing.T) {
	t.Parallel()
	disk := testenv.SmallDisk(t, 256<<20)
	conf := testenv.WriteFile(t, filepath.Join(t.TempDir(), "conf"), "")
	c := testcluster.New(t, testcluster.Options{})
	n := c.Add()
	testcluster.Execute(t, "the last release", conf+".log", testenv.LastRelease(t), "server", "--config", conf,
		"--dir", disk+"/data", "--resp-addr", n.RespAddr, "--raft-addr", n.RaftAddr)
	testcluster.Await(t, "it takes a write", func() bool {
		v, err := testcluster.Ask(n.RespAddr, "SET", "k", "v")
		return err == nil && v.Str == "OK"
	})
	roll := []string{"cluster", "roll", "--allow-pause", "--restart-command", "exit 7", "--addr", n.RespAddr}
	operator.MustFail(t, "from 1.3.0 on refuse", roll...)
	testenv.WriteFile(t, conf, "lose-acknowledged-writes yes\n")
	operator.MustFail(t, "exit status 7", roll...)
}
