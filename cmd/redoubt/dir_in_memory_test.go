package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// folderInMemory returns a temporary directory whose files a reboot would lose.
func folderInMemory(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "redoubt-test-")
	if err != nil {
		testenv.Skipf(t, "it needs a file system in memory: %v", err)
	}
	t.Cleanup(func() { testenv.Must(t, os.RemoveAll(dir)) })
	return dir
}

func TestDirectoryInMemoryNeedsConsent(t *testing.T) {
	t.Parallel()
	const consent = "lose-acknowledged-writes"
	n, folder := newNode(t, "n1"), folderInMemory(t)
	link := filepath.Join(n.dir, "link")
	testenv.Must(t, os.Symlink(folder, link))
	conf := testenv.WriteFile(t, filepath.Join(n.dir, "conf"), "")
	args := []string{"server", "--config", conf, "--dir", link + "/not/yet", "--resp-addr", n.resp, "--raft-addr", n.raft}
	runFails(t, args, "is in memory", consent)
	runFails(t, append(args, "--check-config"), "is in memory", consent)
	if made, _ := os.ReadDir(folder); len(made) > 0 {
		t.Errorf("a refused start has left %v", made)
	}

	testenv.WriteFile(t, conf, consent+" yes\n")
	n.process = launch(t, args...)
	n.await("it takes a write", func() bool { return n.ask("SET", "k", "v") == "OK" })
	testenv.Contains(t, n.ask("INFO", "persistence"), "raft_log_sync:"+storage.LogSyncMemory)
	testenv.Contains(t, n.ask("CONFIG", "SET", consent, "no"), "is in memory")
	if review := n.ask("CONFIG", "GET", config.ReviewName); strings.Contains(review, "errors") {
		t.Errorf("with the consent: %s", review)
	}
	testenv.WriteFile(t, conf, "")
	runFails(t, []string{"cluster", "roll", "--allow-pause", "--restart-command", "false", "--addr", n.resp},
		"would not start", "is in memory")
}

func TestDevTakesADirectoryInMemory(t *testing.T) {
	t.Parallel()
	port := testport.Reserve(t, 10)
	n := &node{resp: localAddr(port), process: launch(t, "dev", "--nodes", "1", "--http-port", "0",
		"--dir", folderInMemory(t), "--port", strconv.Itoa(port), "--raft-port", strconv.Itoa(port+1))}
	n.await("it takes a write", func() bool { return n.ask("SET", "k", "v") == "OK" })
}
