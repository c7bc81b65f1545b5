package main

import (
	"bytes"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const staleWarning = "warning: the file may lack acknowledged writes after"

// TestCopiesOfLeaderlessNode copies a leader whose only follower has just frozen, so that it still claims to lead at
// first.
func TestCopiesOfLeaderlessNode(t *testing.T) {
	t.Parallel()
	leader, follower, dir := newNode(t, "n1"), newNode(t, "n2"), t.TempDir()
	flags := []string{"--raft-profile", "wan", "--stabilization-ms", "50", "--read-consistency", "stale"}
	leader.start(t, append(flags, "--bootstrap")...)
	leader.awaitReply("OK", "SET", "k", "precious")
	follower.start(t, append(flags, "--join", leader.resp)...)
	follower.awaitCluster("both vote", hasVoters(2))
	follower.awaitReply("precious", "GET", "k")
	for _, command := range []string{"backup", "export"} {
		for _, n := range []*node{leader, follower} {
			out, errs, code := run(t, command, "--require-leader", "--addr", n.resp, "-o", filepath.Join(dir, command+".good"))
			if code != 0 || errs != "" {
				t.Fatalf("%s of %s: exit status %d\n%s%s", command, n.id, code, out, errs)
			}
		}
	}

	freeze(t, follower)
	defer follower.signal(syscall.SIGKILL)
	frozenAt := time.Now()
	var all sync.WaitGroup
	for _, command := range []string{"backup", "export"} {
		all.Go(func() {
			t.Run(command+" warns", func(t *testing.T) {
				file := filepath.Join(dir, command)
				if out, errs, code := run(t, command, "--lose-recent-writes", "--addr", leader.resp, "-o", file); code != 0 || !strings.Contains(errs, staleWarning) {
					t.Fatalf("exit status %d\n%s%s", code, out, errs)
				}
				testenv.Contains(t, testenv.ReadText(t, file), "precious")
			})
		})
		all.Go(func() {
			t.Run(command+" keeps the last file", func(t *testing.T) {
				file := filepath.Join(dir, command+".good")
				good := testenv.ReadFile(t, file)
				runFails(t, []string{command, "--addr", leader.resp, "-o", file}, "no leader has confirmed")
				if !bytes.Equal(good, testenv.ReadFile(t, file)) {
					t.Error("the file was replaced")
				}
			})
		})
		all.Go(func() {
			t.Run(command+" prints nothing", func(t *testing.T) {
				if out, errs, code := run(t, command, "--addr", leader.resp, "-o", "-"); code != 1 || out != "" {
					t.Errorf("exit status %d after %d bytes\n%s", code, len(out), errs)
				}
			})
		})
	}
	all.Wait()

	file := filepath.Join(dir, "backup")
	meta, err := backup.ReadMeta(bytes.NewReader(testenv.ReadFile(t, file)))
	if err != nil || meta.TimeMilli == 0 || meta.TimeMilli > frozenAt.UnixMilli() || meta.Keys != 1 {
		t.Errorf("the last entry was before %d: %+v, %v", frozenAt.UnixMilli(), meta, err)
	}
	out, errs, _ := run(t, "backup", "verify", file)
	testenv.Contains(t, out+errs, "whole", "NOT CONFIRMED", staleWarning)
	target := newNode(t, "n1").start(t, "--bootstrap")
	for _, stale := range []string{file, filepath.Join(dir, "export")} {
		expectDiff(t, stale+" "+stale+".good", 0, "NOT CONFIRMED")
		expectDiff(t, stale+" "+stale+".good --require-leader", 2, "no leader had confirmed")
		expectDiff(t, stale+".good "+stale+".good --require-leader", 0)
		_, errs, _ = run(t, "usage", stale)
		testenv.Contains(t, errs, "NOT CONFIRMED")
		runFails(t, []string{"usage", stale, "--require-leader"}, "no leader had confirmed")
		_, errs, _ = run(t, "import", stale, "--addr", target.resp)
		testenv.Contains(t, errs, staleWarning)
		target.expect("precious", "GETDEL", "k")
	}
	_, errs, _ = run(t, "restore", file, "--yes", "--patience", "1m", "--addr", target.resp)
	testenv.Contains(t, errs, staleWarning)
	target.expect("precious", "GET", "k")
}

func hasVoters(n int) func(*cluster.ClusterStatus) bool {
	return func(st *cluster.ClusterStatus) bool { return voters(st) == n }
}

// freeze returns once the process has stopped, which is some time after the signal was sent.
func freeze(t *testing.T, n *node) {
	testenv.Must(t, n.cmd.Process.Signal(syscall.SIGSTOP))
	_, err := syscall.Wait4(n.cmd.Process.Pid, new(syscall.WaitStatus), syscall.WUNTRACED, nil)
	testenv.Must(t, err)
}
