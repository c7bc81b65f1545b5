//go:build linux

package storage

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestChurnStaysWithinMemoryLimit fills a node to its budget with the items whose dead space counts most, and replaces
// them in the worst ways while readers that never finish hold copies. A container of that size would not be killed.
func TestChurnStaysWithinMemoryLimit(t *testing.T) {
	testenv.FullOnly(t, "the tests of fsm/internal/memory/heaptest")
	const limitMiB = 800
	t.Setenv("GOMEMLIMIT", fmt.Sprint(limitMiB*9/10, "MiB"))
	node := testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0]
	c, value := node.Dial(), strings.Repeat("v", 990)
	keys := 0
	for countRefused(t, c, 1000, func(i int) []string { return []string{"SET", strconv.Itoa(keys + i), value} }) == 0 {
		if keys += 1000; keys*len(value) > limitMiB<<20 {
			t.Fatal("the budget refuses nothing")
		}
	}
	keys -= 10_000
	countRefused(t, c, 11_000, func(i int) []string { return []string{"DEL", strconv.Itoa(keys + i)} })

	for _, churn := range []struct {
		name string
		key  func(i int) int
	}{
		{"random keys", func(int) int { return rand.IntN(keys) }},
		{"every other key", func(i int) int { return 2 * i % keys }},
		{"one survivor in each segment", func(i int) int {
			if i%60 == 0 {
				return rand.IntN(keys)
			}
			return 0
		}},
	} {
		for _, request := range []string{"SYNC", "KEYS *", `EVAL_RO "for i = 1, 1e12 do redis.call('DBSIZE') end" 0`} {
			stalled, err := net.Dial("tcp", node.RespAddr)
			testenv.Must(t, err)
			t.Cleanup(func() { stalled.Close() })
			_, err = stalled.Write([]byte(request + "\r\n"))
			testenv.Must(t, err)
		}
		refused := countRefused(t, c, keys, func(i int) []string { return []string{"SET", strconv.Itoa(churn.key(i)), value} })
		peak := peakResidentMiB(t, node)
		t.Logf("%s of %d: a peak of %d MiB", churn.name, keys, peak)
		if refused > 0 || peak > limitMiB {
			t.Fatalf("%s: %d writes were refused, and the node has taken %d MiB", churn.name, refused, peak)
		}
	}
}

// countRefused pipelines n commands, and counts those that get an OOM error.
func countRefused(t *testing.T, c *respclient.Conn, n int, command func(i int) []string) (refused int) {
	t.Helper()
	const depth = 500
	for first := 0; first < n; first += depth {
		end := min(first+depth, n)
		for i := first; i < end; i++ {
			testenv.Must(t, c.Send(command(i)...))
		}
		for range end - first {
			v, err := c.Receive()
			testenv.Must(t, err)
			if strings.HasPrefix(v.Str, "OOM") {
				refused++
			}
		}
	}
	return refused
}

// peakResidentMiB includes the program's own file, which a container could drop.
func peakResidentMiB(t *testing.T, node *testcluster.Node) (mib int) {
	t.Helper()
	status, err := os.ReadFile("/proc/" + node.Info("server", "process_id") + "/status")
	testenv.Must(t, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(rest, &mib)
	testenv.Must(t, err)
	return mib >> 10
}
