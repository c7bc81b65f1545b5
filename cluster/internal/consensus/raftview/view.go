// Package raftview reads Raft's state for the parts of a node. Nothing here changes that state, or waits for Raft's
// main loop or the disk. Two reads are not of one moment. All methods are safe for concurrent use.
//
// The parts know members by their names, as operators and the member records do. A configuration has each name at most
// once, so a View gives every server its name in place of its id. ServerID leads back to the id that Raft needs.
package raftview

import (
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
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
type View struct {
	Raft
	named atomic.Pointer[namedServers]
}

// namedServers caches the names of a configuration, because every read looks at them. Raft copies the servers for each
// new configuration, so the address of the first one identifies it.
type namedServers struct{ byID, byName []raft.Server }

// LeaderWithID returns the leader's address and name.
func (v *View) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	addr, id := v.Raft.LeaderWithID()
	return addr, raft.ServerID(serverid.Name(id))
}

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
func (v *View) Servers() []raft.Server { return v.configuration().byName }

func (v *View) configuration() namedServers {
	f := v.GetConfiguration()
	servers := f.Configuration().Servers
	if f.Error() != nil || len(servers) == 0 {
		return namedServers{}
	}
	if cached := v.named.Load(); cached != nil && &cached.byID[0] == &servers[0] {
		return *cached
	}
	named := namedServers{servers, slices.Clone(servers)}
	for i, s := range servers {
		named.byName[i].ID = raft.ServerID(serverid.Name(s.ID))
	}
	v.named.Store(&named)
	return named
}

// ServerID returns the id of the server that has a name in the latest configuration. If there is none, it returns the
// name and false.
func (v *View) ServerID(name string) (raft.ServerID, bool) {
	c := v.configuration()
	for i, s := range c.byName {
		if string(s.ID) == name {
			return c.byID[i].ID, true
		}
	}
	return raft.ServerID(name), false
}

// IsVoter reports whether the server with exactly this id votes in the latest configuration.
func (v *View) IsVoter(id raft.ServerID) bool {
	s, in := api.FindServer(v.configuration().byID, string(id))
	return in && s.Suffrage == raft.Voter
}

// Server returns, by its name, a server of the latest configuration.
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
