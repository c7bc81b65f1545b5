package progress

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

// confirm asks the members that seem further for their status. A probe is not proof enough: it counts the entries that
// Raft has handed to the state machine, which may be as slow there as here, and those that it never hands over.
func (w *Watcher) confirm(servers []raft.Server, probed map[string]uint64, applied uint64) {
	further := slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return probed[string(s.ID)] <= applied })
	var confirmed, othersServe bool
	var leader *api.NodeStatus
	answers := w.askAll(further, peerrpc.MethodStatus, nil)
	for _, body := range answers {
		var st api.NodeStatus
		if json.Unmarshal(body, &st) != nil || st.AppliedIndex <= applied {
			continue
		}
		confirmed = true
		othersServe = othersServe || !st.Witness
		if st.State == nodestate.Leader {
			leader = &st
		}
	}
	cause := w.explain(leader)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.othersServe = othersServe
	w.uninformed = len(answers) == 0
	switch {
	case w.own.since.IsZero(): // A snapshot has begun to arrive meanwhile.
	case confirmed || w.cause != "":
		w.cause = cause
	default:
		w.own.since = time.Now()
	}
}

// silenceMax is how long a follower may not have heard from its leader before that counts as the cause.
const silenceMax = 3 * time.Second

// explain returns why the node does not advance. leader is nil unless the leader has just answered, and is further.
func (w *Watcher) explain(leader *api.NodeStatus) string {
	if obstacle := w.host.Obstacle(); obstacle != "" {
		return obstacle
	}
	switch {
	case time.Since(w.cfg.Raft.LastContact()) > silenceMax:
		return "it does not hear from a leader"
	case leader != nil && api.NeedsSnapshot(w.cfg.Raft.LastIndex(), leader):
		return "it needs a snapshot, and none arrives whole; see the leader's log, and its own"
	}
	return "it hears the leader, but gets no entries that it can use; see the leader's log, and the network between them"
}
