package fsm

import (
	"cmp"
	"crypto/sha1" // an identifier of Redis's length, no secret
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/release"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/links"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// clusterState is the replicated metadata of the cluster.
type clusterState struct {
	ID        string
	Databases int
	Level     Level
	budget    Budget
	members   map[string]Member
	retired   []string // instances of former members, oldest first, at most retiredMax
	// lostZones are the zones that a recovery has left without a voter, until a member there is promoted.
	lostZones      []string
	terms          [2]termStart // the current term and the previous one
	redisVersion   uint32       // see Machine.RedisVersion
	keyspaceEvents command.KeyspaceEvents
	settings       *keptsettings.State
}

// termStart records where a leader's term begins in the log. Its field names are JSON keys in snapshots.
type termStart struct {
	Term, Index uint64
	NodeID      string
	Import      *Import `json:",omitempty"` // the running import; only set for the current term
}

// Genesis is the body of EntryInit. It holds what is fixed when the cluster is created.
type Genesis struct {
	ClusterID string `json:"cluster_id"`
	HashKey0  uint64 `json:"hash_key_0"`
	HashKey1  uint64 `json:"hash_key_1"`
	Databases int    `json:"databases"`
	// Level is the highest level that the first node supports.
	Level        Level  `json:"level,omitempty"`
	RedisVersion uint32 `json:"redis_version,omitempty"` // see Machine.RedisVersion
	// Settings, if not nil, has those that the cluster keeps in its log, from level 18 on.
	Settings *keptsettings.Change `json:"settings,omitempty"`
}

// TermStart is the body of EntryTermStart.
type TermStart struct {
	Term   uint64 `json:"term"`
	NodeID string `json:"node_id"`
}

// Recovery is the body of EntryRecover.
type Recovery struct {
	// ClusterID is the cluster's new id, which distinguishes it from former members that lack this entry.
	ClusterID string `json:"cluster_id"`
	// Incarnation is the incarnation that a shard takes as it fences itself. See slots.NewIncarnation.
	Incarnation uint64 `json:"age,omitempty"`
	// Voters, if not nil, names the members that are to vote. The others become standbys, from release.LevelZones on.
	// It is a pointer so that programs can compare a Recovery.
	Voters *[]string `json:"voters,omitempty"`
}

// Member holds a node's metadata beyond the Raft configuration. It is the body of EntryMember.
type Member struct {
	ID       string `json:"id"`
	RaftAddr string `json:"raft_addr"`
	RespAddr string `json:"resp_addr"`
	// Instance is the random id of the node's data directory: a node that comes back under its id with another
	// instance has lost its data and may not vote.
	Instance string `json:"instance"`
	// ServerID is the id by which Raft knows the node, if that is more than ID.
	ServerID string `json:"server_id,omitempty"`
	Version  string `json:"version"`
	// Drained is set while the node refuses to lead.
	Drained bool `json:"drained,omitempty"`
	// Standby is set if an operator demoted the node. It is then not promoted automatically.
	Standby bool `json:"standby,omitempty"`
	// Witness is set if the node only votes. It serves no clients and gives up leadership if elected.
	Witness bool `json:"witness,omitempty"`
	// TLSPort is the port for TLS clients if the node has one beside that of RespAddr.
	TLSPort int `json:"tls_port,omitempty"`
	// Level is the highest level that the node's build supports.
	Level Level `json:"level,omitempty"`
	// MemoryLimit is the memory that the node's process may use, in bytes, or 0 if it knows no limit.
	MemoryLimit int64 `json:"memory_limit,omitempty"`
	// MachineMemory is the memory of the node's machine with its swap space, in bytes, or 0 if that is unknown.
	MachineMemory int64 `json:"machine_memory,omitempty"`
	// Zone names the nodes that may fail together.
	Zone string `json:"zone,omitempty"`
	// LeaderZones lists where this node wants the leader to be, the best zone first, separated by commas.
	LeaderZones string `json:"leader_zones,omitempty"`
	// AvoidsLead is set if the node is the last choice for a leader.
	AvoidsLead bool `json:"avoids_lead,omitempty"`
	// Archive has the node's own settings for the archive. It is zero if the node has none.
	Archive MemberArchive `json:"archive,omitzero"`
}

// MemberArchive is what a member asks of the archive, whichever node leads (docs/adr/0052).
type MemberArchive struct {
	URL string `json:"url"`
	// Recipients are the public keys for which it is to be encrypted, separated by spaces.
	Recipients string `json:"recipients,omitempty"`
	// RetentionMillis is how far back every moment is to be kept, or 0 to keep everything.
	RetentionMillis int64 `json:"retention_ms"`
}

// At returns the record as a cluster at level l stores it: without the fields that an older build would drop.
func (mem Member) At(l Level) Member {
	if l < release.LevelGuards {
		mem.TLSPort = 0
		mem.MemoryLimit = 0
	}
	if l < release.LevelZones {
		mem.Zone, mem.LeaderZones, mem.AvoidsLead = "", "", false
	}
	if l < release.LevelServerIDs {
		mem.ServerID = ""
	}
	if l < release.LevelMemory {
		mem.MachineMemory = 0
	}
	if l < release.LevelArchiveSettings {
		mem.Archive = MemberArchive{}
	}
	return mem
}

// Cluster is a copy of the cluster's replicated metadata.
type Cluster struct {
	ID        string
	Databases int
	Members   []Member // sorted by id
	// ReplID and ReplID2 are the Redis replication ids (40 hex digits) of the current term and of the previous one,
	// which ended at ReplOffset2. Without a previous term, ReplID2 is all zeros and ReplOffset2 is -1.
	ReplID, ReplID2 string
	ReplOffset2     int64
	LeadTerm        uint64
	LeadID          string
}

func (m *machine) applyCluster(k EntryKind, index uint64, body []byte) error {
	c := &m.cluster
	switch k {
	case EntryInit:
		return applyJSON(body, m.applyGenesis)
	case EntryTermStart:
		return applyJSON(body, func(l TermStart) error { m.beginTerm(index, l); return nil })
	case EntryMember:
		return applyJSON(body, func(mem Member) error { c.setMember(mem); m.publishMemoryLimit(); return nil })
	case EntryRecover:
		return applyJSON(body, func(r Recovery) error {
			c.recover(r)
			// The survivor may be the one node that has made an edit, and would now be a majority. The error says only
			// that the cluster keeps no settings.
			_ = m.changeSettings(keptsettings.Change{Op: keptsettings.OpCancel})
			links.DropAll(&m.core.Data) // Entries may have been lost, so a link no longer tells what has run.
			m.core.Pops = nil
			if s := m.core.Slots; s == nil || s.Fenced {
				m.feeds().Break(m.beginTx())
			}
			return m.applyStep(slots.Step{Op: slots.OpFence, Incarnation: r.Incarnation}, nil)
		})
	case EntryVoid:
		if len(body) == 0 { // A proxy that learned that its command has not run would send it again, and kill all nodes.
			links.DropAll(&m.core.Data)
		}
		return nil
	case EntryForget:
		c.retire(c.members[string(body)].Instance)
		delete(c.members, string(body))
		m.publishMemoryLimit()
		return nil
	}
	return ErrEntryVersion
}

// applyJSON decodes the body of an entry and passes it to apply.
func applyJSON[T any](body []byte, apply func(T) error) error {
	var v T
	if err := json.Unmarshal(body, &v); err != nil {
		return corruptEntry(err)
	}
	return apply(v)
}

func (m *machine) beginTerm(index uint64, l TermStart) {
	c := &m.cluster
	if c.terms[0].Term == l.Term && c.terms[0].NodeID == l.NodeID {
		return // the leader repeated an entry that it thought was lost
	}
	c.terms[1], c.terms[0] = c.terms[0], termStart{Term: l.Term, Index: index, NodeID: l.NodeID, Import: c.currentImport()}
	c.terms[1].Import = nil
	m.core.Events.QueueNotice(command.EventTerm)
	m.core.UnblockAll()
}

func (c *clusterState) recover(r Recovery) {
	c.ID = r.ClusterID
	if r.Voters == nil || len(*r.Voters) == 0 || c.Level < release.LevelZones {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(c.members)) {
		mem := c.members[id]
		mem.Standby = !slices.Contains(*r.Voters, id)
		c.members[id] = mem
		if mem.Standby && mem.Zone != "" && c.Level >= release.LevelServerIDs && !slices.Contains(c.lostZones, mem.Zone) {
			c.lostZones = append(c.lostZones, mem.Zone)
		}
	}
	for _, mem := range c.sortedMembers() {
		c.noteVoterZone(mem)
	}
}

func (c *clusterState) noteVoterZone(mem Member) {
	if !mem.Standby {
		c.lostZones = slices.DeleteFunc(c.lostZones, func(zone string) bool { return zone == mem.Zone })
	}
}

// IsLostZone reports whether a recovery has taken the votes from a zone. Nodes that join there are standbys, even if
// the zone's former members have been removed.
func (m *machine) IsLostZone(zone string) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Contains(m.cluster.lostZones, zone)
}

func (c *clusterState) setMember(mem Member) {
	if old := c.members[mem.ID]; old.Instance != mem.Instance {
		c.retire(old.Instance)
	}
	c.members[mem.ID] = mem.At(c.Level)
	c.noteVoterZone(mem)
}

// retiredMax limits how many retired instances are remembered.
const retiredMax = 1024

// retire records that a data directory was abandoned, so that it cannot rejoin beside the node's new one.
func (c *clusterState) retire(instance string) {
	if instance == "" || slices.Contains(c.retired, instance) {
		return
	}
	c.retired = append(c.retired, instance)
	if len(c.retired) > retiredMax {
		c.retired = slices.Clone(c.retired[1:])
	}
}

// Retired reports whether the data directory with this instance id has been removed or replaced.
func (m *machine) Retired(instance string) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Contains(m.cluster.retired, instance)
}

// applyGenesis initializes the cluster. Successive leaders may both propose a genesis, so only the first counts.
func (m *machine) applyGenesis(g Genesis) error {
	if m.cluster.ID != "" || g.ClusterID == "" || g.Databases < 1 || g.Databases > DatabasesMax {
		return nil
	}
	if err := m.maxLevel.Check(g.Level); err != nil {
		return err
	}
	m.cluster.redisVersion = g.RedisVersion
	m.setLevel(g.Level)
	m.cluster.ID = g.ClusterID
	m.cluster.Databases = g.Databases
	m.core.Hash = store.HashKey{K0: g.HashKey0, K1: g.HashKey1}
	m.core.DBs = engine.NewDatabases(g.Databases)
	m.upgradeSettings()
	if g.Settings != nil {
		_ = m.changeSettings(*g.Settings) // A cluster without them is better than no cluster.
	}
	return nil
}

// Cluster returns the cluster's replicated metadata.
func (m *machine) Cluster() Cluster {
	m.mu.RLock()
	defer m.mu.RUnlock()
	c := &m.cluster
	out := Cluster{
		ID: c.ID, Databases: c.Databases, Members: c.sortedMembers(),
		ReplID: replID(c.ID, c.terms[0]), ReplID2: noReplID, ReplOffset2: -1,
		LeadTerm: c.terms[0].Term, LeadID: c.terms[0].NodeID,
	}
	if c.terms[1].Index != 0 {
		out.ReplID2, out.ReplOffset2 = replID(c.ID, c.terms[1]), int64(c.terms[0].Index)
	}
	return out
}

func (c *clusterState) sortedMembers() []Member {
	out := slices.AppendSeq([]Member{}, maps.Values(c.members)) // never nil: snapshots have [], not null
	slices.SortFunc(out, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// Member returns the metadata of one node.
func (m *machine) Member(id string) (Member, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	mem, ok := m.cluster.members[id]
	return mem, ok
}

const noReplID = "0000000000000000000000000000000000000000"

// replID derives a replication id that is equal on all nodes and changes with each term.
func replID(clusterID string, l termStart) string {
	sum := sha1.Sum(fmt.Appendf(nil, "%s/%d/%d", clusterID, l.Term, l.Index))
	return hex.EncodeToString(sum[:])
}
