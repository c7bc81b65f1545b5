package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/bootstrap"
	"github.com/redoubtdb/redoubt/cluster/internal/members/admission"
	"github.com/redoubtdb/redoubt/cluster/internal/members/former"
	"github.com/redoubtdb/redoubt/cluster/internal/members/generation"
	"github.com/redoubtdb/redoubt/cluster/internal/members/rollback"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/transport"
)

// Directory is what the owner of a node knows of its data directory, and of the cluster that it is meant for
// (docs/adr/0055). All fields are optional. Any goroutine may call the functions.
type Directory struct {
	// ServerID is the id by which Raft knows the node: its NodeID, "#" and the Storage's instance. It defaults to the
	// NodeID alone. It must be stored with the data, and changes only if Node.ConfiguredID names another.
	ServerID string
	// AwaitsOthers keeps an old copy that is its own only voter from leading. It reports, without blocking, whether
	// there may be other members that have not been heard from.
	AwaitsOthers func() bool
	// Held keeps a node that is its own only voter from leading. It must not block. Once it has returned false it must
	// not return true again, and Node.ReviewHold should be called.
	Held func() bool
	// Review lets the owner call Node.StopServing before the node takes another write. It is called when the result of
	// Node.ForgottenMember may have changed.
	Review func()
	// Explain returns, without blocking, why the node serves no data and what an operator can do, or "". state, unless
	// it is empty, replaces the result of Node.State for a node that has neither failed nor just been removed.
	Explain func() (state, why string)
	// LevelMax returns a level above which the node neither begins a cluster nor raises it, or 0.
	LevelMax func() fsm.Level
	// FoundingSettings returns the settings that a cluster which the node begins keeps in its log, or nil.
	FoundingSettings func() keptsettings.Values
	// Kept fills the field of NodeStatus of that name.
	Kept func() []KeptData
	// Misplaced returns, without blocking, why a restart would not find the directory as it is, or nil.
	Misplaced func() error
	// Loading reports, without blocking, that the node has not caught up since its start.
	Loading func() bool
	// Indexing reports, without blocking, that its search indexes have not been complete since then.
	Indexing func() bool
}

type (
	// KeptData is a former data directory of a node, which may have writes that the cluster lacks.
	KeptData = api.KeptData
	// FormerDirectory is what can be read of a data directory that is no longer in use.
	FormerDirectory = former.Directory
)

// VerifyPeer is called by the transport for every inbound and outbound connection. It rejects nodes of other clusters,
// data directories that were replaced, and copies of running nodes.
func (n *Node) VerifyPeer(peer transport.Identity) error {
	own := n.cfg.Storage.ClusterID()
	if own == "" {
		n.generations.Observe(peer.ClusterID)
	} else if peer.ClusterID != "" && peer.ClusterID != own {
		if !generation.Supersedes(own, peer.ClusterID) && !generation.Supersedes(peer.ClusterID, own) {
			n.noteOtherCluster(peer)
		}
		return n.generations.Reject(peer, own)
	}
	if err := admission.CheckPeer(n.machine, n.cfg.NodeID, peer); err != nil {
		return err
	}
	n.checkForgottenMember(peer)
	return n.clones.Check(peer)
}

// ClusterID returns the ID in the data directory. It does not wait for the state machine, which also has an earlier one
// while it replays a recovery.
func (n *Node) ClusterID() string { return n.cfg.Storage.ClusterID() }

// Rival returns the ID of another generation of this cluster, if nodes of that are seen to run.
func (n *Node) Rival() string { return n.generations.Rival() }

func (n *Node) noteOtherCluster(peer transport.Identity) {
	what := "calls this node as its member"
	if peer.DialedAt != "" {
		what = "answers at " + peer.DialedAt + ", where a member should be"
	}
	n.NoteConflict(fmt.Sprintf("node %s of another cluster, %s, %s; clients may reach either", peer.NodeID, peer.ClusterID, what))
}

// checkForgottenMember warns that this node may lead alone on an old copy. The peer's report may then prove that
// (rollback.ForgottenMember).
func (n *Node) checkForgottenMember(peer transport.Identity) {
	m := rollback.ForgottenMember{ClusterID: peer.ClusterID, NodeID: peer.NodeID, Instance: peer.Instance}
	if (raftHost{n}).LeadsAloneWithout(m) {
		n.NoteConflict(fmt.Sprintf("node %s is a member of this cluster, but this leader has never heard of it, so it "+
			"may run on an old copy of its data", peer.NodeID))
	}
}

func (h raftHost) LeadsAloneWithout(m rollback.ForgottenMember) bool {
	if m.ClusterID == "" || m.ClusterID != h.cfg.Storage.ClusterID() {
		return false
	}
	if voters, _ := h.Suffrage(); voters != 1 || h.raft.State() != raft.Leader {
		return false
	}
	if h.machine.Cluster().LeadTerm != h.raft.CurrentTerm() { // It has yet to apply what it has heard.
		return false
	}
	// A removal passes through these in this order.
	_, configured := h.view.Server(m.NodeID)
	_, recorded := h.machine.Member(m.NodeID)
	return !configured && !recorded && !h.machine.Retired(m.Instance)
}

func (h raftHost) ReviewDirectory() {
	if review := h.cfg.Directory.Review; review != nil {
		review()
	}
}

// ForgottenMember returns a member that has committed entries which this node lacks, if this node leads alone and has
// never heard of that member. Otherwise it returns "". It does not block.
func (n *Node) ForgottenMember() string { return n.rollback.Load().Forgotten() }

// StopServing ends the part of a sole voter that leads on an old copy. why must wrap ErrOldCopy.
func (n *Node) StopServing(why error) {
	n.fatalOnce.Do(func() {
		n.log.Error("TWO CLUSTERS: this node refuses all commands on data from now on", "err", why)
		n.halt(why)
	})
}

// IsSoleVoter reports whether this data directory is the only voter of the latest configuration.
func (n *Node) IsSoleVoter() bool {
	self, _ := n.view.Server(n.cfg.NodeID)
	return self.Suffrage == raft.Voter && api.CountVoters(n.view.Servers()) == 1 && self.ID != "" && n.roster.Admitted()
}

// Obstacle says which voter this node or another waits for, and how that can end. It is "" while a leader is known.
func (n *Node) Obstacle() string {
	if _, leader := n.view.LeaderWithID(); leader != "" {
		return ""
	}
	return n.rollback.Load().Guard().Obstacle()
}

// explain is Directory.Explain, or else the Obstacle.
func (n *Node) explain() (state, why string) {
	if state, why = n.cfg.Directory.explain(); why == "" {
		why = n.Obstacle()
	}
	return state, why
}

// ReviewHold lets a sole voter elect itself at once if Directory.Held has ended.
func (n *Node) ReviewHold() error { return n.electIfAlone() }

func (d *Directory) held() bool { return d.Held != nil && d.Held() }

func (d *Directory) awaitsOthers() bool { return d.held() || d.AwaitsOthers != nil && d.AwaitsOthers() }

func (d *Directory) explain() (state, why string) {
	if d.Explain == nil {
		return "", ""
	}
	return d.Explain()
}

// levelMin returns the lowest level at which the node serves. Only a test's imitation of an old build supports less
// than release.LevelMin.
func (c *Config) levelMin() fsm.Level { return min(release.LevelMin, c.Level) }

// levelMax returns the highest level that the node may give its cluster now.
func (n *Node) levelMax() fsm.Level {
	if limit := n.cfg.Directory.LevelMax; limit != nil && limit() != 0 {
		return min(n.cfg.Level, max(limit(), n.cfg.levelMin()))
	}
	return n.cfg.Level
}

// noteForkedCaller is told of each Raft message from a node that has committed other entries. A member needs no note,
// because currentConflicts names it anyway. Any other node is noticed only by its calls: its connection stays open, so
// VerifyPeer sees it just once.
func (n *Node) noteForkedCaller(id string) {
	if _, in := n.view.Server(id); !in {
		n.NoteConflict(fmt.Sprintf("node %s calls this node as its member, but has committed other entries, so one of "+
			"the two runs on an old copy of its data", id))
	}
}

// NoteConflict reports in the log and, for some seconds, in the status that another cluster serves in this one's place.
func (n *Node) NoteConflict(text string) {
	n.health.Conflicts.Note(text + ": see docs/operate/DISASTER.md")
}

func (n *Node) currentConflicts(forked []string) []string {
	conflicts := n.health.Conflicts.Current()
	if err := n.Failed(); errors.Is(err, ErrOldCopy) {
		conflicts = append([]string{err.Error()}, conflicts...)
	}
	for _, id := range forked {
		conflicts = append(conflicts, fmt.Sprintf("it has committed other entries than %s, because a node was started "+
			"from an old copy: see docs/operate/DISASTER.md", id))
	}
	return conflicts
}

// ConfiguredID returns the server id under which the cluster has added this node, or "" while that is not certain. If
// it is not the node's Directory.ServerID, the node has no vote until its owner has stored it and reopened the node.
func (n *Node) ConfiguredID() string {
	rec, _ := n.machine.Member(n.cfg.NodeID)
	return string(n.roster.ConfiguredID(rec))
}

// ErrNotCaughtUp is returned by CheckHeld while it cannot tell.
var ErrNotCaughtUp = errors.New("this node has not caught up with its cluster")

// CheckHeld returns nil if there is proof that the cluster holds every write of a former data directory. Any other
// error than ErrNotCaughtUp says why the directory must be kept. It may read that directory's whole log.
func (n *Node) CheckHeld(ctx context.Context, d FormerDirectory) error {
	if !n.roster.Admitted() || n.ConfirmFollowerRead(ctx) != nil || !n.rollback.Load().Guard().Trusted() {
		return ErrNotCaughtUp
	}
	marks, markAt := n.rollback.Load().Outline()
	return former.CheckHeld(d, former.Cluster{
		ID: n.machine.Cluster().ID, Marks: marks, MarkAt: markAt, Retired: n.machine.Retired,
	})
}

// mayNeedBrake reports whether updateBrake may want the brake on from the start. A node that has ever voted had been
// admitted, and an id with an instance is in no configuration before it is.
func (n *Node) mayNeedBrake() bool {
	s := n.cfg.Storage
	voted, _ := s.Stable().GetUint64([]byte("LastVoteTerm")) // Raft reports a failure when it starts.
	// Raft campaigns as soon as a brake is released, which at the start of an ordinary member would be too early.
	heldAlone := n.cfg.Directory.held() && bootstrap.MayBeAlone(s.Log(), s.Snapshots())
	return n.cfg.OldCopy || heldAlone || voted == 0 && serverid.IsPlain(n.cfg.serverID())
}

// updateBrake keeps the node from electing itself on the strength of a configuration that is out of date: because that
// names its former self, or because the node is or may be a copy. It reports whether the brake is on.
func (n *Node) updateBrake() (bool, error) {
	return n.voter.Brake.Update(func() bool {
		if !n.roster.Admitted() {
			return serverid.IsPlain(n.cfg.serverID())
		}
		return n.IsSoleVoter() && (n.cfg.Directory.held() || !n.rollback.Load().Guard().MayLeadAlone())
	})
}

// CheckID validates the ID of a new node. Existing members keep their IDs even if they would fail.
func CheckID(id string) error { return admission.CheckID(id) }

// CheckAddress validates a node's address.
func CheckAddress(addr string) error { return admission.CheckAddress(addr) }
