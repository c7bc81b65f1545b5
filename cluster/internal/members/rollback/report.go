package rollback

import (
	"cmp"
	"slices"
)

// Position identifies a log entry.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Compare is positive if a log that ends at p is more up to date than one that ends at q (Raft thesis, section 3.6.1).
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index))
}

// Progress is how far a member had come: what its data directory is certain to hold from then on.
type Progress struct {
	Instance string `json:"instance"` // of the data directory
	// Epoch grows whenever the member has passed its check after a start. It exposes a copy from before that start even
	// if the log has not grown, and it makes earlier records obsolete after a rollback was dealt with.
	Epoch int64  `json:"epoch"`
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"` // of a committed entry that it has synced
}

func (p Progress) after(q Progress) bool {
	return cmp.Or(cmp.Compare(p.Epoch, q.Epoch), cmp.Compare(p.Term, q.Term), cmp.Compare(p.Index, q.Index)) > 0
}

// Log describes a node's Raft state at one moment.
type Log struct {
	Term   uint64   `json:"term"`
	Last   Position `json:"last"`
	Voters []string `json:"voters"`
	// Instances has the data directory of each member, as far as that is known.
	Instances map[string]string `json:"instances,omitempty"`

	Members []string `json:"-"` // voters and non-voters
	Synced  uint64   `json:"-"` // the index of a committed entry that would survive a power cut
}

func (l Log) votes(id string) bool { return slices.Contains(l.Voters, id) }

// knowsOtherwise reports whether the member of a name runs on another data directory, according to this log.
func (l Log) knowsOtherwise(id, instance string) bool {
	return l.Instances[id] != "" && instance != "" && l.Instances[id] != instance
}

// Report is what members tell each other, in both directions of an exchange.
type Report struct {
	Log
	// Instance is the sender's data directory. The receiver takes it from the handshake.
	Instance string              `json:"-"`
	Progress map[string]Progress `json:"progress"` // by node ID
	Behind   bool                `json:"behind,omitempty"`
	// Trusted and Awaits are the results of the sender's Guard.
	Trusted bool   `json:"trusted,omitempty"`
	Awaits  string `json:"awaits,omitempty"`
	// Shared is the result of History.Shared.
	Shared map[string]uint64 `json:"shared,omitempty"`
	// Committed is the last entry that the sender knows to be committed, and History outlines the earlier ones. Forked
	// is set in a response if the sender's own history contradicts the request's.
	Committed Mark   `json:"committed"`
	History   []Mark `json:"history,omitempty"`
	Forked    bool   `json:"forked,omitempty"`
}

// State is what a Guard keeps across restarts.
type State struct {
	Epoch int64 `json:"epoch"`
	// Behind is the evidence of a rollback that the node has not recovered from yet.
	Behind   string              `json:"behind,omitempty"`
	Progress map[string]Progress `json:"progress,omitempty"`
	// Absent has the voters that were silent when the node last had a leader and a majority. The other voters, also one
	// that was promoted since, are its company.
	Absent []string `json:"absent,omitempty"`
	// Addr is where the node was last trusted.
	Addr string `json:"addr,omitempty"`
	// Awaits is the result of Guard.Awaits. It is saved for "redoubt cluster recover".
	Awaits string `json:"awaits,omitempty"`
	// Forgotten has shown that the node led alone on an old copy.
	Forgotten ForgottenMember `json:"forgotten,omitzero"`
}
