package join

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// Member is a node with an open data directory, on its way into a cluster or already there.
type Member struct {
	*Joiner
	dir *storage.Dir
	// process tells this node's own answer from that of a twin.
	process string
	// committedAtStart is that of cluster.ClusterStatus.
	committedAtStart uint64
	callers          *callers
	mark             *mark
	former           formerData
	// Check sets these, and Attach the next.
	book *cluster.AddressBook
	host Host
	node Node

	// facts and the fields up to wake belong to the goroutine that decides.
	facts life.Facts
	// answers are those that facts.Others sums up.
	answers []life.Answer
	// The node has listened for calls since began, and has last known a leader at ledAt.
	began, ledAt time.Time
	idConfirmed  bool
	// inUse is set once the node's cluster is known to have had a write or a second member.
	inUse bool
	wake  chan struct{}

	// published is a copy of facts, for all goroutines.
	published atomic.Pointer[life.Facts]
	successor atomic.Pointer[string] // see NotePeer
	joins     joinRequests
	// stored is the Memory on the disk. An operator's join changes its Shunned, so storing guards all changes.
	stored  atomic.Pointer[life.Memory]
	storing sync.Mutex

	stop    context.CancelFunc
	running sync.WaitGroup
}

// memoryKey names a life.Memory in the stable store.
var memoryKey = []byte("Life")

// Open checks that a node may start on a data directory. The caller remains the directory's owner.
func (j *Joiner) Open(dir *storage.Dir) (*Member, error) {
	if err := dir.SettleRecovery(); err != nil {
		return nil, err
	}
	if err := checkIdentity(dir); err != nil {
		return nil, err
	}
	m := &Member{
		Joiner: j, dir: dir, process: rand.Text(), committedAtStart: dir.Committed(), former: formerData{dir: dir, log: j.log},
		facts: life.Facts{Stage: life.Starting, Settings: j.settings()}, wake: make(chan struct{}, 1), stop: func() {},
	}
	if err := m.readDirectory(); err != nil {
		return nil, err
	}
	// Only new ids are validated, so an existing node keeps working.
	if d := &m.facts.Directory; d.Contents == life.Empty && d.FormerPath == "" {
		if err := cluster.CheckID(j.cfg.Settings.NodeID); err != nil {
			return nil, fmt.Errorf("node-id %w", err)
		}
	}
	// The id is final once the node has state, and until then no cluster has taken it.
	if id := dir.Identity(); !id.HasState {
		if err := dir.SetServerID(string(serverid.New(id.NodeID, id.Instance))); err != nil {
			return nil, err
		}
	}
	m.publish()
	return m, nil
}

func (m *Member) readDirectory() (err error) {
	d, hasState := &m.facts.Directory, false
	if m.dir.Identity().HasState {
		if hasState, err = cluster.HasState(m.dir.Log(), m.dir.Stable(), m.dir.Snapshots()); err != nil {
			return err
		}
	}
	switch {
	case !hasState:
	case m.unused:
		d.Contents = life.Unused
	default:
		d.Contents = life.Used
	}
	if m.callers, err = loadCallers(m.dir.Stable()); err != nil {
		return err
	}
	if d.FormerPath = m.formerPath(); d.FormerPath != "" {
		d.Former = contentsOf(d.FormerPath)
	}
	// Such former data do not keep a founder from beginning a cluster, so the calls that they record must.
	if d.FormerPath != "" && d.Former != life.Used && !hasState && m.cfg.Settings.Expect > 1 {
		if err := m.callers.inherit(d.FormerPath); err != nil {
			return err
		}
	}
	m.listFormer()
	m.mark = readMark(m.cfg.MarkPath, m.cfg.Dir, d.Contents, m.log)
	stored, err := m.dir.Stable().Get(memoryKey)
	if err == nil && len(stored) > 0 {
		err = json.Unmarshal(stored, &m.facts.Memory)
	}
	if err != nil {
		return fmt.Errorf("read what this node remembers of its last start: %w", err)
	}
	m.stored.Store(new(m.facts.Memory))
	return nil
}

// checkIdentity refuses a directory that holds an interrupted recovery, has entries that the cluster has lost, or
// belongs to a cluster that was recovered without it.
func checkIdentity(dir *storage.Dir) error {
	id := dir.Identity()
	switch {
	case id.Recovering:
		return fmt.Errorf("%s: a recovery was interrupted; run it again: redoubt cluster recover %s", dir.Path(), dir.Path())
	case id.Fork != "":
		return fmt.Errorf("%s: %w", dir.Path(), &cluster.ForkError{Why: id.Fork})
	case id.SupersededBy != "":
		return fmt.Errorf("%s: %w", dir.Path(), &cluster.SupersededError{By: id.SupersededBy})
	}
	return nil
}

// remember stores what the facts and their verdict call for, and publishes the facts.
func (m *Member) remember(v life.Verdict) error {
	m.storing.Lock()
	defer m.storing.Unlock()
	m.facts.Memory.Shunned = m.stored.Load().Shunned
	next := life.Remember(&m.facts, v)
	if err := m.store(next); err != nil {
		return err
	}
	m.facts.Memory = next
	m.publish()
	return nil
}

// store must be called with storing held.
func (m *Member) store(next life.Memory) error {
	if reflect.DeepEqual(&next, m.stored.Load()) {
		return nil
	}
	encoded, _ := json.Marshal(next) // A Memory always encodes.
	if err := m.dir.Stable().Set(memoryKey, encoded); err != nil {
		return fmt.Errorf("store what this node must remember: %w", err)
	}
	m.stored.Store(&next)
	return nil
}

// inherit makes an empty node shun what the cluster that it asks to join has shunned. The log that it is about to copy
// lists the originals of those clones as members, and an original would take the node for one that joins.
func (m *Member) inherit(st *cluster.ClusterStatus) error {
	if st == nil || len(st.Members) == 0 {
		return nil
	}
	own := m.published.Load().Settings.Address
	m.storing.Lock()
	defer m.storing.Unlock()
	next := *m.stored.Load()
	next.Shunned = nil
	for _, digest := range st.Shunned {
		if addr := life.Digest(digest); addr != life.DigestOf(own.Peer) && addr != life.DigestOf(own.Client) {
			next.Shunned = append(next.Shunned, addr)
		}
	}
	return m.store(next)
}

func (m *Member) publish() { m.published.Store(new(m.facts)) }

// Verdict returns what the node is. It never blocks. A removal and a first configuration show at once, because an
// operator's next command may follow them within a moment.
func (m *Member) Verdict() life.Verdict {
	f := *m.published.Load()
	if f.Stage != life.Running {
		return life.Verdict{}
	}
	voters, nonVoters := m.node.Suffrage()
	f.Raft.Members = voters + nonVoters
	if !f.Raft.Removed && m.node.Removed() {
		f.Raft.Removed = true
		m.lookSoon() // Whoever hears of the removal may switch the machine off next, so it must be stored.
	}
	f.Join, _ = m.joins.facts()
	f.Directory.CalledBy, f.Directory.Marked = m.CalledBy(), m.mark.awaited() != ""
	return life.Decide(&f)
}

// Held implements cluster.Directory.Held.
func (m *Member) Held() bool { return m.published.Load().Raft.Held }

// AwaitsOthers implements cluster.Directory.AwaitsOthers.
func (m *Member) AwaitsOthers() bool { return m.published.Load().Raft.AwaitsOthers }

// LevelMax implements cluster.Directory.LevelMax.
func (m *Member) LevelMax() fsm.Level { return fsm.Level(m.published.Load().Memory.LevelMax) }

// Shuns reports whether the node must not call an address, because it may be a clone of a member that is known there.
func (m *Member) Shuns(addr string) bool {
	digest := life.DigestOf(addr)
	return m.stored.Load().Shuns(digest) || m.published.Load().ShunsInReplay(digest)
}

// Complete adds to the status with which this node answers what only the Member knows. A node whose unused directory
// counts as empty answers as an empty node does.
func (m *Member) Complete(st *cluster.ClusterStatus) {
	f, v := m.published.Load(), m.Verdict()
	if life.CountsAsEmpty(f, v) {
		// With a list of its own id alone, it keeps other dormant nodes from going on, and agrees with no founder.
		*st = cluster.ClusterStatus{NodeID: st.NodeID, Discovered: []string{st.NodeID}}
	}
	st.Process, st.SupportedLevel, st.Life = m.process, uint32(fsm.LevelNewest), string(v.State)
	for i, member := range st.Members {
		// Tools would go to that address, and change a clone's original, which has the same ids and secrets.
		if m.Shuns(member.RespAddr) && member.RespAddr != f.Settings.Address.Client {
			st.Members[i].RespAddr = ""
		}
	}
	if len(st.Members) == 0 {
		st.CalledBy, st.JoinFailure = m.CalledBy(), v.Text()
		return
	}
	if st.LeaderID == "" {
		st.CommittedAtStart = m.committedAtStart
	}
	if v.Standing == life.Refusing {
		st.Withheld = v.Text()
	}
	for _, addr := range f.Bequest() {
		st.Shunned = append(st.Shunned, uint32(addr))
	}
}

// withoutSelf returns addrs without this node's own.
func (m *Member) withoutSelf(addrs []string) []string {
	own := m.facts.Settings.Address.Client
	return slices.DeleteFunc(slices.Clone(addrs), func(a string) bool { return a == own })
}

// GiveWay records that an operator abandons this node's cluster, which may have a leader, for a later generation of it.
// The node must then stop with the returned cause.
func (m *Member) GiveWay(abandoned, successor string) (*cluster.SupersededError, error) {
	own := m.dir.Identity().ClusterID
	if own != abandoned {
		return nil, fmt.Errorf("node %s is not in cluster %s", m.cfg.Settings.NodeID, abandoned)
	}
	if !cluster.Supersedes(successor, own) {
		return nil, fmt.Errorf("cluster %s was not recovered from cluster %s", successor, own)
	}
	if err := m.dir.SetSuperseded(successor); err != nil {
		return nil, err
	}
	m.log.Warn("an operator has abandoned this node's cluster", "cluster", own, "for", successor)
	return &cluster.SupersededError{By: successor}, nil
}

// RecordFailure persists a fatal error that must also refuse the next start, which may reach no peer: the cluster was
// recovered without this node, the node is a copy of another, or it has entries that the cluster has lost. It ignores
// other errors.
func (m *Member) RecordFailure(err error) {
	if fork, ok := errors.AsType[*cluster.ForkError](err); ok {
		m.log.Error("the writes that the cluster has lost are kept", "in", m.dir.Path())
		if err := m.dir.SetFork(fork.Why); err != nil {
			m.log.Warn("failed to record that the data directory has writes that the cluster has lost", "err", err)
		}
	}
	if superseded, ok := errors.AsType[*cluster.SupersededError](err); ok {
		if err := m.dir.SetSuperseded(superseded.By); err != nil {
			m.log.Warn("failed to record that the cluster was recovered without this node", "err", err)
		}
	}
	if copied, ok := errors.AsType[*cluster.CopyError](err); ok {
		if err := m.dir.SetCopy(copied.Why); err != nil {
			m.log.Warn("failed to mark the data directory as a copy", "err", err)
		}
	}
}
