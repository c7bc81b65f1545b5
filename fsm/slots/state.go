package slots

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// ShardsMax limits the shards that a cluster has had, removed ones included.
const ShardsMax = 4096

// ShardID returns the id of the shard that a Raft cluster forms. A recovery does not change it.
func ShardID(raftClusterID string) string {
	id, _, _ := strings.Cut(raftClusterID, ".")
	return id
}

// State is what one shard's log says about slots. A nil State is that of a cluster without other shards.
//
// The shard serves the keys of Owned. Keys of any other slot are hidden: they belong to Import, to one of Releases or
// Copies, or to Garbage.
type State struct {
	Report
	// Joined is set once every other shard knows this one. Only then may it import, so a recovery cannot overlook it.
	Joined bool `json:"joined,omitempty"`
	// Garbage has the slots whose keys must still be deleted.
	Garbage Set `json:"garbage,omitzero"`
	// Migrations are the requests to bring slots to this shard, oldest first.
	Migrations []Migration `json:"migrations,omitempty"`
	// Answers has, while the shard is fenced, what the other shards held when they acknowledged the fence.
	Answers map[string]*Claims `json:"answers,omitempty"`
	// Lost has the slots that the shard took over empty when a fence ended, because nobody had their keys. Before
	// cluster level 13 it has only those of the last fence, and from then on all since an operator's fence.
	Lost Set `json:"lost,omitzero"`
	// Tentative is set from a tentative OpFound until the first other shard is known.
	Tentative bool `json:"tentative,omitempty"`
	// Plain is set after OpUnshard. The cluster then behaves as if it had no State. See applyPlain.
	Plain bool `json:"plain,omitempty"`
}

// Report is the part of a shard's state that other shards act on.
type Report struct {
	// Cluster is the id of the first shard. It identifies the set of shards, even after that shard is removed.
	Cluster string `json:"cluster"`
	Shard   string `json:"shard"`
	Revision
	// Recovery is the incarnation at which the shard was last recovered from a survivor. Peers ignore reports with a
	// lower one, which come from its former cluster or from a rival recovery.
	Recovery uint64 `json:"recovery,omitempty"`
	Claims
	// Peers has the other shards by id.
	Peers map[string]Peer `json:"peers,omitempty"`
	// Import is the move that brings slots to this shard. There is at most one at a time.
	Import *Import `json:"import,omitempty"`
	// Releases are the moves whose slots this shard has given up, and whose outcome it does not know yet.
	Releases []Release `json:"releases,omitempty"`
	// Removed is set once the shard has left the cluster. That is final.
	Removed bool `json:"removed,omitempty"`
}

// Revision orders the states of one shard.
type Revision struct {
	// Incarnation rises each time the shard may have lost the end of its log. See NewIncarnation.
	Incarnation uint64 `json:"age"`
	// Version rises with each step that matters to other shards.
	Version uint64 `json:"version"`
}

// Compare returns a negative number if r is older than o, and a positive one if it is newer.
func (r Revision) Compare(o Revision) int {
	return cmp.Or(cmp.Compare(r.Incarnation, o.Incarnation), cmp.Compare(r.Version, o.Version))
}

// Claims are the slots that a shard has a claim to.
type Claims struct {
	Owned Set `json:"owned"`
	// Epoch rises when the shard gains slots, to more than the epoch of their previous owner. Of two shards that have
	// owned a slot, the later one therefore has the higher epoch, as with Redis's configEpoch.
	Epoch uint64 `json:"epoch"`
	// Fenced is set while a shard that went back in time waits for the others. It then owns nothing, and Copies says of
	// which slots it has the keys.
	Fenced bool   `json:"fenced,omitempty"`
	Copies []Copy `json:"copies,omitempty"`
}

// Peer is what a shard's log knows of another shard. Its Revision is zero if it was only named by a third one.
type Peer struct {
	Revision
	Recovery uint64 `json:"recovery,omitempty"`
	Fenced   bool   `json:"fenced,omitempty"`
	Removed  bool   `json:"removed,omitempty"`
	// KnowsUs is set once the peer has listed this shard.
	KnowsUs bool `json:"knows_us,omitempty"`
	// Released is StartRevision of the last move that this shard has released to the peer.
	Released Revision `json:"released,omitzero"`
	// Handover is this shard's version after its last release to the peer, end of such a release, or last batch from
	// the peer. PeerHandover is the peer's Handover, as far as this shard has acted on it. A shard that is put back
	// from a copy reaches its old versions again by any steps, but these only by dealing with the peer.
	Handover     uint64 `json:"handover,omitempty"`
	PeerHandover uint64 `json:"peer_handover,omitempty"`
	// Skipped is set if an operator ended this shard's fence without the peer's answer.
	Skipped bool `json:"skipped,omitempty"`
}

// Owns reports whether the shard serves a slot.
func (s *State) Owns(slot int) bool { return s == nil || s.Owned.Has(slot) }

// Others returns the ids of the other shards that have not been removed, in order.
func (r *Report) Others() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.Peers)), func(id string) bool { return r.Peers[id].Removed })
}

// clone returns a copy that a step may modify. Import and the elements of Answers stay shared, and must be replaced.
func (s *State) clone() *State {
	c := *s
	c.Peers, c.Answers = maps.Clone(s.Peers), maps.Clone(s.Answers)
	c.Releases, c.Copies, c.Migrations = slices.Clone(s.Releases), slices.Clone(s.Copies), slices.Clone(s.Migrations)
	return &c
}

func (s *State) setPeer(id string, p Peer) {
	if s.Peers == nil {
		s.Peers = map[string]Peer{}
	}
	s.Peers[id], s.Tentative = p, s.Tentative && p.Removed
}

// gain makes the shard the owner of slots whose previous owner had the given epoch.
func (s *State) gain(set Set, epoch uint64) {
	s.Owned, s.Epoch = s.Owned.Union(set), max(s.Epoch, epoch)+1
}

func (s *State) discard(set Set) { s.Garbage = s.Garbage.Union(set) }
