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
	// Gap marks the beginning of a time in which this node has not watched. Late marks a change that was noticed at At,
	// and has happened at some time in that gap.
	Gap  bool `json:"gap,omitempty"`
	Late bool `json:"late,omitempty"`

	dated bool // is set if At is known to be when the change has happened
}

// lastWatched returns the time of the last poll that the record has, or zero. The record of an older release tells
// only of its last event.
func (r *record) lastWatched() time.Time {
	at := r.Watched
	if at == 0 && len(r.Events) > 0 {
		at = r.Events[len(r.Events)-1].At
	}
	if at == 0 {
		return time.Time{}
	}
	return time.Unix(at, 0)
}

// afterGap puts a note of a gap in front of the changes that were noticed at its end. Without the note, an election
// whose end is missing would look like an outage that has lasted until this node's restart.
func afterGap(from, to time.Time, self string, noticed []event) []event {
	for i := range noticed {
		noticed[i].Late = !noticed[i].dated
	}
	length := max(to.Sub(from).Truncate(time.Second), time.Second)
	text := fmt.Sprintf("has no record of the next %s, so events may be missing; the console of another node may have them", length)
	return slices.Insert(noticed, 0, event{At: from.Unix(), Node: self, Text: text, Gap: true})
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
		events = append(events, event{At: now.Unix() - m.UptimeSeconds, Node: m.ID, Text: verb + ", version " + m.Version, dated: true})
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
