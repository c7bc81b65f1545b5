package simtest

import (
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
)

// Copy is a snapshot of a member's volume.
type Copy struct {
	disk *Disk
	book cluster.BookState
}

// CopyDisk takes a snapshot of the member's volume, whether its process runs or not.
func (m *Member) CopyDisk() Copy { return Copy{m.Disk().Copy(), load(&m.mu, &m.book)} }

// PutBack kills the process and replaces the volume with a copy. The checker still counts the entries that the replaced
// volume had synced.
func (m *Member) PutBack(c Copy) {
	m.Crash()
	s, replaced := m.sim, &Member{ID: m.ID, disk: m.Disk()}
	s.mu.Lock()
	s.retired = append(s.retired, replaced)
	s.mu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disk, m.book = c.disk.Copy(), c.book
	s.trace.add("the disk of %s is put back from a copy", m.ID)
}

// ForgetProgress erases what the member remembers of the others, as if it had not heard from them. It must be down.
func (m *Member) ForgetProgress() {
	d := m.Disk()
	s := savedProgress(d)
	s.Progress = nil
	_ = d.SaveProgress(s)
}

// AllExpose reports whether every other member has saved a memory of m that shows c to be an old copy.
func (m *Member) AllExpose(c Copy) bool {
	epoch := savedProgress(c.disk).Epoch
	last, _ := c.disk.Log().LastIndex()
	if snapshots, _ := c.disk.Snapshots().List(); len(snapshots) > 0 {
		last = max(last, snapshots[0].Index)
	}
	return !slices.ContainsFunc(m.sim.Members(), func(o *Member) bool {
		p := savedProgress(o.Disk()).Progress[m.ID]
		return o != m && (p.Instance != c.disk.Instance() || p.Epoch < epoch || p.Epoch == epoch && p.Index <= last)
	})
}

// oldCopyPatience is how long oldCopyFault waits for its node to catch up.
const oldCopyPatience = time.Minute

// oldCopyFault puts a node's disk back by some seconds, often while the leader is down and another node is behind. The
// operator only says so if the other members cannot know.
func oldCopyFault(s *Sim) {
	m := s.randomMember()
	if !s.removeLost() || !s.toleratesFailure() {
		return
	}
	c := m.CopyDisk()
	s.pause()
	s.pause()
	var down []*Member
	crash := func(o *Member) {
		if o != nil && o != m && s.Rand(3) != 0 {
			s.withLifecycleLock(o, o.Crash)
			down = append(down, o)
		}
	}
	crash(s.follower())
	s.pause()
	crash(s.Leader())
	s.withLifecycleLock(m, func() {
		m.OldCopy = !m.AllExpose(c)
		m.PutBack(c)
		s.ensureStarted(m)
	})
	for _, o := range down {
		s.withLifecycleLock(o, func() { s.ensureStarted(o) })
		s.pause()
		s.pause()
	}
	// Until the node has caught up, the cluster has one copy less than it seems.
	for end := time.Now().Add(oldCopyPatience); time.Now().Before(end); time.Sleep(monitorInterval) {
		if now := savedProgress(m.Disk()); now.Behind == "" && now.Epoch > savedProgress(c.disk).Epoch {
			s.withLifecycleLock(m, func() { m.OldCopy = false })
			return
		}
		s.shareAddresses()
	}
}

// hasOldCopy reports whether a member has not yet recovered from an old copy.
func (s *Sim) hasOldCopy() bool {
	return slices.ContainsFunc(s.Members(), func(m *Member) bool { return savedProgress(m.Disk()).Behind != "" })
}
