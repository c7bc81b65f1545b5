package topology

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/resp/wire"
)

// NodeLine returns a node's line of CLUSTER NODES.
func (s *Shard) NodeLine(n *Node, now time.Time) string {
	flags, master, link, pong := "slave", "-", "connected", int64(0)
	if n.Master {
		flags = "master"
	} else if s.Master != nil {
		master = s.Master.ID
	}
	if n.Myself {
		flags = "myself," + flags
	} else {
		pong = now.Add(-n.Lag).UnixMilli()
	}
	if !n.Up {
		flags, link = flags+",fail", "disconnected"
	}
	line := fmt.Sprintf("%s %s@%d %s %s 0 %d %d %s", n.ID, n.Addr(), n.BusPort, flags, master, pong, s.Epoch, link)
	if n.Master && !s.Slots.Empty() {
		line += " " + strings.ReplaceAll(s.Slots.String(), ",", " ")
	}
	return line
}

// WriteSlots writes the reply to CLUSTER SLOTS. As in Redis, replicas that are down are left out.
func (c Cluster) WriteSlots(w *wire.Writer) {
	var all []slotRange
	for _, s := range c {
		all = append(all, s.ranges()...)
	}
	slices.SortFunc(all, func(a, b slotRange) int { return a.first - b.first })
	w.Array(len(all))
	for _, r := range all {
		r.write(w)
	}
}

type slotRange struct {
	first, last int
	shard       *Shard
}

func (s *Shard) ranges() (all []slotRange) {
	for first, last := range s.Slots.Ranges() {
		all = append(all, slotRange{first, last, s})
	}
	return all
}

func (r slotRange) write(w *wire.Writer) {
	there := append([]*Node{r.shard.Master}, slices.DeleteFunc(r.shard.Replicas(), func(n *Node) bool { return !n.Up })...)
	w.Array(2 + len(there))
	w.Int(int64(r.first))
	w.Int(int64(r.last))
	for _, n := range there {
		w.Array(4)
		w.BulkString(n.Host)
		w.Int(int64(n.Port))
		w.BulkString(n.ID)
		w.Map(0) // no other names
	}
}

// WriteShards writes the reply to CLUSTER SHARDS.
func (c Cluster) WriteShards(w *wire.Writer) {
	w.Array(len(c))
	for _, s := range c {
		s.write(w)
	}
}

func (s *Shard) write(w *wire.Writer) {
	w.Map(2)
	w.BulkString("slots")
	ranges := s.ranges()
	w.Array(2 * len(ranges))
	for _, r := range ranges {
		w.Int(int64(r.first))
		w.Int(int64(r.last))
	}
	w.BulkString("nodes")
	nodes := s.Serving()
	w.Array(len(nodes))
	for _, n := range nodes {
		role, health := "replica", "online"
		if n.Master {
			role = "master"
		}
		switch {
		case !n.Up:
			health = "fail"
		case !n.Master && (n.Offset == 0 || n.OutOfSync):
			health = "loading"
		}
		w.Map(7 + min(n.TLSPort, 1))
		w.StringField("id", n.ID)
		w.IntField("port", n.Port)
		if n.TLSPort != 0 {
			w.IntField("tls-port", n.TLSPort)
		}
		w.StringField("ip", n.Host)
		w.StringField("endpoint", n.Host)
		w.StringField("role", role)
		w.BulkString("replication-offset")
		w.Int(int64(n.Offset))
		w.StringField("health", health)
	}
}

// ErrInvalidSlot is the error reply for a slot number that is out of range.
const ErrInvalidSlot = "ERR Invalid or out of range slot"
