package sentinel

import (
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
)

// Config holds the node's settings that descriptions show.
type Config struct {
	MasterName      string
	FailoverTimeout time.Duration
	ReplicaPriority int64
}

// Instance holds the fields that describe an instance, in Sentinel's order.
type Instance [][2]string

// Add appends a field.
func (f *Instance) Add(name, value string) { *f = append(*f, [2]string{name, value}) }

func (f *Instance) addInt(name string, n int64) { f.Add(name, strconv.FormatInt(n, 10)) }

// describe returns the fields that all kinds of instances share.
func describe(name, flags string, n *topology.Node, down time.Duration) (f Instance) {
	f.Add("name", name)
	f.Add("ip", n.Host)
	f.addInt("port", int64(n.Port))
	f.Add("runid", n.ID)
	f.Add("flags", flags)
	f.addInt("link-pending-commands", 0)
	f.addInt("link-refcount", 1)
	f.addInt("last-ping-sent", down.Milliseconds())
	f.addInt("last-ok-ping-reply", n.Lag.Milliseconds())
	f.addInt("last-ping-reply", n.Lag.Milliseconds())
	if down > 0 {
		f.addInt("s-down-time", down.Milliseconds())
	}
	return f
}

// flagsOf returns an instance's flags in Sentinel's order.
func flagsOf(kind string, down, outvoted bool) string {
	var flags []string
	if down {
		flags = append(flags, "s_down")
	}
	if outvoted {
		flags = append(flags, "o_down")
	}
	flags = append(flags, kind)
	if down {
		flags = append(flags, "disconnected")
	}
	return strings.Join(flags, ",")
}

// DescribeMaster returns the reply to SENTINEL MASTER. The view must have a master.
func (c Config) DescribeMaster(t *topology.View) Instance {
	down := time.Duration(0)
	if t.SubjectivelyDown() {
		down = t.LastContact
	}
	f := describe(c.MasterName, flagsOf("master", t.SubjectivelyDown(), t.ObjectivelyDown()), t.Master, down)
	if t.ObjectivelyDown() {
		f.addInt("o-down-time", down.Milliseconds())
	}
	f.addInt("down-after-milliseconds", topology.DownAfter.Milliseconds())
	f.addInt("info-refresh", t.Master.Lag.Milliseconds())
	f.Add("role-reported", "master")
	f.addInt("role-reported-time", t.Master.Lag.Milliseconds())
	f.addInt("config-epoch", int64(t.LeaderTerm))
	f.addInt("num-slaves", int64(len(t.Serving())-1))
	f.addInt("num-other-sentinels", int64(len(t.Nodes)-1))
	f.addInt("quorum", int64(t.Quorum()))
	f.addInt("failover-timeout", c.FailoverTimeout.Milliseconds())
	f.addInt("parallel-syncs", int64(len(t.Serving())-1))
	return f
}

// DescribeReplica returns one element of SENTINEL REPLICAS.
func (c Config) DescribeReplica(t *topology.View, n *topology.Node) Instance {
	f := describe(net.JoinHostPort(n.Host, strconv.Itoa(n.Port)), flagsOf("slave", !n.Up, false), n, n.DownFor())
	f.addInt("down-after-milliseconds", topology.DownAfter.Milliseconds())
	f.addInt("info-refresh", n.Lag.Milliseconds())
	f.Add("role-reported", "slave")
	f.addInt("role-reported-time", n.Lag.Milliseconds())
	link, since := "ok", int64(0)
	if !n.Up || n.OutOfSync || t.SubjectivelyDown() {
		link, since = "err", max(n.DownFor(), t.LastContact).Milliseconds()
	}
	f.addInt("master-link-down-time", since)
	f.Add("master-link-status", link)
	f.Add("master-host", t.Master.Host)
	f.addInt("master-port", int64(t.Master.Port))
	priority := c.ReplicaPriority
	if !n.Voter {
		priority = 0 // it never leads
	}
	f.addInt("slave-priority", priority)
	f.addInt("slave-repl-offset", int64(n.Offset))
	f.addInt("replica-announced", 1)
	return f
}

// DescribeSentinel returns one element of SENTINEL SENTINELS.
func (c Config) DescribeSentinel(t *topology.View, n *topology.Node) Instance {
	f := describe(n.ID, flagsOf("sentinel", !n.Up, false), n, n.DownFor())
	f.addInt("down-after-milliseconds", topology.DownAfter.Milliseconds())
	f.addInt("last-hello-message", n.Lag.Milliseconds())
	f.Add("voted-leader", t.Master.ID)
	f.addInt("voted-leader-epoch", int64(t.LeaderTerm))
	return f
}
