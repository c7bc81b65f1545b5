package history

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

const eventsMax = 200

// event is a difference between two statuses.
type event struct {
	At   int64  `json:"at_s"`
	Node string `json:"node,omitempty"` // empty for the cluster as a whole
	Text string `json:"text"`
	Bad  bool   `json:"bad,omitempty"`
}

// member is a member's last observed state.
type member struct {
	Started     int64 `json:"started_ms"` // by its own clock; 0 until first reported
	Unreachable bool  `json:"unreachable"`
	Failed      bool  `json:"failed"`
	Voter       bool  `json:"voter"`
	Drained     bool  `json:"drained"`
	DiskShort   bool  `json:"disk_short"`
	Diverged    bool  `json:"differs"`
}

// changes returns the events since the previous status and remembers the new one.
func (r *record) changes(now time.Time, st cluster.ClusterStatus) (events []event) {
	if len(st.Members) == 0 {
		return nil // this node is not in a cluster
	}
	members, leads := make(map[string]member, len(st.Members)), false
	for _, m := range st.Members {
		was, known := r.Members[m.ID]
		if !known {
			was.Voter = m.Voter
			if r.Members != nil {
				events = append(events, event{At: now.Unix(), Node: m.ID, Text: "joined the cluster"})
			}
		}
		is, more := was.next(now, m)
		members[m.ID], events = is, append(events, more...)
		leads = leads || m.ID == st.LeaderID && m.State == nodestate.Leader
	}
	for _, id := range slices.Sorted(maps.Keys(r.Members)) {
		if _, stays := members[id]; !stays {
			events = append(events, event{At: now.Unix(), Node: id, Text: "was removed from the cluster"})
		}
	}
	switch {
	case leads && (st.Term != r.Term || r.Leaderless):
		events = append(events, event{At: now.Unix(), Node: st.LeaderID, Text: fmt.Sprintf("leads in term %d", st.Term)})
		r.Term, r.Leaderless = st.Term, false
	case st.LeaderID == "" && r.Term != 0 && !r.Leaderless:
		events = append(events, event{At: now.Unix(), Text: "no leader is known", Bad: true})
		r.Leaderless = true
	}
	r.Members = members
	return events
}

// next returns the member's new state and the events that describe the change.
func (was member) next(now time.Time, m cluster.MemberStatus) (is member, events []event) {
	is = was
	is.Unreachable, is.Voter, is.Drained = m.State == cluster.StateUnreachable, m.Voter, m.Drained
	if !is.Unreachable { // An unreachable member keeps its last known conditions.
		is.Started, is.Failed, is.DiskShort, is.Diverged = m.StartedMillis, m.State == nodestate.Failed, m.DiskLow, len(m.Diverged) > 0
	}
	if is.Started != was.Started {
		verb := "restarted"
		if was.Started == 0 {
			verb = "started"
		}
		events = append(events, event{At: now.Unix() - m.UptimeSeconds, Node: m.ID, Text: verb + ", version " + m.Version})
	}
	for _, c := range []struct {
		was, is, bad bool
		begins, ends string
	}{
		{was.Unreachable, is.Unreachable, true, "does not answer", "answers again"},
		{was.Failed, is.Failed, true, "has failed: its log says why", "works again"},
		{was.DiskShort, is.DiskShort, true, "refuses writes: its disk is nearly full", "has room on its disk again"},
		{was.Diverged, is.Diverged, true, "has data that differ from another node's", "no longer reports differing data"},
		{was.Voter, is.Voter, false, "became a voter", "no longer votes"},
		{was.Drained, is.Drained, false, "was drained", "was undrained"},
	} {
		if c.is && !c.was {
			events = append(events, event{At: now.Unix(), Node: m.ID, Text: c.begins, Bad: c.bad})
		} else if c.was && !c.is {
			events = append(events, event{At: now.Unix(), Node: m.ID, Text: c.ends})
		}
	}
	return is, events
}
