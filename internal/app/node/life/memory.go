package life

import (
	"cmp"
	"hash/fnv"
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
	// Shunned has the members' former addresses, which a node that may be a clone does not call.
	Shunned []Digest `json:"shunned,omitempty"`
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

// Remember returns what the node must store before it carries out the verdict on these facts.
func Remember(f *Facts, v Verdict) Memory {
	m := f.Memory
	switch f.Stage {
	case Starting:
		m.rememberStart(f)
	case Running:
		m.rememberCluster(f, v)
		m.rememberFounding(f, v)
		staysApart := slices.ContainsFunc(f.Directory.MemberAddrs, m.Shuns) && !f.Others.ReachesShunned
		if !staysApart {
			m.Shunned = nil
		}
	}
	return m
}

// Shuns reports whether the node must not call an address.
func (m *Memory) Shuns(addr Digest) bool { return slices.Contains(m.Shunned, addr) }

// rememberStart keeps the clones of stopped machines among themselves. Such a clone would otherwise call the members
// that it knows, and take its original's place. A node that has merely moved has a new address too, and its join may be
// out of date. But nobody has just edited that join so that it names none of the members.
func (m *Memory) rememberStart(f *Facts) {
	s := &f.Settings
	edited := m.Join != 0 && m.Join != s.JoinDigest
	switch {
	case !edited:
	case !s.NamesOthers && !s.NamesOnlyItself, s.JoinNamesMember:
		m.Shunned = nil
	case s.Address.hosts().differsFrom(m.Address.hosts()): // With new ports alone, the node is on the same machine.
		m.Shunned = f.Directory.MemberAddrs
	}
	m.Join = s.JoinDigest
	if m.ClusterID != f.Directory.ClusterID {
		*m = Memory{Address: m.Address, Join: m.Join, Shunned: m.Shunned, DeniedBy: m.DeniedBy, LevelMax: m.LevelMax}
	}
}

func (m *Memory) rememberCluster(f *Facts, v Verdict) {
	r := &f.Raft
	m.ClusterID = f.Directory.ClusterID
	m.Removed = m.ClusterID != "" && (r.Removed || m.Removed && !r.Led)
	switch v.State {
	case Clone:
		m.Original = cmp.Or(m.Original, f.Others.Twin)
	case Outgrown, Withdrawing:
		m.OutgrownAt = cmp.Or(m.OutgrownAt, f.Others.OutgrownAt)
	}
	m.Contested = v.State == Contested || m.Contested && v.Holds
	if !r.Sole || !f.Settings.NamesOthers {
		m.Original = ""
		m.OutgrownAt = ""
	}
	// A sole voter stores its address before it leads. After a crash it would otherwise take itself for a clone.
	leadsAlone := r.Sole && !v.Holds
	if r.Led && !r.Loading && !r.Removed || leadsAlone {
		m.Address = f.Settings.Address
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
