// Package raftview reads Raft's state for the parts of a node. Nothing here changes that state, or waits for Raft's
// main loop or the disk. Two reads are not of one moment. All methods are safe for concurrent use.
package raftview

import (
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
)

// Raft is the part of *raft.Raft that only reads.
type Raft interface {
	State() raft.RaftState
	CurrentTerm() uint64
	LeaderWithID() (raft.ServerAddress, raft.ServerID)
	LastContact() time.Time
	LastIndex() uint64
	GetConfiguration() raft.ConfigurationFuture
	Stats() map[string]string
}

// View answers the common questions about a Raft. Some parts must exist before Raft does, so the node shares an empty
// view and fills it in when raft.NewRaft has returned. Nothing may read it before then.
type View struct{ Raft }

// Leadership identifies a term and its leader. The ID is empty while no leader is known.
type Leadership struct {
	Term uint64
	ID   raft.ServerID
}

// Leadership returns the current term and its leader.
func (v *View) Leadership() Leadership {
	_, id := v.LeaderWithID()
	return Leadership{v.CurrentTerm(), id}
}

// Servers returns the latest configuration, committed or not, which determines quorums.
func (v *View) Servers() []raft.Server {
	f := v.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// Server returns a server of the latest configuration.
func (v *View) Server(id string) (raft.Server, bool) { return api.FindServer(v.Servers(), id) }

// LastEntry returns the index and term of the last entry, or of the snapshot if that is newer. Raft exposes these terms
// only through Stats.
func (v *View) LastEntry() (index, term uint64) {
	stats := v.Stats()
	index, term = position(stats, "last_log")
	if snapshot, snapshotTerm := position(stats, "last_snapshot"); index < snapshot {
		return snapshot, snapshotTerm
	}
	return index, term
}

// LastSnapshot returns the index and term of the last entry that the newest snapshot covers.
func (v *View) LastSnapshot() (index, term uint64) { return position(v.Stats(), "last_snapshot") }

func position(stats map[string]string, prefix string) (index, term uint64) {
	index, _ = strconv.ParseUint(stats[prefix+"_index"], 10, 64)
	term, _ = strconv.ParseUint(stats[prefix+"_term"], 10, 64)
	return index, term
}
