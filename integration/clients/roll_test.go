package clients

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// TestRoll restarts all nodes with redoubt cluster roll. No write of a default go-redis Sentinel client may fail.
func TestRoll(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3})
	sentinels := c.Addrs()
	load := pace.StartLoad(c, testcluster.LoadOptions{Writers: 4, Pause: time.Millisecond, Dial: func(string) (testcluster.Client, error) {
		return &goRedis{redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels, Protocol: 2}), true}, nil
	}})
	load.AwaitAcks(pace.Scaled(300))

	// This test acts as the service manager. The restart command signals it by creating a file.
	asked, ended, start := t.TempDir(), make(chan string, 1), time.Now()
	lead := c.Leader().ID
	go func() {
		out, errs, code := operator.Cluster(t, c.Nodes[0], "roll", "--restart-command", "touch "+asked+"/{id}")
		if code != 0 {
			out += errs
		}
		ended <- out
	}()
	var order []string
	for range c.Nodes {
		var id string
		c.Await("a node is to be restarted", func() bool {
			names, err := filepath.Glob(filepath.Join(asked, "*"))
			if err != nil || len(names) == 0 {
				return false
			}
			id = filepath.Base(names[0])
			return os.Remove(names[0]) == nil
		})
		order = append(order, id)
		from := time.Now()
		if exit := c.ByID(id).Term(); exit.Code != 0 {
			t.Errorf("%s ends with status %d", id, exit.Code)
		}
		c.ByID(id).Launch()
		load.AwaitAcks(pace.Scaled(100))
		t.Logf("%s: longest pause in writes %s", id, load.LongestPause(from, time.Now()))
	}
	out := <-ended
	t.Logf("%s\nlongest pause in writes over all %s", out, load.LongestPause(start, time.Now()))
	if !strings.Contains(out, "all nodes were restarted: "+strings.Join(order, " ")) || order[2] != lead {
		t.Errorf("%s led, order %q", lead, order)
	}
	record := load.Stop()
	t.Log(record)
	if record.Refused+record.Unknown+record.Closed > 0 {
		t.Errorf("writes failed: %s", record)
	}
	record.Verify(c)
	if st := testnode.MustStatus(t, c.Leader()); len(st.Members) != 3 {
		t.Errorf("%+v", st)
	}
	for _, m := range testnode.MustStatus(t, c.Leader()).Members {
		if m.Drained {
			t.Errorf("%s is left drained", m.ID)
		}
	}
}
