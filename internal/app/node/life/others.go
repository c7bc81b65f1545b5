package life

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Answer is what the node at a client address has said.
type Answer struct {
	// Named is the address as the settings have it, which may be a host name for Addr and others.
	Addr, Named string
	// Former is set if Addr is asked only as one of Facts.FormerAddrs. Anything may have that address now, so only a node
	// of the asker's cluster counts. OfOwnCluster is set if the server there has shown without a login that it is one.
	Former, OfOwnCluster bool
	// Status is nil if there was no answer. Err then says why, and Denied is set if the node has refused the login.
	Status *cluster.ClusterStatus
	Err    error
	Denied bool
	// Stopped is set if the machine has refused the connection, which shows that no node runs there.
	Stopped bool
	// Level is the highest level that an empty node supports, or 0 if that is not known.
	Level uint32
}

// Self is what the asking node knows of itself. LastIndex and Sole must still hold after the answers have arrived.
type Self struct {
	NodeID, Instance, ClusterID, Process string
	// StartedMillis is that of the node's own status, or 0 before the stage Running.
	StartedMillis          int64
	CommitIndex, LastIndex uint64
	Sole                   bool
	// Abandoned, unless it is nil, reports whether an operator has said that the node need not wait for a cluster.
	Abandoned func(clusterID string) bool
	Memory    Memory
}

// Others sums up one round of answers. Each address in it is the first, in sorted order, that has the property.
type Others struct {
	// Asked is set once a round has ended.
	Asked bool
	// Silent has the addresses without an answer, Failure says why the last of them has none, and DeniedBy is one that
	// has refused the node's login.
	Silent            []string
	Failure, DeniedBy string
	// MayRun is a silent address at which a node may be running.
	MayRun string
	// Strangers are the silent addresses at which the node's cluster has never had a member.
	Strangers []string
	// MemberAddrs are the addresses of the settings that lead only to nodes of this node's cluster.
	MemberAddrs []Digest
	// Answers counts the other addresses, which may include the node's own. Nodes counts the different nodes that have
	// answered, with this one.
	Answers, Nodes int

	// Cluster is the address of a node that is in any cluster, if possible one with a leader. Foreign is that of a node
	// whose cluster is not this node's own, and Successor is the id of a later generation of this node's cluster.
	Cluster, Foreign, Successor string
	// OwnLed is set if a node says that this node's cluster has a leader, and Grown if one knows another voter of it.
	OwnLed, Grown bool
	// Twin is where another process of this node's directory runs in a cluster that has a leader. Rival is where such a
	// process runs without a leader, and Blocked is where one has given way as a clone.
	Twin, Rival, Blocked string
	// OutgrownAt, which is set only for a sole voter, is a node whose view of the cluster is later than this node's data.
	OutgrownAt string
	// ReachesShunned is set if a node reaches a member at an address that this node shuns.
	ReachesShunned bool
	Leader         Leader

	// Founders has the sorted ids of the empty nodes, with this one's. Agreed counts those that have found the same.
	Founders []string
	Agreed   int
	// LevelMax is the lowest level that one of the others is known to support, or 0.
	LevelMax uint32
	// Called is an empty node on which another cluster counts, and CalledBy names the caller.
	Called, CalledBy string
	// CalledByOwn is set if this node's own cluster counts on an empty node. Independent is set if some node is in a
	// cluster, or may begin one without this node.
	CalledByOwn, Independent bool
}

// Leader is the view of a node whose cluster has a leader. It is the zero value if there is no such node.
type Leader struct {
	// Addr is the node that was asked, and LeaderAddr is the leader.
	Addr, LeaderID, LeaderAddr, ClusterID string
	// Related is set if the cluster is this node's own or a later generation of it, or if this node knows none.
	Related bool
	Listing Listing
	// ListedAt is the client address of the member that has this node's name.
	ListedAt string
	Members  int
	// Behind is set if the leader has applied less than this node knows to be committed.
	Behind bool
}

// Listing says what a cluster knows of the member that has this node's name.
type Listing uint8

// A lost member does not answer. A lost standby keeps its role if a join replaces it, so it needs no removal.
const (
	Unlisted Listing = iota
	Lost
	LostStandby
	Runs
)

// Hear sums up the answers of one round, which must be sorted by address.
func Hear(self Self, answers []Answer) Others {
	o := Others{Asked: true, Founders: []string{self.NodeID}, Agreed: 1}
	nodes, found := map[string]bool{self.NodeID: true}, map[string][]string{}
	bestView, ledCluster := -1, ""
	for _, a := range answers {
		st := a.Status
		if a.Former {
			o.hearFormer(self, a)
			continue
		}
		if st == nil {
			o.hearSilence(self, a)
			continue
		}
		o.Answers++
		nodes[st.NodeID] = true
		switch _, led := st.Leader(); {
		case st.Process == self.Process:
		case len(st.Members) == 0:
			o.hearEmpty(self, a)
			found[st.NodeID] = st.Discovered
		default:
			o.hearMember(self, a)
			if view, rank := leaderView(self, a); led && rank > bestView {
				o.Leader, bestView = view, rank
				ledCluster = cmp.Or(ledCluster, a.Addr)
			}
		}
	}
	o.Cluster = cmp.Or(ledCluster, o.Cluster) // A removed node still lists the members, but cannot pass a join on.
	o.Nodes = len(nodes)
	o.countFounders(self.NodeID, found)
	o.MemberAddrs = memberAddrs(self, answers)
	return o
}

func memberAddrs(self Self, answers []Answer) (addrs []Digest) {
	for _, a := range answers {
		leadsElsewhere := slices.ContainsFunc(answers, func(b Answer) bool {
			// A twin is no member, and a copy of the cluster's data may be all that it has in common with this node.
			isMember := b.Status != nil && b.Status.ClusterID == self.ClusterID &&
				(b.Status.NodeID != self.NodeID || b.Status.Process == self.Process)
			return b.Named == a.Named && !isMember
		})
		if a.Named != "" && self.ClusterID != "" && !leadsElsewhere {
			addrs = append(addrs, DigestOf(a.Named))
		}
	}
	return addrs
}

func (o *Others) hearFormer(self Self, a Answer) {
	switch st := a.Status; {
	case st != nil && st.ClusterID == self.ClusterID && st.Process != self.Process:
		o.hearOwnCluster(self, a)
	case st == nil && a.OfOwnCluster: // Its password may have changed since the copy was made.
		o.Rival = cmp.Or(o.Rival, a.Addr)
	case st == nil && !a.Stopped:
		o.MayRun = cmp.Or(o.MayRun, a.Addr)
	}
}

func (o *Others) hearSilence(self Self, a Answer) {
	o.Silent = append(o.Silent, a.Addr)
	if known := self.Memory.Known; !slices.Contains(known, DigestOf(a.Addr)) && !slices.Contains(known, DigestOf(a.Named)) {
		o.Strangers = append(o.Strangers, a.Addr)
	}
	if o.DeniedBy == "" {
		o.Failure = a.Err.Error()
	}
	if !a.Stopped {
		o.MayRun = cmp.Or(o.MayRun, a.Addr)
	}
	if a.Denied {
		o.DeniedBy = cmp.Or(o.DeniedBy, a.Addr)
	}
}

func (o *Others) hearEmpty(self Self, a Answer) {
	st := a.Status
	if a.Level != 0 {
		o.LevelMax = min(cmp.Or(o.LevelMax, a.Level), a.Level)
	}
	// A node that only joins has found nobody. A founder leaves the beginning to the lowest id that it has found.
	yields := len(st.Discovered) == 0 || len(st.Discovered) > 1 && st.Discovered[0] == self.NodeID
	o.Independent = o.Independent || !yields
	switch caller := CallerCluster(st.CalledBy); {
	case caller == "":
	case caller == self.ClusterID:
		o.CalledByOwn = true
	case o.Called == "" && (self.Abandoned == nil || !self.Abandoned(caller)):
		o.Called, o.CalledBy = st.NodeID, st.CalledBy
	}
}

// CallerCluster returns the cluster id in a ClusterStatus.CalledBy, which is its last word.
func CallerCluster(calledBy string) string { return calledBy[strings.LastIndexByte(calledBy, ' ')+1:] }

func (o *Others) countFounders(self string, found map[string][]string) {
	delete(found, self)
	for id := range found {
		o.Founders = append(o.Founders, id)
	}
	slices.Sort(o.Founders)
	for _, theirs := range found {
		if slices.Equal(theirs, o.Founders) {
			o.Agreed++
		}
	}
}

func (o *Others) hearMember(self Self, a Answer) {
	st := a.Status
	o.Independent = true
	o.Cluster = cmp.Or(o.Cluster, a.Addr)
	switch {
	case self.ClusterID == "", st.ClusterID == "":
	case st.ClusterID == self.ClusterID:
		o.hearOwnCluster(self, a)
	case cluster.Supersedes(st.ClusterID, self.ClusterID):
		o.Successor = cmp.Or(o.Successor, st.ClusterID)
		fallthrough
	default:
		o.Foreign = cmp.Or(o.Foreign, a.Addr)
	}
}

// hearOwnCluster takes the answer of another process that has this node's cluster id.
//
// That a node lists other voters proves nothing against a sole voter: the cluster may have shrunk, and a removed node
// may never have heard of that. The proof is that another member leads now, or has committed more than the sole voter.
func (o *Others) hearOwnCluster(self Self, a Answer) {
	st := a.Status
	leader, led := st.Leader()
	grown, ahead := false, st.CommittedAtStart > self.LastIndex
	for _, m := range st.Members {
		grown = grown || m.Voter && m.ID != self.NodeID
		ahead = ahead || m.ID == st.NodeID && m.AppliedIndex > self.LastIndex
		// Another clone proves nothing, because it may announce its original's address until it has found a new one.
		addr := DigestOf(m.RaftAddr)
		isClone := State(st.Life) == Shunning || slices.Contains(st.Shunned, uint32(addr))
		reached := m.ID != self.NodeID && m.State != cluster.StateUnreachable && !isClone
		o.ReachesShunned = o.ReachesShunned || reached && self.Memory.Shuns(addr)
	}
	o.OwnLed = o.OwnLed || led
	o.Grown = o.Grown || grown
	switch twin, runs := twinIn(self, st); {
	case runs && led:
		o.Twin = cmp.Or(o.Twin, twinAddr(a, twin))
	case runs && st.NodeID == self.NodeID && State(st.Life) != Clone:
		o.Rival = cmp.Or(o.Rival, a.Addr)
	case runs && st.NodeID == self.NodeID:
		o.Blocked = cmp.Or(o.Blocked, a.Addr)
	case runs:
	case self.Sole && grown && (ahead || led && leader.ID != self.NodeID):
		o.OutgrownAt = cmp.Or(o.OutgrownAt, a.Addr)
	}
}

// twinIn returns the member with this node's name, and whether that is another process of this node's directory. The
// status must be another process's.
func twinIn(self Self, st *cluster.ClusterStatus) (_ cluster.MemberStatus, runs bool) {
	m, listed := st.Member(self.NodeID)
	sameDirectory := listed && cmp.Or(m.Instance, self.Instance) == self.Instance
	otherProcess := st.NodeID == self.NodeID || m.StartedMillis != 0 && m.StartedMillis != self.StartedMillis
	return m, sameDirectory && m.State != cluster.StateUnreachable && otherProcess
}

// twinAddr prefers the address that was asked, because a twin may announce the same loopback address as this node.
func twinAddr(a Answer, twin cluster.MemberStatus) string {
	if a.Status.NodeID == twin.ID {
		return a.Addr
	}
	return twin.RespAddr
}

// leaderView returns a node's view, and a rank by which the best of several is chosen. A related cluster counts most.
// The leader's own view comes next, because another node may lag.
func leaderView(self Self, a Answer) (view Leader, rank int) {
	st := a.Status
	leader, _ := st.Leader()
	m, listed := st.Member(self.NodeID)
	view = Leader{
		Addr: a.Addr, LeaderID: leader.ID, LeaderAddr: leader.RespAddr, ClusterID: st.ClusterID, ListedAt: m.RespAddr,
		Related: self.ClusterID == "" || self.ClusterID == st.ClusterID || cluster.Supersedes(st.ClusterID, self.ClusterID),
		Members: len(st.Members), Behind: leader.AppliedIndex < self.CommitIndex,
	}
	switch {
	case !listed:
	case m.State != cluster.StateUnreachable:
		view.Listing = Runs
	case m.Standby && !m.Voter && fsm.Level(st.Level) >= release.LevelZones:
		view.Listing = LostStandby
	default:
		view.Listing = Lost
	}
	for _, counts := range []bool{view.Related, st.NodeID == leader.ID, listed} {
		rank *= 2
		if counts {
			rank++
		}
	}
	return view, rank
}
