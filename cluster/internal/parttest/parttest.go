// Package parttest has the fakes that let the parts of a node be tested without a cluster.
package parttest

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// Profile has the timeouts of a LAN.
var Profile = api.Profile{
	Heartbeat: 2 * time.Second, Election: 2 * time.Second, LeaderLease: 2 * time.Second,
	Suspicion: 250 * time.Millisecond, VotePromise: 200 * time.Millisecond, Commit: 10 * time.Millisecond,
}

// Logger discards everything.
var Logger = slog.New(slog.DiscardHandler)

// Clock is the time of package time, and so virtual in a synctest bubble.
type Clock struct{}

// Now and Elapsed implement api.Clock.
func (Clock) Now() time.Time         { return time.Now() }
func (Clock) Elapsed() time.Duration { return time.Duration(time.Now().UnixNano()) }

// Life returns a group that ends with the test.
func Life(t testing.TB) *lifecycle.Group {
	g := lifecycle.New()
	t.Cleanup(g.Wait)
	return g
}

// Raft implements raftview.Raft. It has no lock, so a test changes it only while the other goroutines are blocked.
type Raft struct {
	Role           raft.RaftState
	Leader         raft.ServerID
	Term           uint64
	Last, LastTerm uint64 // of the log
	Snapshot       uint64
	SnapshotTerm   uint64
	Servers        []raft.Server
}

// Voters returns servers whose addresses are their IDs.
func Voters(ids ...string) (servers []raft.Server) {
	for _, id := range ids {
		servers = append(servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return servers
}

// View returns a view of r.
func (r *Raft) View() *raftview.View { return &raftview.View{Raft: r} }

// State and the following methods implement raftview.Raft.
func (r *Raft) State() raft.RaftState  { return r.Role }
func (r *Raft) CurrentTerm() uint64    { return r.Term }
func (r *Raft) LastContact() time.Time { return time.Time{} }
func (r *Raft) LastIndex() uint64      { return r.Last }

func (r *Raft) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	return raft.ServerAddress(r.Leader), r.Leader
}

func (r *Raft) GetConfiguration() raft.ConfigurationFuture { return Future{slices.Clone(r.Servers)} }

func (r *Raft) Stats() map[string]string {
	return map[string]string{
		"last_log_index": fmt.Sprint(r.Last), "last_log_term": fmt.Sprint(r.LastTerm),
		"last_snapshot_index": fmt.Sprint(r.Snapshot), "last_snapshot_term": fmt.Sprint(r.SnapshotTerm),
	}
}

// Future is a Raft future that has succeeded.
type Future struct{ servers []raft.Server }

// Error and the following methods implement raft.ConfigurationFuture.
func (Future) Error() error                        { return nil }
func (Future) Index() uint64                       { return 0 }
func (f Future) Configuration() raft.Configuration { return raft.Configuration{Servers: f.servers} }

// Network answers every call at once, in the name of its target.
type Network func(to transport.Target, method byte, req []byte) ([]byte, error)

// Go implements peerrpc.Network.
func (n Network) Go(
	to transport.Target, method byte, req []byte, _ time.Time, done func([]byte, transport.Identity, error),
) {
	resp, err := n(to, method, req)
	done(resp, transport.Identity{NodeID: to.NodeID}, err)
}

// Client returns the client of the node self.
func (r *Raft) Client(self string, n peerrpc.Network) *peerrpc.Client {
	resolve := func(s raft.Server) string { return string(s.Address) }
	return &peerrpc.Client{Network: n, Self: self, Now: time.Now, Resolve: resolve, LeaderWithID: r.LeaderWithID}
}

// State is the member records of an applied log, by node ID. It has the methods of fsm.Machine that read them.
type State map[string]fsm.Member

// Member and the following methods are those of fsm.Machine.
func (s State) Member(id string) (fsm.Member, bool) {
	m, ok := s[id]
	return m, ok
}

func (s State) Cluster() fsm.Cluster { return fsm.Cluster{Members: slices.Collect(maps.Values(s))} }
func (State) IsLostZone(string) bool { return false }
func (State) Retired(string) bool    { return false }
func (State) Level() fsm.Level       { return fsm.LevelNewest }
func (State) Index() uint64          { return 1 }

// Probes is the last responses of the members that are up, by node ID. It has the methods of probe.Table.
type Probes map[string]probe.Record

// Get and the following methods are those of probe.Table. A member that is up has always just responded.
func (p Probes) Get(id string) (probe.Record, bool) {
	r, ok := p[id]
	r.At = time.Now()
	return r, ok
}

func (p Probes) Alive(id string) bool {
	_, ok := p[id]
	return ok
}

func (p Probes) Drop(id string)                   { delete(p, id) }
func (Probes) All(context.Context, time.Duration) {}
func (Probes) Refresh([]raft.Server)              {}
