package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest/internal/simdisk"
)

// These faults are actions of an operator who does not check the cluster's health first.

// replaceFault destroys a node's disk and joins a new node with a different id at the same addresses. It does nothing
// until the previous victim has been removed, because until then an entry may be one copy short of a majority.
func replaceFault(s *Sim) {
	if !s.removeLost() || !s.toleratesFailure() {
		return
	}
	m := s.randomMember()
	var replacement *Member
	s.withLifecycleLock(m, func() { replacement = s.loseDisk(m) })
	s.withLifecycleLock(replacement, func() { s.ensureStarted(replacement) })
	s.pause()
	if s.removeLost() {
		_ = s.TryAdmin(cluster.AdminRequest{Op: cluster.OpJoin, Member: replacement.Self()}, faultAdminTimeout)
	}
}

// loseDisk retires m and returns its replacement, which is not yet started. The checker still counts the entries that
// the lost disk had synced.
func (s *Sim) loseDisk(m *Member) (replacement *Member) {
	m.Crash()
	raftAddr, respAddr := m.addresses()
	s.mu.Lock()
	defer s.mu.Unlock()
	m.retired = true
	s.members = slices.DeleteFunc(slices.Clone(s.members), func(o *Member) bool { return o == m })
	s.retired = append(s.retired, m)
	s.lost = m.ID
	replacement = s.newMemberLocked(fmt.Sprint("r", len(s.retired)))
	replacement.raftAddr, replacement.respAddr = raftAddr, respAddr
	s.trace.add("the disk of %s is lost; %s takes its place", m.ID, replacement.ID)
	return replacement
}

// removeLost removes the node that lost its disk from the cluster. It reports whether no such node remains.
func (s *Sim) removeLost() bool {
	id := load(&s.mu, &s.lost)
	if id == "" {
		return true
	}
	err := s.TryAdmin(cluster.AdminRequest{Op: cluster.OpRemove, Node: id}, faultAdminTimeout)
	if err != nil && !errors.Is(err, cluster.ErrNoSuchNode) {
		return false
	}
	if v := s.committedVoters(); v == nil || v[id] {
		return false
	}
	store(&s.mu, &s.lost, "")
	return true
}

// findAwaitedDisk starts the node that lost its disk again, if the others say that they wait for it, as guarantee 5
// allows. The other way on is a recovery, after which the checker could not demand every acknowledged write.
func (s *Sim) findAwaitedDisk() {
	id := load(&s.mu, &s.lost)
	awaits := func(m *Member) bool {
		n := m.Node()
		return n != nil && strings.Contains(n.Obstacle(), id)
	}
	if id == "" || !slices.ContainsFunc(s.Members(), awaits) {
		return
	}
	s.mu.Lock()
	var m *Member
	for _, o := range s.retired { // An earlier entry with that ID is a disk that an old copy has replaced.
		if o.ID == id {
			m = o
		}
	}
	m.retired, s.lost = false, ""
	s.members = append(slices.Clone(s.members), m)
	s.retired = slices.DeleteFunc(slices.Clone(s.retired), func(o *Member) bool { return o == m })
	s.mu.Unlock()
	s.trace.add("the disk of %s is found", id)
	m.Move("found") // The replacement has taken the former addresses.
	s.withLifecycleLock(m, func() { s.ensureStarted(m) })
}

// toleratesFailure reports whether the cluster keeps its quorum after losing any one voter.
func (s *Sim) toleratesFailure() bool { return !s.hasOldCopy() && len(s.committedVoters()) >= 3 }

// committedVoters returns the leader's voters, after proving with a write that their configuration is committed. It
// returns nil if there is no leader or the write fails.
func (s *Sim) committedVoters() map[string]bool {
	l, n := s.leaderNode()
	if n == nil {
		return nil
	}
	all := n.Voters()
	maps.DeleteFunc(all, func(_ string, votes bool) bool { return !votes })
	if l.Write("DEL", "nothing").Err != nil {
		return nil
	}
	return all
}

// swapFault restarts two nodes at each other's addresses.
func swapFault(s *Sim) {
	pair := s.shuffled()[:2]
	// a fixed lock order avoids deadlock
	slices.SortFunc(pair, func(a, b *Member) int { return cmp.Compare(a.ID, b.ID) })
	a, b := pair[0], pair[1]
	s.withLifecycleLock(a, func() {
		s.withLifecycleLock(b, func() {
			a.Crash()
			b.Crash()
			s.trace.add("%s and %s swap addresses", a.ID, b.ID)
			aRaft, aResp := a.addresses()
			a.MoveTo(b.addresses())
			b.MoveTo(aRaft, aResp)
			s.pause()
			s.ensureStarted(a)
			s.ensureStarted(b)
		})
	})
}

// rollFault gracefully restarts one node after another without waiting for them to catch up.
func rollFault(s *Sim) {
	for _, m := range s.shuffled() {
		s.withLifecycleLock(m, func() {
			ctx, cancel := context.WithTimeout(context.Background(), transferTimeout)
			defer cancel()
			_ = m.Stop(ctx)
			s.ensureStarted(m)
		})
		time.Sleep(s.Between(0, time.Second))
	}
}

// cloneFault starts a copy of a running node at different addresses, as when a machine is cloned or restored from a
// backup. The two are indistinguishable to a member that cannot reach the original (docs/adr/0036). So the clone runs
// only while the original does, the links are sound, and every member knows the original's address.
func cloneFault(s *Sim) {
	m := s.randomMember()
	s.withLifecycleLock(m, func() {
		original := m.process()
		if original == nil || !s.allKnowAddress(m) {
			return
		}
		voters, _ := original.node.Suffrage()
		if voters == 1 { // The copy of a sole voter elects itself, and needs no member that could refuse it.
			return
		}
		clone := m.clone()
		s.trace.add("a clone of %s starts, with %d voters", m.ID, voters)
		if clone.TryStart() == nil {
			_ = sleep(s.Between(50*time.Millisecond, 3*time.Second), nil, original.dead)
		}
		clone.Crash()
		s.trace.add("the clone of %s is gone", m.ID)
	})
}

func (s *Sim) allKnowAddress(m *Member) bool {
	addr, _ := m.addresses()
	return !slices.ContainsFunc(s.Members(), func(o *Member) bool {
		return o != m && load(&o.mu, &o.book).Nodes[m.ID].Addr != addr
	})
}

func (m *Member) clone() *Member {
	disk := simdisk.CopyFor("the clone of "+m.ID, m.Disk())
	m.mu.Lock()
	defer m.mu.Unlock()
	return &Member{
		ID: m.ID, sim: m.sim, lifecycle: make(chan struct{}, 1), Clock: &Clock{}, retired: true,
		raftAddr: m.Host() + ":raft-clone", respAddr: m.Host() + ":resp-clone", disk: disk, book: m.book,
	}
}

// faultAdminTimeout is how long a fault retries a membership change.
const faultAdminTimeout = 5 * time.Second

// membersMax bounds the growth of the cluster by joinFault.
const membersMax = 7

func joinFault(s *Sim) {
	if len(s.Members()) < membersMax {
		m := s.NewMember(fmt.Sprint("m", s.membersCreated()))
		s.withLifecycleLock(m, func() { s.ensureStarted(m) })
		_ = s.TryAdmin(cluster.AdminRequest{Op: cluster.OpJoin, Member: m.Self()}, faultAdminTimeout)
	}
}

func rejoinFault(s *Sim) {
	m := s.randomMember()
	if s.TryAdmin(cluster.AdminRequest{Op: cluster.OpRemove, Node: m.ID}, faultAdminTimeout) == nil {
		s.pause()
		s.rejoin(m, faultAdminTimeout)
	}
}

// rejoin adds a removed member back with an empty disk.
func (s *Sim) rejoin(m *Member, timeout time.Duration) {
	s.withLifecycleLock(m, func() {
		m.Crash()
		m.Wipe()
		s.ensureStarted(m)
	})
	_ = s.TryAdmin(cluster.AdminRequest{Op: cluster.OpJoin, Member: m.Self()}, timeout)
}

func demoteFault(s *Sim) {
	m := s.randomMember()
	if s.TryAdmin(cluster.AdminRequest{Op: cluster.OpDemote, Node: m.ID}, faultAdminTimeout) == nil {
		s.pause()
		_ = s.TryAdmin(cluster.AdminRequest{Op: cluster.OpPromote, Node: m.ID}, faultAdminTimeout)
	}
}

func moveFault(s *Sim) {
	m := s.randomMember()
	s.withLifecycleLock(m, func() {
		m.Crash()
		m.Move(fmt.Sprint(s.Rand(1 << 30)))
		s.pause()
		s.ensureStarted(m)
	})
}

// shareAddresses gives every node the addresses of all others. If all have moved at once, they cannot find each other
// without it.
func (s *Sim) shareAddresses() {
	for _, m := range s.Members() {
		for _, o := range s.Members() {
			if n := m.Node(); n != nil && o != m {
				n.AnnounceTo(o.Self().RaftAddr)
			}
		}
	}
}

// AdmitAll repairs the membership at the end of a run, as an operator would, and returns the number of members. It
// rejoins nodes that were removed or failed to join. It also points leaderless nodes to the leader, since a node may
// have been down while all addresses changed, including its own.
func (s *Sim) AdmitAll() int {
	s.T.Helper()
	s.WaitFor("the node without its disk to be removed", time.Minute, func() bool {
		if s.Leader() == nil {
			s.findAwaitedDisk()
			s.shareAddresses()
		}
		return s.removeLost()
	})
	for _, m := range s.Members() {
		s.WaitFor(m.ID+" to be a member", time.Minute, func() bool {
			l := s.Leader()
			if l == nil {
				s.shareAddresses()
				return false
			}
			n, own := l.Node(), m.Node()
			if n == nil || own == nil {
				return false
			}
			_, in := n.Voters()[m.ID]
			record, recorded := n.Machine().Member(m.ID)
			wiped := recorded && record.Instance != own.Self().Instance // while the leader was completing its join
			if in && !own.Removed() && !wiped {
				if id, _ := own.Leader(); id == "" {
					own.AnnounceTo(l.Self().RaftAddr)
					return false
				}
				return true
			}
			if in && s.TryAdmin(cluster.AdminRequest{Op: cluster.OpRemove, Node: m.ID}, faultAdminTimeout) != nil {
				return false // a member must not lose its data
			}
			s.rejoin(m, faultAdminTimeout)
			return false
		})
	}
	return len(s.Members())
}
