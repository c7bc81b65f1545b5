package fault

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestNetworkIsCut checks that a cut affects one direction of one link until it is healed. Datagrams on a link arrive
// in order, so a later one proves that an earlier one was dropped.
func TestNetworkIsCut(t *testing.T) {
	testenv.FullOnly(t, "TestShortRun")
	needsIsolation(t)
	t.Run("zones", func(t *testing.T) { testCuts(t, time.Millisecond) })
	t.Run("bridge", func(t *testing.T) {
		t.Cleanup(func() { check(t, tool("ip", "link", "delete", bridge)) })
		testCuts(t, 0)
	})
}

func testCuts(t *testing.T, zoneRoundTrip time.Duration) {
	c := newTestCluster(t)
	var err error
	if c.net, err = newNetwork(Options{Isolated: true, ZoneRoundTrip: zoneRoundTrip}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.net.close)
	place := func(id string, number int) *Node {
		t.Helper()
		n := &Node{ID: id, netns: id, c: c}
		if n.ip, n.RespAddr, n.RaftAddr, err = c.net.add(id, number); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { check(t, c.net.remove(id)) })
		return n
	}
	a, b := place("a", 1), place("b", 2)
	for _, n := range []*Node{a, b} {
		t.Setenv(probeEnv, "hear "+n.RespAddr)
		c.o.Binary = os.Args[0]
		check(t, n.Launch())
		t.Cleanup(n.Kill9)
		check(t, await(t.Context(), toolTimeout, "it listens", func() bool { return strings.Contains(output(t, n), "listening") }))
	}
	tell := func(from, to *Node, word string) {
		t.Helper()
		args := c.net.enter(from, []string{os.Args[0]})
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Env = append(os.Environ(), probeEnv+"=tell "+to.RespAddr+" "+word)
		check(t, cmd.Run())
	}
	heard := func(n *Node, word string) {
		t.Helper()
		check(t, await(t.Context(), toolTimeout, n.ID+" hears "+word, func() bool { return strings.Contains(output(t, n), word) }))
	}
	tell(a, b, "before")
	heard(b, "before")
	check(t, c.net.drop(a, b, cut))
	tell(a, b, "one-way")
	heard(b, "one-way")
	tell(b, a, "lost")
	tell(c.net.clients(), a, "client")
	heard(a, "client")
	check(t, c.net.drop(a, c.net.clients(), cut))
	tell(c.net.clients(), a, "request")
	client, err := net.ListenPacket("udp", host(hubHost)+":7000")
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	check(t, c.net.drop(c.net.clients(), a, cut))
	here := &Node{RespAddr: client.LocalAddr().String()}
	tell(a, here, "reply")
	check(t, c.net.heal([]*Node{a, b}))
	tell(c.net.clients(), a, "again")
	heard(a, "again")
	tell(a, here, "again")
	check(t, client.SetReadDeadline(time.Now().Add(toolTimeout)))
	buf := make([]byte, 100)
	if count, _, err := client.ReadFrom(buf); err != nil || string(buf[:count]) != "again" {
		t.Errorf("clients heard %q first, %v", buf[:count], err)
	}
	tell(b, a, "healed")
	heard(a, "healed")
	for _, word := range []string{"lost", "request"} {
		if strings.Contains(output(t, a), word) {
			t.Errorf("a heard %q although it was cut off", word)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}

func newTestVolume(t *testing.T, kind Disk) *Volume {
	t.Helper()
	v, err := newVolume(kind, filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { check(t, v.Close()) })
	return v
}

func TestPowerCutLosesWhatWasNotSynced(t *testing.T) {
	testenv.FullOnly(t, "TestShortRun")
	if err := byName("power-cut").Available(); err != nil {
		testenv.Skipf(t, "%v", err)
	}
	v := newTestVolume(t, XFS)
	write := func(name string, sync bool) {
		t.Helper()
		f, err := os.Create(filepath.Join(v.mount, name))
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteString("data")
		if err == nil && sync {
			err = f.Sync()
		}
		check(t, errors.Join(err, f.Close()))
	}
	read := func(name string) string {
		b, _ := os.ReadFile(filepath.Join(v.mount, name)) // a lost file has no content
		return string(b)
	}
	write("synced", true)
	write("not synced", false)
	check(t, v.cut())
	if err := os.WriteFile(filepath.Join(v.mount, "late"), nil, 0o600); err == nil {
		t.Error("it takes writes without power")
	}
	check(t, v.restore())
	if read("synced") != "data" || read("not synced") != "" {
		t.Errorf("synced: %q, not synced: %q", read("synced"), read("not synced"))
	}
}

func TestDiskIsFilled(t *testing.T) {
	testenv.FullOnly(t, "TestShortRun")
	needsIsolation(t)
	for name, kind := range map[string]Disk{"tmpfs": Tmpfs, "xfs": XFS} {
		t.Run(name, func(t *testing.T) {
			if missing("mkfs.xfs") != "" && kind == XFS {
				testenv.Skipf(t, "mkfs.xfs: %v", exec.ErrNotFound)
			}
			v := newTestVolume(t, kind)
			check(t, v.Fill())
			path := filepath.Join(v.mount, "f")
			if err := os.WriteFile(path, make([]byte, 64<<10), 0o600); !errors.Is(err, syscall.ENOSPC) {
				t.Errorf("a write to a full disk: %v", err)
			}
			check(t, v.Free())
			check(t, os.WriteFile(path, make([]byte, 64<<10), 0o600))
		})
	}
}

// TestPlainDirectoriesAreSpared checks that disk faults refuse to touch the host's file system.
func TestPlainDirectoriesAreSpared(t *testing.T) {
	v, err := newVolume(Plain, t.TempDir())
	if err != nil || v != nil {
		t.Fatal(v, err)
	}
	if v.Fill() == nil || v.cut() == nil {
		t.Error("no error")
	}
	check(t, errors.Join(v.Free(), v.Close()))
}
