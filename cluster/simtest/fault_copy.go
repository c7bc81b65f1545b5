package simtest

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/rollback"
)

// Copy is a snapshot of a member's volume.
type Copy struct {
	disk *Disk
	book cluster.BookState
}

// CopyDisk takes a snapshot of the member's volume, whether its process runs or not.
func (m *Member) CopyDisk() Copy { return Copy{m.Disk().copy(), load(&m.mu, &m.book)} }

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
	m.disk, m.book = c.disk.copy(), c.book
	s.trace.add("the disk of %s is put back from a copy", m.ID)
}

// LoadProgress, SaveProgress, Committed and SaveCommitted keep hints as package storage does. They are never slow.
func (d *Disk) LoadProgress(v any) error {
	if saved := load(&d.mu, &d.progress); saved != nil {
		return json.Unmarshal(saved, v)
	}
	return nil
}

func (d *Disk) SaveProgress(v any) error {
	encoded, err := json.Marshal(v)
	if err == nil {
		store(&d.mu, &d.progress, encoded)
	}
	return err
}

func (d *Disk) Committed() uint64 { return load(&d.mu, &d.committed) }

func (d *Disk) SaveCommitted(index uint64) error {
	store(&d.mu, &d.committed, index)
	return nil
}

func (d *Disk) savedProgress() (s rollback.State) {
	_ = d.LoadProgress(&s) // SaveProgress has encoded it.
	return s
}

// ForgetProgress erases what the member remembers of the others, as if it had not heard from them. It must be down.
func (m *Member) ForgetProgress() {
	d := m.Disk()
	s := d.savedProgress()
	s.Progress = nil
	_ = d.SaveProgress(s)
}

// AllExpose reports whether every other member has saved a memory of m that shows c to be an old copy.
func (m *Member) AllExpose(c Copy) bool {
	epoch := c.disk.savedProgress().Epoch
	last, _ := c.disk.Log().LastIndex()
	if snapshots, _ := c.disk.Snapshots().List(); len(snapshots) > 0 {
		last = max(last, snapshots[0].Index)
	}
	return !slices.ContainsFunc(m.sim.Members(), func(o *Member) bool {
		p := o.Disk().savedProgress().Progress[m.ID]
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
		if now := m.Disk().savedProgress(); now.Behind == "" && now.Epoch > c.disk.savedProgress().Epoch {
			s.withLifecycleLock(m, func() { m.OldCopy = false })
			return
		}
		s.shareAddresses()
	}
}

// hasOldCopy reports whether a member has not yet recovered from an old copy.
func (s *Sim) hasOldCopy() bool {
	return slices.ContainsFunc(s.Members(), func(m *Member) bool { return m.Disk().savedProgress().Behind != "" })
}
