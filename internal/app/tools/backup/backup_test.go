package backup

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestInterruptLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	err := writeAtomically(t.Context(), filepath.Join(dir, "out"), func(ctx context.Context, _ *syncedWriter) error {
		if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		<-ctx.Done()
		return ctx.Err()
	})
	if left, _ := os.ReadDir(dir); err == nil || len(left) > 0 {
		t.Error(left, err)
	}
}

func TestPipeIsNotReplaced(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	if writeAtomically(t.Context(), pipe, func(context.Context, *syncedWriter) error { return nil }) == nil {
		t.Error("a file has replaced the pipe")
	}
}

func TestDivergedFollowerIsNotBackedUp(t *testing.T) {
	st, _ := json.Marshal(cluster.ClusterStatus{LeaderID: "n1", Members: []cluster.MemberStatus{
		{ID: "n1", State: "leader"},
		{ID: "n2", State: "follower", RespAddr: "good", Diverged: []string{"n3"}},
		{ID: "n3", State: "follower", RespAddr: "bad", Diverged: []string{"n1", "n2"}},
	}})
	a := &clusterclient.Admin{Addr: resptest.Fake(t, func([]string) string { return "+" + string(st) + "\r\n" })}
	if addr, err := bestFollower(t.Context(), a); addr != "good" {
		t.Error(addr, err)
	}
}

func TestFollowerIsAwaitedAfterElection(t *testing.T) {
	var asked atomic.Int32
	a := &clusterclient.Admin{Addr: resptest.Fake(t, func([]string) string {
		state := "follower"
		if asked.Add(1) == 1 {
			state = "candidate"
		}
		st, _ := json.Marshal(cluster.ClusterStatus{LeaderID: "n1", Members: []cluster.MemberStatus{
			{ID: "n1", State: "leader"},
			{ID: "n2", State: state, RespAddr: "good"},
			{ID: "n3", State: "follower", RespAddr: "loading", Loading: true},
		}})
		return "+" + string(st) + "\r\n"
	})}
	if addr, err := bestFollower(t.Context(), a); addr != "good" {
		t.Error(addr, err)
	}
}
