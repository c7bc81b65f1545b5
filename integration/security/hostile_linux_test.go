package security

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// limitFiles sets a process's soft limit on file descriptors and returns the previous one.
func limitFiles(t *testing.T, pid int, files uint64) (before uint64) {
	t.Helper()
	var limit syscall.Rlimit
	prlimit := func(set, get *syscall.Rlimit) {
		_, _, errno := syscall.RawSyscall6(syscall.SYS_PRLIMIT64, uintptr(pid), syscall.RLIMIT_NOFILE,
			uintptr(unsafe.Pointer(set)), uintptr(unsafe.Pointer(get)), 0, 0)
		if errno != 0 {
			t.Fatal(errno)
		}
	}
	prlimit(nil, &limit)
	before, limit.Cur = limit.Cur, files // raising the hard limit again would need privileges
	prlimit(&limit, nil)
	return before
}

// TestNoDescriptorsLeft checks that a server that runs out of file descriptors does not spin, keeps serving connected
// clients, and accepts new ones once others have disconnected.
func TestNoDescriptorsLeft(t *testing.T) {
	pace.MeasuresTime(t)
	const spare, clients = 10, 40
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Leader()
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Pid()))
	testenv.Must(t, err)
	before := limitFiles(t, n.Pid(), uint64(len(open)+spare))
	measureAttack(t, c, cpuMax, func() {
		var conns []net.Conn
		for range clients {
			conns = append(conns, talk.DialRaw(t, n)) // they wait in the accept queue
		}
		c.Await("the server has noticed", func() bool { return strings.Contains(n.Log(), "too many open files") })
		for _, conn := range conns {
			_ = conn.Close()
		}
	})
	c.Await("a new client is served", func() bool {
		v, err := n.Try("PING")
		return err == nil && v.Str == "PONG"
	})
	limitFiles(t, n.Pid(), before)
}

// TestClientsLeaveDescriptors checks that clients cannot use up the file descriptors that the log and snapshots need.
func TestClientsLeaveDescriptors(t *testing.T) {
	t.Parallel()
	const limit, more = 600, 200
	c := testcluster.New(t, testcluster.Options{})
	n := c.Add()
	n.Wrapper = []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, limit)}
	n.Launch("--bootstrap")
	admin := c.Leader().Dial()
	for range limit + more {
		talk.DialRaw(t, n)
	}
	for _, args := range [][]string{{"SET", "k", "v"}, {"SAVE"}, {"SET", "k", "w"}} {
		if v, err := admin.Do(args...); err != nil || v.Str != "OK" {
			t.Fatalf("%q: %+v, %v", args, v, err)
		}
	}
	if v, err := admin.Do("CONFIG", "GET", "maxclients"); err != nil || v.Elems[1].Str != "216" {
		t.Errorf("maxclients: %+v, %v", v, err)
	}
}
