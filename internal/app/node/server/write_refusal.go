package server

import (
	"cmp"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// This file explains to an operator why a leader refuses ordinary writes. It covers the causes that last until
// somebody acts, and decides nothing.

// explainWriteRefusal returns the error that writes get, its cause and the way out. It returns "" if the node accepts
// writes, and if it does not lead.
func explainWriteRefusal(n *cluster.Node, cfg *config.Config) string {
	m := n.Machine()
	switch diskErr := n.WriteError(); {
	case !n.Leading(), m.Loading():
		return ""
	case n.ImportLoss() != "":
		return finding.Refusal("READONLY", "an import is running, and is incomplete: "+n.ImportLoss())
	case m.Import() != nil:
		return finding.Refusal("READONLY", "an import is running; end it with redoubt import --cut-over")
	case cfg.Bool("await-restore") && m.Unused():
		return finding.Refusal("LOADING", "the cluster waits for its first restore (await-restore)")
	case diskErr != nil:
		return finding.Refusal("MISCONF", "disks are nearly full; free some space or enlarge the volumes")
	}
	return cmp.Or(lacksMemory(m, n.MaxMemory()), lacksReplicas(n, cfg), fullFeed(m.FeedStatus(0)))
}

// ordinaryWriteBytes is the least room with which the budget counts as open. Unlike maxmemory it refuses the write that
// would exceed it, so the data come to rest just below it.
const ordinaryWriteBytes = 16 << 10

func lacksMemory(m *fsm.Machine, maxmemory int64) string {
	over, evictable := m.OverMaxmemory()
	used, budget, stats := m.Memory(), m.Budget(), m.ScriptStats()
	code := min(int64(stats.ScriptBytes+stats.FunctionBytes), budget.Peak/2)
	atPeak := budget.Peak > 0 && used+code+ordinaryWriteBytes > budget.Peak
	describe := func(format string, bytes int64) string {
		cause := "the data take " + terminal.FormatBytes(used) + fmt.Sprintf(format, terminal.FormatBytes(bytes))
		return finding.Refusal("OOM", cause+"; redoubt usage and the console show what fills the memory")
	}
	switch most := budget.DataMax(maxmemory); {
	case evictable, !over && !atPeak:
		return ""
	case atPeak && budget.Peak < budget.Data:
		return describe(", and a member's fragmented memory has room for %s; delete keys, or see MEMORY DOCTOR on each node", budget.Peak)
	case !over:
		return describe(", and %s of scripts and functions fill the rest of the memory budget; delete some of either", code)
	case most > 0 && (maxmemory == 0 || most < maxmemory):
		return describe(", and the memory budget is %s; delete keys, or give every node more memory", most)
	}
	return describe(", maxmemory is %s, and no key can be evicted; delete keys, or raise maxmemory with redoubt cluster config set", maxmemory)
}

func lacksReplicas(n *cluster.Node, cfg *config.Config) string {
	want, good := cfg.Int("min-replicas-to-write"), int64(0)
	if want == 0 {
		return ""
	}
	for _, r := range n.Replicas() {
		if r.Online && !r.Witness && int64(r.Lag/time.Second) <= cfg.Int("min-replicas-max-lag") {
			good++
		}
	}
	if good >= want {
		return ""
	}
	return finding.Refusal("NOREPLICAS", fmt.Sprintf("min-replicas-to-write is %d, but the leader hears from %s; "+
		"start the others, or lower that setting", want, terminal.Count(int(good), "follower")))
}

func fullFeed(feeds []changefeed.Status) string {
	for _, f := range feeds {
		if f.Refusing {
			return finding.Refusal(changefeed.CodeFull, "feed "+f.Name+" takes no more changes of its keys; "+
				"start its consumer, or give it more room with FEED ALTER")
		}
	}
	return ""
}
