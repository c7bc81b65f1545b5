package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
)

// startSentinel starts a real Redis Sentinel that monitors master, and returns its address.
func startSentinel(t *testing.T, master string) string {
	t.Helper()
	masterHost, masterPort := splitAddr(t, master)
	return runRedis(t, func(host, port, dir string) []string {
		file := filepath.Join(dir, "sentinel.conf")
		text := fmt.Sprintf("port %s\nbind %s\ndir %s\nsentinel monitor mymaster %s %s 1\n", port, host, dir, masterHost, masterPort)
		testenv.Must(t, os.WriteFile(file, []byte(text), 0o600))
		return []string{file, "--sentinel"}
	})
}

// instances runs a SENTINEL subcommand and formats each instance in the reply. It keeps all field names in order, but
// only the values that are the same in every deployment.
func instances(t *testing.T, addr string, args ...string) (all []string) {
	t.Helper()
	conn := dial(t, addr)
	defer conn.Close()
	v, err := conn.Do(append([]string{"SENTINEL"}, args...)...)
	if err != nil || v.IsError() {
		t.Fatal(v.Str, err)
	}
	for _, e := range v.Elems {
		var b strings.Builder
		for words := e.Strings(); len(words) > 1; words = words[2:] {
			b.WriteString(words[0])
			switch words[0] {
			case "flags", "role-reported", "num-slaves", "num-other-sentinels", "master-link-status", "slave-priority", "replica-announced":
				b.WriteString("=" + words[1])
			}
			b.WriteByte(' ')
		}
		all = append(all, b.String())
	}
	return all
}

// TestSentinelFields compares the SENTINEL replies with those of real Sentinels in a deployment of the same size.
func TestSentinelFields(t *testing.T) {
	t.Parallel()
	master := startRedis(t)
	host, port := splitAddr(t, master)
	for range 2 {
		startRedis(t, "--replicaof", host, port)
	}
	sentinels := []string{startSentinel(t, master), startSentinel(t, master), startSentinel(t, master)}
	for _, addr := range sentinels {
		sendAll(t, dial(t, addr), []string{"SENTINEL", "DEBUG", "INFO-PERIOD", "200", "PUBLISH-PERIOD", "200"})
	}
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	of := func(addr string) (all []string) {
		return slices.Concat(instances(t, addr, "MASTERS"), instances(t, addr, "REPLICAS", "mymaster"), instances(t, addr, "SENTINELS", "mymaster"))
	}
	var want []string
	c.Await("Redis's Sentinels know of all", func() bool {
		want = of(sentinels[0])
		return len(want) == 5 && !strings.Contains(strings.Join(want, " "), "status=err") && !strings.Contains(strings.Join(want, " "), "disconnected")
	})
	for _, n := range c.Nodes {
		var got []string
		c.Await(n.ID+" knows of all", func() bool {
			got = of(n.RespAddr)
			return len(got) == 5 && !strings.Contains(strings.Join(got, " "), "s_down")
		})
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("%s:\n%s\nRedis's Sentinel:\n%s", n.ID, got[i], want[i])
			}
		}
	}
}

// TestSentinelClient checks that the Sentinel client of go-redis follows the leader, through the data port and the
// Sentinel port.
func TestSentinelClient(t *testing.T) {
	t.Parallel()
	for _, own := range testenv.Size([]bool{true}, []bool{false, true}) { // TestRoll uses the data port
		t.Run("own port "+strconv.FormatBool(own), func(t *testing.T) {
			c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true, SentinelPorts: own})
			sentinels := c.Addrs()
			if own {
				sentinels = c.SentinelAddrs()
			}
			checkFollowsLeader(t, c, redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels}))
		})
	}
}

// TestDiscoveryTable compares the metadata of the cluster and Sentinel commands with Redis.
func TestDiscoveryTable(t *testing.T) {
	t.Parallel()
	server := startRedis(t)
	for addr, names := range map[string][]string{
		server: {"asking", "cluster", "readonly", "readwrite"}, startSentinel(t, server): {"sentinel"},
	} {
		c := dial(t, addr)
		defer c.Close()
		for _, name := range names {
			s := allCommands().Get(name)
			for _, spec := range append([]*command.Spec{s}, s.Subcommands...) {
				if !replytest.Newer(spec.Since, "7.0.0") {
					t.Run(spec.Name, func(t *testing.T) { compareSpec(t, c, spec) })
				}
			}
		}
	}
}

var allCommands = sync.OnceValue(func() *command.Table { return resp.BuildTable(fsm.Commands) })
