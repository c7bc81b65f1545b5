package life

import (
	"cmp"
	"hash/fnv"
	"net"
	"slices"
	"strings"
)

// Memory is what a node keeps of its life across restarts. It is stored as JSON (docs/internals/FORMATS.md). Releases
// before 1.2.0 ignore it.
type Memory struct {
	// Address is where the node last ran as a member that had a leader, or as a sole voter that was free to lead.
	Address Address `json:"address,omitzero"`
	// Join is the Settings.JoinDigest of the last start, or 0 if that is not known.
	Join Digest `json:"join,omitempty"`
	// Shunned has the members' former addresses, which a node that may be a clone does not call. They become Left once no
	// member has one. The log still tells of them, so a node that joins has to shun them until it has caught up.
	Shunned []Digest `json:"shunned,omitempty"`
	Left    []Digest `json:"left,omitempty"`
	// SetApart is set if the node runs at a new address, and an operator has since left it no other node to ask.
	SetApart bool `json:"set_apart,omitempty"`
	// Known has the client addresses at which the cluster has had members, oldest first. KeepsKnown is false if release
	// 1.2.0, which keeps no such list, has run last.
	Known      []Digest `json:"known,omitempty"`
	KeepsKnown bool     `json:"keeps_known,omitempty"`
	// DeniedBy is a join address that has refused the login of this empty node, and has not answered it since.
	DeniedBy string `json:"denied_by,omitempty"`
	// LevelMax, unless it is 0, is the level of the oldest founder, above which the new cluster must not rise until all
	// founders have joined.
	LevelMax uint32 `json:"level_max,omitempty"`

	// The other fields hold for the cluster with this id. A recovery changes the id, and so ends them.
	ClusterID string `json:"cluster_id,omitempty"`
	// Removed is set if a leader has said that the node is no member, and no leader has been heard since.
	Removed bool `json:"removed,omitempty"`
	// Original is where the sole voter leads of which this node is a clone.
	Original string `json:"original,omitempty"`
	// Contested is set if the sole voter has met a twin at its new address, and has not led there since.
	Contested bool `json:"contested,omitempty"`
	// OutgrownAt is a node that has shown that the cluster has gone on beyond this sole voter's data.
	OutgrownAt string `json:"outgrown_at,omitempty"`
}

// Address is where a node runs.
type Address struct {
	Peer   string `json:"peer,omitempty"`
	Client string `json:"client,omitempty"`
	// Machine is an address of the machine, if the other two may stay the same on another machine. Loopback addresses
	// do, and so does the stored address of a peer port that a join has opened (docs/adr/0082).
	Machine string `json:"machine,omitempty"`
}

// differsFrom compares only the parts that are known of the earlier address.
func (a Address) differsFrom(earlier Address) bool {
	return a != Address{cmp.Or(earlier.Peer, a.Peer), cmp.Or(earlier.Client, a.Client), cmp.Or(earlier.Machine, a.Machine)}
}

// hosts returns the address without its ports.
func (a Address) hosts() Address { return Address{hostOf(a.Peer), hostOf(a.Client), a.Machine} }

func hostOf(addr string) string {
	if colon := strings.LastIndexByte(addr, ':'); colon >= 0 {
		return addr[:colon]
	}
	return addr
}

// Digest stands for a text. A stored value has a limit that the addresses of a large cluster would exceed.
type Digest uint32

// DigestOf never returns 0.
func DigestOf(text string) Digest {
	h := fnv.New32a()
	_, _ = h.Write([]byte(text)) // A hash never fails.
	return Digest(max(h.Sum32(), 1))
}

// moved reports whether the node runs at another address than where it last ran as a member.
func (f *Facts) moved() bool { return f.Settings.Address.differsFrom(f.Memory.Address) }

// FormerAddrs returns the client addresses that a sole voter has had, if it runs at another now. Its original runs
// there if it is a clone. An unused directory is as good as an empty one, so any number of machines may boot from its
// image.
func (f *Facts) FormerAddrs() (addrs []string) {
	m, now := &f.Memory, f.Settings.Address
	if f.Directory.Contents != Used || m.SetApart || len(m.Shunned) > 0 {
		return nil
	}
	_, port, err := net.SplitHostPort(m.Address.Client)
	if err != nil {
		return nil
	}
	if m.Address.Client != now.Client {
		addrs = append(addrs, m.Address.Client)
	}
	if net.ParseIP(m.Address.Machine) != nil && m.Address.Machine != now.Machine {
		addrs = append(addrs, net.JoinHostPort(m.Address.Machine, port))
	}
	return slices.Compact(addrs)
}

// Remember returns what the node must store before it carries out the verdict on these facts.
func Remember(f *Facts, v Verdict) Memory {
	m := f.Memory
	switch f.Stage {
	case Starting:
		m.rememberStart(f)
	case Running:
		m.rememberCluster(f, v)
		m.rememberFounding(f, v)
		m.rememberMembers(f)
		m.rememberShunned(f)
	}
	return m
}

// Shuns reports whether the node must not call an address.
func (m *Memory) Shuns(addr Digest) bool { return slices.Contains(m.Shunned, addr) }

// ShunsInReplay reports whether a restarted node must not call an address yet. Its snapshot may be from before the
// members left that address, and so name the original of a clone as a member.
func (f *Facts) ShunsInReplay(addr Digest) bool {
	return !f.Directory.Replayed && slices.Contains(f.Memory.Left, addr) && !slices.Contains(f.Directory.MemberAddrs, addr)
}

// Bequest returns the addresses that a node must shun if it joins this one's cluster.
func (f *Facts) Bequest() []Digest {
	if len(f.Memory.Shunned) > 0 {
		return f.Memory.Shunned
	}
	inUseAgain := func(addr Digest) bool { return slices.Contains(f.Directory.MemberAddrs, addr) }
	return slices.DeleteFunc(slices.Clone(f.Memory.Left), inUseAgain)
}

// PartsFromOriginals reports whether a starting node is meant for a cluster of clones, and so must not call the other
// shards where it has known them. They would take its shard to have moved, and send their clients to the clones.
//
// A node that has merely moved has a new address too, and its join may be out of date. But nobody has just edited that
// join so that it names none of the members.
func PartsFromOriginals(f *Facts) bool {
	s := &f.Settings
	return f.joinEdited() && !s.JoinNamesMember && (f.onNewHost() || f.moved() && !s.NamesOthers)
}

func (f *Facts) joinEdited() bool {
	return f.Memory.Join != 0 && f.Memory.Join != f.Settings.JoinDigest
}

// onNewHost is false if only the ports are new.
func (f *Facts) onNewHost() bool {
	return f.Settings.Address.hosts().differsFrom(f.Memory.Address.hosts())
}

func (f *Facts) shunsAMember() bool {
	return slices.ContainsFunc(f.Directory.MemberAddrs, f.Memory.Shuns)
}

// rememberStart keeps the clones of stopped machines among themselves. Such a clone would otherwise call the members
// that it knows, and take its original's place.
func (m *Memory) rememberStart(f *Facts) {
	s := &f.Settings
	if f.joinEdited() {
		m.SetApart = f.moved() && !s.NamesOthers
		switch {
		case !s.NamesOthers && !s.NamesOnlyItself, s.JoinNamesMember:
			m.Shunned = nil
		case f.onNewHost():
			m.Shunned, m.Left = f.Directory.MemberAddrs, nil
		}
	}
	m.Join = s.JoinDigest
	// A cluster may have shrunk under release 1.2.0. With a recovery, an operator has given all other nodes up.
	recovered := m.ClusterID != "" && m.ClusterID != f.Directory.ClusterID
	if (!m.KeepsKnown || recovered) && f.Directory.Contents == Used {
		m.know(s.JoinAddrs...)
	}
	m.KeepsKnown = true
	if m.ClusterID != f.Directory.ClusterID {
		m.ClusterID, m.Removed, m.Original, m.Contested, m.OutgrownAt = "", false, "", false, ""
	}
}

func (m *Memory) rememberShunned(f *Facts) {
	switch {
	case len(m.Shunned) == 0:
	case f.Others.ReachesShunned:
		m.Shunned = nil
	case !f.Raft.Loading && !f.shunsAMember():
		m.Shunned, m.Left = nil, m.Shunned
	}
}

// rememberMembers notes the addresses whose silence will not make the node wait as a sole voter. Join may know a member
// by another name than the one that it announces. So all its addresses count once the node has had another voter, which
// is all that the wait is about.
func (m *Memory) rememberMembers(f *Facts) {
	s, r := &f.Settings, &f.Raft
	if r.Members > 1 && !r.Sole {
		m.know(s.JoinAddrs...)
	}
	if !r.Led {
		return
	}
	m.know(f.Directory.ClientAddrs...)
	m.know(f.Others.MemberAddrs...)
	if own := DigestOf(s.Address.Client); slices.Contains(s.JoinAddrs, own) { // It may stay in join after a move.
		m.know(own)
	}
}

// knownMax holds two addresses for each of 64 members, and keeps a Memory within the limit of a stored value.
const knownMax = 128

func (m *Memory) know(addrs ...Digest) {
	for _, addr := range addrs {
		if !slices.Contains(m.Known, addr) {
			m.Known = append(slices.Clip(m.Known[max(0, len(m.Known)-knownMax+1):]), addr)
		}
	}
}

func (m *Memory) rememberCluster(f *Facts, v Verdict) {
	r := &f.Raft
	m.ClusterID = f.Directory.ClusterID
	m.Removed = m.ClusterID != "" && (r.Removed || m.Removed && !r.Led)
	switch v.State {
	case Clone:
		m.Original = cmp.Or(m.Original, f.Others.Twin)
	case Outgrown:
		m.OutgrownAt = cmp.Or(m.OutgrownAt, f.Others.OutgrownAt)
	}
	m.Contested = v.State == Contested || m.Contested && v.Holds
	if !r.Sole || !f.hasOthersToAsk() {
		m.Original = ""
		m.OutgrownAt = ""
	}
	// A sole voter stores its address before it leads. After a crash it would otherwise take itself for a clone.
	leadsAlone := r.Sole && !v.Holds
	if r.Led && !r.Loading && !r.Removed || leadsAlone {
		m.Address, m.SetApart = f.Settings.Address, false
	}
}

func (m *Memory) rememberFounding(f *Facts, v Verdict) {
	o := &f.Others
	switch {
	case f.Raft.Members > 0, o.Asked && !slices.Contains(o.Silent, m.DeniedBy):
		m.DeniedBy = ""
	}
	if v.State == Denied {
		m.DeniedBy = cmp.Or(m.DeniedBy, o.DeniedBy)
	}
	switch {
	case v.Action == Begin:
		m.LevelMax = o.LevelMax
	case f.Raft.Members >= f.Settings.Expect:
		m.LevelMax = 0
	}
}
