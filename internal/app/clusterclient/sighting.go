package clusterclient

import (
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/info"
)

// standing says what use the server at an address is to a command.
type standing int

const (
	unheard    standing = iota // it has neither answered nor failed yet
	silent                     // it cannot be reached
	answering                  // it has answered, and its status is on the way
	outside                    // it is no member, is not Redoubt or does not tell, so no election would help
	leaderless                 // it waits for a leader, or loads its data
	limited                    // it knows the leader, but is a witness, behind or about to stop
	serving
)

// sighting is what was last seen at an address.
type sighting struct {
	addr      string
	standing  standing
	err       error // why it is silent
	clusterID string
	asker     *Admin // has the login with which it has told its cluster
	// members has the addresses that the members of its Raft cluster announce to clients.
	members []string
	// living is set if its Raft cluster has a leader, or the voters to elect one.
	living bool
	// sharded is set for a shard of a larger cluster, and retired for one that was removed from it.
	sharded, retired bool
	// processes has the members that answer, and leader the one of them that leads. It is zero if none is seen to.
	processes map[runner]process
	leader    runner
}

func (s sighting) answers() bool { return s.standing > silent }

// shard is the same for all generations of a Raft cluster.
func (s sighting) shard() string { return slots.ShardID(s.clusterID) }

// lookPause is the time between two looks at one address.
const lookPause = 200 * time.Millisecond

// watch reports what it sees at addr until ctx ends, or nothing more is to be learned.
func (a *Admin) watch(ctx context.Context, addr string, report func(sighting)) {
	for first := true; ; first = false {
		s := a.greet(ctx, addr)
		if s.standing == answering && a.Purpose.needsStatus() {
			if first {
				report(s)
			}
			asker := a.withLoginFor(ctx, addr)
			s = asker.look(ctx, addr)
			s.asker = asker
		} else if s.standing == answering {
			s.standing = outside
		}
		report(s)
		if s.standing == outside || IsLockedOut(s.err) || !tick.Sleep(ctx, lookPause) {
			return
		}
	}
}

// withLoginFor returns an Admin with the spare login if the server wants one, and otherwise a.
func (a *Admin) withLoginFor(ctx context.Context, addr string) *Admin {
	if a.Options.Password != "" || a.SparePassword == "" {
		return a
	}
	_, err := a.QuickInspect(ctx, addr, "INFO", "raft")
	if !errors.Is(err, ErrPassword) && !errcode.Is(err, errcode.NoPerm) {
		return a
	}
	spare := &Admin{Options: a.Options}
	spare.Options.User, spare.Options.Password = a.SpareUser, a.SparePassword
	return spare
}

// greet finds out whether a server answers at addr.
func (a *Admin) greet(ctx context.Context, addr string) sighting {
	ctx, cancel := context.WithCancel(ctx) // A deadline would not end the wait for the reply to a login.
	defer cancel()
	timer := time.AfterFunc(pingTimeout+quickTimeout, cancel)
	err := ping(ctx, addr, a.Options, pingTimeout)
	if !timer.Stop() && err != nil {
		err = retry.NotYet(errors.New("it does not answer"))
	}
	if err != nil && !isLoading(err) {
		return sighting{addr: addr, standing: silent, err: err}
	}
	return sighting{addr: addr, standing: answering}
}

// look asks a server that has answered for its place in a cluster.
func (a *Admin) look(ctx context.Context, addr string) sighting {
	st, err := a.QuickStatus(ctx, addr)
	switch {
	case errcode.Is(err, errcode.NoPerm):
		return sightingOfInfo(addr, a.quickInfo(ctx, addr))
	case retry.MayPass(err):
		return sighting{addr: addr, standing: leaderless}
	case err != nil:
		return sighting{addr: addr, standing: outside}
	}
	s := sighting{addr: addr, standing: standingOf(st), clusterID: st.ClusterID, sharded: st.Sharded}
	s.living = s.standing != outside && MissingMajority(st) == ""
	s.processes = processesOf(st)
	if m, led := st.Leader(); led {
		s.leader = runner{id: m.ID, instance: m.Instance}
	}
	for _, m := range st.Members {
		s.members = append(s.members, a.Options.Route(m.RespAddr))
	}
	if s.sharded {
		s.retired = a.quickInfo(ctx, addr)["shard_removed"] == "1"
	}
	return s
}

func standingOf(st *cluster.ClusterStatus) standing {
	own, listed := st.Member(st.NodeID)
	if !listed || own.State == info.StateRemoved {
		return outside
	}
	voters := 0
	for _, m := range st.Members {
		if m.Voter && m.State != cluster.StateUnreachable {
			voters++
		}
	}
	_, led := st.Leader()
	switch {
	case !led, voters < st.Quorum && st.LeaderID == own.ID: // A leader takes a moment to notice that it is cut off.
		return leaderless
	case voters < st.Quorum, own.Witness, own.Loading, own.Stuck != nil, own.Parked != nil, own.Stopping != "",
		own.State == info.StateFailed, own.State == info.StateJoining:
		return limited
	}
	return serving
}

// sightingOfInfo is for a user who may not ask for the status.
func sightingOfInfo(addr string, fields map[string]string) sighting {
	s := sighting{
		addr: addr, standing: leaderless, clusterID: fields["raft_cluster_id"],
		sharded: fields["shard_id"] != "", retired: fields["shard_removed"] == "1",
	}
	switch state := fields["raft_state"]; {
	case s.clusterID == "", state == info.StateRemoved:
		s.standing = outside
	case fields["raft_leader_id"] != "" && state != info.StateFailed:
		s.standing = serving
		s.living = true
	}
	if fields["raft_state"] == nodestate.Leader {
		s.leader = runner{id: fields["raft_node_id"], byInfo: true}
		s.processes = map[runner]process{s.leader: {runID: fields["run_id"]}}
	}
	return s
}

// quickInfo returns no fields if the node does not tell them soon.
func (a *Admin) quickInfo(ctx context.Context, addr string) map[string]string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(quickTimeout, cancel).Stop()
	v, err := a.Inspect(ctx, addr, "INFO", "server", "raft", "cluster")
	if err != nil {
		return nil
	}
	return respclient.ParseInfo(v.Str)
}
