package clusteradmin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// indexingCluster is two healthy nodes that n1 leads, and their operator, who restarts a node when roll asks for it.
type indexingCluster struct {
	addr string

	mu        sync.Mutex
	indexing  map[string]int // how many more statuses show a node building its indexes
	electing  int            // how many more statuses show that n2 has not heard from n1
	restarted []string
	tooEarly  []string // what roll has printed while a node was building
}

// indexingStatuses is how long a node builds its indexes.
const indexingStatuses = 3

func (c *indexingCluster) status([]string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	st := cluster.ClusterStatus{LeaderID: "n1"}
	for _, id := range []string{"n1", "n2"} {
		m := cluster.MemberStatus{ID: id, RespAddr: c.addr, State: "follower", Voter: true, UptimeSeconds: 3600}
		if id == st.LeaderID {
			m.State = "leader"
		} else if c.electing > 0 {
			m.State = "candidate"
			c.electing--
		}
		if slices.Contains(c.restarted, id) {
			m.UptimeSeconds = 0
		}
		m.Indexing = c.indexing[id] > 0
		c.indexing[id]--
		st.Members = append(st.Members, m)
	}
	text, _ := json.Marshal(st) // It has no field that could fail.
	w := wire.NewWriter()
	w.Bulk(text)
	return string(w.Bytes())
}

// Write reads a line of roll's output.
func (c *indexingCluster) Write(line []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.indexing["n1"] > 0 || c.indexing["n2"] > 0 {
		c.tooEarly = append(c.tooEarly, string(line))
	}
	if words := strings.Fields(string(line)); words[0] == "restart" {
		c.restarted = append(c.restarted, words[1])
		c.indexing[words[1]] = indexingStatuses
	}
	return len(line), nil
}

// roll rolls a cluster whose leader builds its indexes for the given number of statuses.
func (c *indexingCluster) roll(t *testing.T, statuses int, patience time.Duration) error {
	c.mu.Lock()
	c.addr, c.indexing = resptest.Fake(t, c.status), map[string]int{"n1": statuses}
	c.mu.Unlock()
	r := Restart{UI: terminal.Discard(), Patience: patience, AllowPause: true}
	r.UI.Out = c
	return r.Run(context.Background(), &clusterclient.Admin{Addr: c.addr})
}

// No node is restarted, and none counts as back, while any builds its indexes.
func TestRollWaitsForIndexes(t *testing.T) {
	t.Parallel()
	var c indexingCluster
	testenv.Must(t, c.roll(t, indexingStatuses, time.Minute))
	if !slices.Equal(c.restarted, []string{"n2", "n1"}) || len(c.tooEarly) > 0 {
		t.Errorf("restarted %v; too early: %q", c.restarted, c.tooEarly)
	}
}

func TestRollOutlastsAnElection(t *testing.T) {
	t.Parallel()
	c := indexingCluster{electing: 2}
	testenv.Must(t, c.roll(t, 0, time.Minute))
}

func TestRollRefusesALastingCandidate(t *testing.T) {
	t.Parallel()
	c := indexingCluster{electing: 1 << 30}
	testenv.Contains(t, fmt.Sprint(c.roll(t, 0, time.Minute)), "nothing was restarted: n2 is not healthy (candidate)")
}

func TestRollNamesTheNodeWithoutIndexes(t *testing.T) {
	t.Parallel()
	var c indexingCluster
	err := c.roll(t, 1<<30, 2*time.Second)
	if err == nil || len(c.restarted) > 0 {
		t.Fatalf("restarted %v: %v", c.restarted, err)
	}
	testenv.Contains(t, err.Error(), "n1 is still building its search indexes")
}
