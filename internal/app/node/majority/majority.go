// Package majority finds out whether a node lacks a leader because too few voters answer. Refusals can then say so
// without asking the other nodes themselves. It counts by the cluster's status, so the two never contradict each other.
package majority

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Node is the part of cluster.Node that a Watcher uses.
type Node interface {
	Leadership() (self, leader string, term uint64)
	LinkUp() (up bool, ago time.Duration)
	Removed() bool
	ClusterStatus(ctx context.Context) cluster.ClusterStatus
}

const (
	// period is the pause between two looks at the leader. Only a node that has none asks the other members.
	period = 500 * time.Millisecond
	// silenceMax is how long a leader may be silent before it counts as missing, although Raft still follows it.
	silenceMax = 2 * time.Second
	// roundsMin is how many rounds in a row must lack a majority. A busy voter may miss one or two.
	roundsMin = 4
)

// Watcher watches one node. Its zero value claims nothing. Any goroutine may call Missing.
type Watcher struct {
	verdict atomic.Pointer[verdict] // nil unless the majority is missing
}

type verdict struct {
	node Node
	text string
}

// Missing is resp.Backend.MissingMajority.
func (w *Watcher) Missing() string {
	v := w.verdict.Load()
	if v == nil || !lacksLeader(v.node) { // A leader may have come since the last round.
		return ""
	}
	return v.text
}

// Run watches n until ctx ends.
func (w *Watcher) Run(ctx context.Context, n Node) {
	for rounds := 0; tick.Wait(ctx, period); {
		text := ""
		if lacksLeader(n) {
			st := n.ClusterStatus(ctx)
			text = clusterclient.MissingMajority(&st)
		}
		if text == "" {
			rounds = 0
			w.verdict.Store(nil)
			continue
		}
		rounds++
		if rounds >= roundsMin {
			w.verdict.Store(&verdict{n, text})
		}
	}
}

// lacksLeader is false for a removed node, which no majority would help.
func lacksLeader(n Node) bool {
	self, leader, _ := n.Leadership()
	if leader == self || n.Removed() {
		return false
	}
	_, silence := n.LinkUp()
	return leader == "" || silence > silenceMax
}
