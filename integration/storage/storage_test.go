package storage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestStorageRefusals starts nodes with unusable directories or ports. Each must print a one-line reason and exit with
// status 1, without changing anything.
func TestStorageRefusals(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, testcluster.Options{Unchecked: true})
	owner := c.Add()
	owner.Launch("--bootstrap")
	c.AwaitVoters(1)
	owner.Do("SET", "k", "v")

	refused := func(what string, n *testcluster.Node, want ...string) {
		t.Helper()
		out := testnode.MustNotStart(t, n)
		if strings.Count(out, "\n") != 1 || !strings.HasPrefix(out, "redoubt: ") {
			t.Errorf("%s: not one line that begins with the program's name:\n%s", what, out)
		}
		testenv.Contains(t, out, want...)
	}

	second := c.Add()
	second.ID, second.Dir = owner.ID, owner.Dir
	c.Await("the owner has nothing more to say", func() bool { return strings.Contains(owner.Log(), "the leader has changed") })
	refused("a directory in use", second, "in use by another process", owner.Dir)
	second.ID = "n2"

	foreign := c.Add()
	testenv.Must(t, os.MkdirAll(foreign.Dir, 0o700))
	testenv.Must(t, os.WriteFile(filepath.Join(foreign.Dir, "letters.txt"), []byte("dear"), 0o600))
	refused("somebody else's directory", foreign, "letters.txt", "empty directory")
	if entries, err := os.ReadDir(foreign.Dir); err != nil || len(entries) != 1 {
		t.Errorf("somebody else's directory has %v now, %v", entries, err)
	}

	if exit := owner.Term(); exit.Code != 0 {
		t.Errorf("exit status %d", exit.Code)
	}
	renamed := c.Add()
	renamed.Dir = owner.Dir
	refused("another node's directory", renamed, `"n1"`, `"`+renamed.ID+`"`)

	port := c.Add()
	owner.Restart()
	port.RespAddr = owner.RespAddr
	refused("a RESP port that is taken", port, owner.RespAddr, "address already in use")
	port.RespAddr, port.RaftAddr = testcluster.FreeAddr(t), owner.RaftAddr
	refused("a peer port that is taken", port, "peer port", owner.RaftAddr, "address already in use")
	owner.Term()

	log := testnode.NewestSegment(t, owner)
	testenv.FlipBit(t, log, "SET")
	refused("a log with a flipped bit", owner, filepath.Dir(log), "damaged")
}

// logStores returns the log stores to test. The short run has boltdb in TestSnapshotReachesFollower.
func logStores() []string { return testenv.Size([]string{"wal"}, []string{"wal", "boltdb"}) }

// TestFsyncFails makes an fsync of the leader's log fail. The node must not retry, but exit with a message that names
// the file. The others must continue, and the node must recover when it is restarted.
func TestFsyncFails(t *testing.T) {
	t.Parallel()
	for _, store := range logStores() {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			c := testcluster.Start(t, testcluster.Options{Nodes: 3, Flags: []string{"--log-store", store}})
			load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4})
			load.AwaitAcks(pace.Scaled(100))
			failing := c.Leader()
			file := filepath.Join(failing.Dir, "log", "log.db")
			if store == "wal" {
				file = testnode.NewestSegment(t, failing)
			}
			moment := time.Now()
			failSyncs(t, failing.Pid(), file)
			if exit := failing.Wait(); exit.Code != 1 {
				t.Errorf("exit status %d", exit.Code)
			}
			lines := strings.Split(strings.TrimSpace(failing.Log()), "\n")
			testenv.Contains(t, lines[len(lines)-1], "redoubt: ", "storage has failed", file, "input/output error")
			t.Logf("writes elsewhere %s after strace attached", load.AwaitAckAfter(moment, failing.RespAddr))
			load.AwaitAcks(pace.Scaled(50))
			failing.Restart()
			record := load.Stop()
			t.Logf("%s; caught up after %s", record, awaitReads(c, failing))
			record.VerifyAt(c, failing)
			record.Verify(c)
		})
	}
}

// awaitReads waits until a restarted node has caught up and serves reads. It returns the time that catching up took.
func awaitReads(c *testcluster.Cluster, n *testcluster.Node) time.Duration {
	took := n.AwaitCaughtUp()
	c.Await(n.ID+" answers reads", func() bool { return n.Info("persistence", "loading") == "0" })
	return took
}

// TestFailedVote checks that a node that cannot persist its term or vote prints a clear error and exits with status 1.
// The Raft library by itself would panic.
func TestFailedVote(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	voter := c.Followers()[0]
	from := len(voter.Log())
	failSyncs(t, voter.Pid(), filepath.Join(voter.Dir, "stable.db"))
	c.Leader().Kill9() // the voter campaigns or is asked for its vote: either way it has a new term to write
	exit := voter.Wait()
	output := voter.Log()[from:]
	if exit.Code != 1 {
		t.Errorf("exit status %d", exit.Code)
	}
	lines := strings.Split(strings.TrimSpace(output), "\n")
	last := lines[len(lines)-1]
	if !strings.HasPrefix(last, "redoubt: ") || !strings.Contains(last, "stable write") || !strings.Contains(last, "input/output error") {
		t.Errorf("its last line is %q", last)
	}
	if strings.Contains(output, "panic:") || strings.Contains(output, "goroutine ") {
		t.Errorf("it panicked:\n%s", output)
	}
	c.LaunchAll()
	c.AwaitVoters(3)
}

// TestFailedSyncDuringAnEntry fails the record that a long entry causes (docs/adr/0043). That ends the goroutine that
// holds the state machine's lock, and the node must exit all the same.
func TestFailedSyncDuringAnEntry(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Leader()
	failSyncs(t, n.Pid(), filepath.Join(n.Dir, "stable.db"))
	done := make(chan struct{})
	defer func() { <-done }()
	go func() {
		defer close(done)
		for err := error(nil); err == nil; {
			_, err = n.Try("GET", "k")
		}
	}()
	_, _ = n.Try("EVAL", "redis.call('set', 'k', 1) while true do end", "0")
	if exit := n.Wait(); exit.Code != 1 {
		t.Errorf("exit status %d", exit.Code)
	}
	testenv.Contains(t, n.Log(), "stable write")
}

// failSyncs attaches strace to a process, so that every further sync of the given file fails.
func failSyncs(t *testing.T, pid int, path string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		testenv.Skipf(t, "strace, which makes syncs fail, is for Linux")
	}
	dir := t.TempDir()
	strace := testcluster.Execute(t, "strace", filepath.Join(dir, "log"), operator.LookPath(t, "strace"),
		"-f", "-qq", "-p", strconv.Itoa(pid), "-P", path, "-o", filepath.Join(dir, "trace"),
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:error=EIO")
	// Under load a failed sync may end both processes before strace has attached to all threads.
	testcluster.Await(t, "strace attaches", func() bool { return !strace.Running() || traced(pid, strace.Pid()) })
	if !strace.Running() && strings.Contains(strace.Log(), "attach") {
		testenv.Skipf(t, "this machine does not let processes be traced: %s", strace.Log())
	}
}

// traced reports whether all remaining threads of a process are traced by the given process.
func traced(pid, tracer int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is well formed
	return !slices.ContainsFunc(threads, func(path string) bool {
		status, err := os.ReadFile(path) // fails if the thread has exited
		return err == nil && !bytes.Contains(status, fmt.Appendf(nil, "TracerPid:\t%d\n", tracer))
	})
}
