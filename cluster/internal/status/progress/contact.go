package progress

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
)

// roundMax is the most that one round adds to the time for which a node is cut off. A process that was frozen thus gets
// to ask again before it judges.
const roundMax = period + answerTimeout

// CutOffFor returns how long the node has not advanced, and has been unable to find out whether it should. It may then
// lack any number of entries without being stuck in its own eyes.
func (w *Watcher) CutOffFor() time.Duration {
	applied := w.host.Applied()
	w.mu.Lock()
	defer w.mu.Unlock()
	if applied != w.own.applied {
		return 0
	}
	return w.cutOff
}

// recordContact ends a round that has taken the given time since the last one.
func (w *Watcher) recordContact(servers []raft.Server, probed map[string]uint64, applied uint64, took time.Duration) {
	reached := w.reachesCluster(servers, probed)
	seemsBehind := false
	for _, index := range probed {
		seemsBehind = seemsBehind || index > applied
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	inDoubt := seemsBehind && w.uninformed
	if reached && !inDoubt {
		w.cutOff = 0
		return
	}
	w.cutOff += min(took, roundMax)
}

// reachesCluster reports whether the answers come from members that would know of a new entry: the leader, or a
// majority. An election therefore cuts no node off, however long it takes.
func (w *Watcher) reachesCluster(servers []raft.Server, probed map[string]uint64) bool {
	_, leader := w.cfg.Raft.LeaderWithID()
	voters := 0
	for _, s := range servers {
		if _, answered := probed[string(s.ID)]; !answered && string(s.ID) != w.cfg.RPC.Self {
			continue
		}
		if s.ID == leader {
			return true
		}
		if s.Suffrage == raft.Voter && (w.cfg.MayBeCopy == nil || !w.cfg.MayBeCopy(string(s.ID))) {
			voters++
		}
	}
	return voters > api.CountVoters(servers)/2
}
