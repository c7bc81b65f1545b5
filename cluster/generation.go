package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/transport"
)

// generation is a parsed cluster ID. A cluster that has permanently lost its quorum is recovered from one survivor
// under a new ID, made of the original ID, the generation and a unique number:
// "8b71156a46303fa1c5a30c0c291bf935.2.1766000000123". Every handshake carries the ID, so a member of an earlier
// generation can neither vote nor replicate in a later one, and finds out on first contact (docs/adr/0023).
type generation struct {
	origin string
	number int // 1 if the cluster was never recovered
}

func generationOf(clusterID string) generation {
	parts := strings.Split(clusterID, ".")
	if len(parts) == 3 {
		number, err1 := strconv.Atoi(parts[1])
		_, err2 := strconv.ParseInt(parts[2], 10, 64)
		if err1 == nil && err2 == nil && number > 1 {
			return generation{parts[0], number}
		}
	}
	return generation{origin: clusterID, number: 1}
}

// NextGeneration returns the ID for a recovered cluster. The random number keeps simultaneous recoveries from different
// survivors from sharing an ID. Older builds compare the last part with the newest timestamp in their log, so it has to
// be a time later than last, the survivor's newest timestamp.
func NextGeneration(clusterID string, now time.Time, last int64, random uint64) string {
	g := generationOf(clusterID)
	return fmt.Sprintf("%s.%d.%d", g.origin, g.number+1, max(now.UnixMilli(), last+1)+int64(random%generationJitter))
}

// generationJitter is the range of the random offset in milliseconds, about a quarter of an hour.
const generationJitter = 1 << 20

// Supersedes reports whether id is a later generation of the cluster other.
func Supersedes(id, other string) bool {
	g, o := generationOf(id), generationOf(other)
	return other != "" && g.origin == o.origin && g.number > o.number
}

// SupersededError stops a node whose cluster was recovered without it.
type SupersededError struct {
	By string // the ID of the recovered cluster
}

// Error explains how to rejoin.
func (e *SupersededError) Error() string {
	return "this node's data is outdated, because its cluster was recovered without it, as " + e.By +
		": start it with --rejoin, which sets the data aside and copies the cluster's; docs/DISASTER.md explains how to inspect it first"
}

// observeCluster records the newest generation among the peers of a node that does not know its own cluster yet.
func (n *Node) observeCluster(id string) {
	if old := n.newestClusterSeen.Load(); id != "" && (old == nil || Supersedes(id, *old)) {
		n.newestClusterSeen.Store(&id)
	}
}

// superseded reports whether a cluster ID from the log is known to be replaced later. A new node may replay a recovered
// cluster's log from the beginning.
func (n *Node) superseded(id string) bool {
	seen := n.newestClusterSeen.Load()
	return seen != nil && Supersedes(*seen, id)
}

// rejectForeignPeer returns the error for a peer of another cluster or generation.
func (n *Node) rejectForeignPeer(peer transport.Identity, own string) error {
	switch {
	case Supersedes(own, peer.ClusterID):
		return fmt.Errorf("the data of node %s predate the recovery of this cluster: start it with --rejoin", peer.NodeID)
	case Supersedes(peer.ClusterID, own):
		n.handleSuccessor(peer)
		return fmt.Errorf("node %s belongs to a later generation of this cluster", peer.NodeID)
	}
	return fmt.Errorf("node %s belongs to cluster %s, this is cluster %s", peer.NodeID, peer.ClusterID, own)
}

// handleSuccessor is called on each contact with a later generation. It runs during a handshake, so it must not block.
func (n *Node) handleSuccessor(peer transport.Identity) {
	now, last := int64(n.cfg.Clock.Elapsed()), n.successorSeenAt.Load()
	if last != 0 && now-last < int64(refusalLogPeriod) || !n.successorSeenAt.CompareAndSwap(last, now) {
		return
	}
	n.spawn(func() { n.stopIfSuperseded(peer) })
}

// stopIfSuperseded stops this node if its cluster was recovered without it. Clocks and logs cannot decide that, since a
// lost member may have been ahead of the survivor. But if this cluster has a quorum now, the recovery was a mistake and
// must not stop it. That verdict is persisted, because at the next contact all of its nodes may have just restarted.
func (n *Node) stopIfSuperseded(peer transport.Identity) {
	if old := n.notSuccessor.Load(); (old == nil || *old != peer.ClusterID) && !n.awaitQuorum() {
		if !isClosed(n.closing) {
			n.fatal(&SupersededError{By: peer.ClusterID})
		}
		return
	}
	if old := n.notSuccessor.Swap(&peer.ClusterID); (old == nil || *old != peer.ClusterID) && n.cfg.SaveNotSuccessor != nil {
		if err := n.cfg.SaveNotSuccessor(peer.ClusterID); err != nil {
			n.log.Warn("failed to record that the recovered cluster does not supersede this one", "err", err)
		}
	}
	n.log.Error("TWO CLUSTERS: a node was recovered into a cluster of its own while this one went on; stop that node, and see docs/DISASTER.md",
		"recovered", peer.NodeID, "cluster", peer.ClusterID)
}

// successorTimeout is the minimum time that a cluster gets to elect a leader before it counts as lost.
const successorTimeout = 5 * time.Second

// awaitQuorum reports whether a quorum confirms a leader of this cluster in time.
func (n *Node) awaitQuorum() bool {
	ctx, cancel := context.WithTimeout(context.Background(), max(successorTimeout, 5*n.cfg.Profile.Election))
	defer cancel()
	for {
		var err error
		if n.Leading() {
			err = n.ConfirmRead()
		} else {
			_, err = n.requestReadIndex(ctx)
		}
		if err == nil {
			return true
		}
		if !n.sleep(ctx, reconcilePeriod) {
			return false
		}
	}
}

// RecoveryEntries returns the entries to append to a survivor's log after its cluster has permanently lost its quorum:
// the new cluster ID, and a configuration of the survivor alone. last is the log's last index, and term must be unused.
//
// As with raft.RecoverCluster, all earlier entries commit once the survivor leads, acknowledged or not. But no snapshot
// has to be written, and the log keeps a record of the recovery.
func RecoveryEntries(last, term uint64, stamp int64, clusterID string, survivor raft.Server) ([]*raft.Log, error) {
	body, err := json.Marshal(fsm.Recovery{ClusterID: clusterID, Incarnation: slots.NewIncarnation(generationOf(clusterID).number, stamp)})
	if err != nil {
		return nil, err
	}
	survivor.Suffrage = raft.Voter
	alone := raft.Configuration{Servers: []raft.Server{survivor}}
	return []*raft.Log{
		{Index: last + 1, Term: term, Type: raft.LogCommand, Data: append(fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryRecover, Time: stamp}), body...)},
		{Index: last + 2, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(alone)},
	}, nil
}
