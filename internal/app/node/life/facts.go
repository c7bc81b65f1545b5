package life

import "time"

// Facts are all that a verdict depends on. The zero value of a field claims nothing.
type Facts struct {
	Stage     Stage
	Settings  Settings
	Directory Directory
	Memory    Memory
	Raft      Raft
	Others    Others
	Join      Join
	// Listened is how long the node has been able to hear the calls of a cluster.
	Listened time.Duration
}

// Stage says how far the node's start has come.
type Stage uint8

const (
	// Closed is the stage of a node whose start has failed, or that has stopped. Directory.Fault says why.
	Closed Stage = iota
	// Starting is the stage in which the directory and the peer port are open, and Raft is not.
	Starting
	// Running is the stage in which Raft runs.
	Running
)

// Settings are those that say which cluster the node is meant to be in.
type Settings struct {
	NodeID string
	// HasAddrs is set if the node has addresses to ask. A node that rejoins may take them from its address book.
	HasAddrs bool
	// NamesOthers is set if join or replicaof has an address that is not the node's own, and Replica if replicaof has.
	NamesOthers, Replica bool
	// NamesOnlyItself is set if they have the node's own address, and no other.
	NamesOnlyItself bool
	// Bootstrap, Force, Witness, OldCopy and Rejoin are the settings bootstrap, bootstrap-force, witness, old-copy and
	// rejoin. Expect and Size are bootstrap-expect and cluster-size, or 0.
	Bootstrap, Force, Witness, OldCopy, Rejoin bool
	Expect, Size                               int
	// StandsIn is set for the server that stands in for redis-server, which must serve at once.
	StandsIn bool
	// CalledAtClientPort is set if a cluster could reach this node at its client port alone (docs/adr/0082).
	CalledAtClientPort bool
	// JoinAddrs are the addresses of join and replicaof as they are written, and JoinDigest stands for all of them.
	JoinAddrs  []Digest
	JoinDigest Digest
	// JoinIsNew is set unless the last start is known to have had the same addresses. If it had others, JoinNamesMember
	// is set if one of the present ones is the address of a member in the address book.
	JoinIsNew, JoinNamesMember bool
	Address                    Address
}

// wantedSize returns the number of nodes that the settings ask for, or 0.
func (s *Settings) wantedSize() int { return max(s.Size, s.Expect) }

// Contents says how much a directory holds.
type Contents uint8

// The package comment defines these words.
const (
	Empty Contents = iota
	Unused
	Used
)

// Fault says why a node is in the stage Closed.
type Fault uint8

const (
	// OtherFault is any failure that the rules cannot mend, such as a port that is in use.
	OtherFault Fault = iota
	// HalfSetAside means that the node was killed while it started over.
	HalfSetAside
	// LeavesUnused and LeavesRemoved mean that a verdict of a later stage has stopped the node, so that it can start
	// over.
	LeavesUnused
	LeavesRemoved
	// NewServerID means that a verdict has stopped the node, so that it can start under another server id.
	NewServerID
	// Renamed means that the directory has another node id than the settings.
	Renamed
	// Unusable means that the data are damaged, forked, of an earlier generation, or in another log store.
	Unusable
)

// Proof says what is known of the first folder of former data that has not been judged.
type Proof uint8

const (
	// NothingToProve means that there is no such folder.
	NothingToProve Proof = iota
	// Unproven means that the cluster has not been asked, or could not tell.
	Unproven
	// Proven means that the cluster holds every write of the folder.
	Proven
	// Doubted means that the folder may have a write that the cluster lacks.
	Doubted
)

// Directory is what the data directory holds.
type Directory struct {
	// Contents are those at the last opening. Written is set if an unused directory has got a key since.
	Contents  Contents
	Written   bool
	ClusterID string
	Fault     Fault
	// Former are the contents of the former data, and FormerPath is their folder, or "" if there are none.
	Former     Contents
	FormerPath string
	Proof      Proof
	// NoRoom, unless it is empty, says why the disk could not hold former data and new ones side by side.
	NoRoom string
	// CalledBy, unless it is empty, names a node whose cluster counts on this one, and which no operator has abandoned.
	// Marked is set if the mark beside the configuration file says that a cluster in use has had this path, although the
	// directory is empty or unused. CalledBy is then not empty.
	CalledBy string
	Marked   bool
	// CopyOf, unless it is empty, is what a member has said when it refused this directory as a copy.
	CopyOf string
	// BesideSuccessor is set if the node's cluster has gone on beside a later generation of it (docs/adr/0023).
	BesideSuccessor bool
	// MemberAddrs has the addresses at which the address book knows, or has known, the members. ClientAddrs has only the
	// client addresses, and not this node's own.
	MemberAddrs, ClientAddrs []Digest
	// Replayed is set once the state has come as far as the address book, and so names no earlier addresses.
	Replayed bool
}

// Raft is what the Raft node knows. It is the zero value before the stage Running.
type Raft struct {
	// Members counts the servers of the latest configuration. Sole is set if this node is the only voter among them.
	Members int
	Sole    bool
	// Held is set until a verdict releases the node, and Withdrawn once a verdict has stopped its serving.
	Held, Withdrawn bool
	// Forgotten, unless it is empty, is a member of which the node has never heard although it leads alone, and which has
	// called with committed entries that the node lacks.
	Forgotten string
	// Led is set while the node knows a leader, which may be the node itself. Leaderless is how long it has known none.
	Led        bool
	Leaderless time.Duration
	// Removed is set once a leader has told this process that the node is no member.
	Removed bool
	// Loading is set until this process has caught up. Behind is set while it has no vote, because it is an old copy.
	Loading, Behind bool
	// AwaitsOthers is set while an old copy that is its own only voter must not lead (docs/adr/0047).
	AwaitsOthers bool
	// OtherServerID, unless it is empty, is the id under which the cluster has added the node, in place of its own.
	OtherServerID string
}

// Join is what has become of this process's requests to join.
type Join struct {
	Tried bool
	// Failure says why the last request has failed.
	Failure string
	// Accepted is set once a request has succeeded, and Since is how long ago that was. Reached is set once a leader has
	// called the node.
	Accepted, Reached bool
	Since             time.Duration
	// ReplacedSelf is set for some minutes after the node has asked to join a cluster that listed its name already.
	ReplacedSelf bool
}
