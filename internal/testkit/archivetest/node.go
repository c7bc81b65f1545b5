// Package archivetest has a log and a state machine without Raft, from which tests make archives.
package archivetest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
)

// Node is an upload.Node that applies each entry at once. Its log time is time.Now. It panics if an entry fails.
type Node struct {
	Machine *fsm.Machine
	upload.Effects

	mu    sync.Mutex
	log   []archive.Entry // all entries from index 1
	first uint64          // the entries before it count as compacted
	term  uint64
	grown chan struct{}
}

// NewNode returns a node with the first entry of a cluster.
func NewNode(clusterID string) *Node {
	n := newNode()
	n.AppendJSON(fsm.EntryInit, fsm.Genesis{ClusterID: clusterID, HashKey0: 1, Databases: 4, Level: release.LevelGuards})
	return n
}

func newNode() *Node { return &Node{Machine: fsm.New(), term: 1, grown: make(chan struct{})} }

// Copy returns another node with the entries up to an index, in the same term.
func (n *Node) Copy(index uint64) *Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := newNode()
	for _, e := range n.log[:index] {
		c.add(e)
	}
	c.term = n.term
	return c
}

// DigestAt returns the digest that the state had at an index.
func (n *Node) DigestAt(index uint64) string { return n.Copy(index).Machine.Digest() }

// Append applies an entry, and returns its index.
func (n *Node) Append(kind fsm.EntryKind, body []byte) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	header := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: kind, Time: n.LogTime(), Seed: rand.Uint64()})
	return n.add(archive.Entry{Term: n.term, Data: append(header, body...)})
}

// AppendJSON applies an entry whose body is JSON.
func (n *Node) AppendJSON(kind fsm.EntryKind, body any) uint64 {
	data, err := json.Marshal(body)
	if err != nil {
		panic(err)
	}
	return n.Append(kind, data)
}

// Do applies one entry with commands such as "SET a 1".
func (n *Node) Do(commands ...string) uint64 {
	var units []byte
	for _, c := range commands {
		units = command.AppendCall(units, 0, bytes.Split([]byte(c), []byte(" ")))
	}
	return n.Append(fsm.EntryCalls, units)
}

// Elect begins the next term with the entries that a leader writes first, and returns it.
func (n *Node) Elect() uint64 {
	const noop = 1 // raft.LogNoop
	n.mu.Lock()
	n.term++
	term := n.term
	n.add(archive.Entry{Term: term, Type: noop})
	n.mu.Unlock()
	n.AppendJSON(fsm.EntryTermStart, fsm.TermStart{Term: term, NodeID: "node"})
	return term
}

func (n *Node) add(e archive.Entry) uint64 {
	e.Index = uint64(len(n.log) + 1)
	changes := n.keyChanges()
	if err := e.Apply(n.Machine); err != nil {
		panic(err)
	}
	n.Record(e.Index, n.keyChanges() != changes)
	n.log = append(n.log, e)
	close(n.grown)
	n.grown = make(chan struct{})
	return e.Index
}

func (n *Node) keyChanges() uint64 {
	b := n.Machine.Begin()
	defer b.End()
	return b.KeyChanges()
}

// Compact removes all entries so far from the log.
func (n *Node) Compact() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.first = uint64(len(n.log) + 1)
}

// Applied implements upload.Node.
func (n *Node) Applied() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return uint64(len(n.log))
}

// Await implements upload.Node, for the next index at most.
func (n *Node) Await(index uint64) (<-chan struct{}, func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if index > uint64(len(n.log)) {
		return n.grown, func() {}
	}
	done := make(chan struct{})
	close(done)
	return done, func() {}
}

// Entry implements upload.Node.
func (n *Node) Entry(index uint64) (archive.Entry, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if index < n.first {
		return archive.Entry{}, upload.ErrCompacted
	}
	return n.log[index-1], nil
}

// Voids implements upload.Node. The body of its verdicts is the index.
func (n *Node) Voids(e archive.Entry) (index uint64) {
	if h, body, _ := e.Header(); h.Kind == fsm.EntryVoid {
		_ = json.Unmarshal(body, &index) // A stand-in has no body.
	}
	return index
}

// Void returns a copy of the node in which an entry has been made void.
func (n *Node) Void(index uint64) *Node {
	n.mu.Lock()
	log, c := slices.Clone(n.log), newNode()
	c.term = n.term
	n.mu.Unlock()
	h, _, _ := log[index-1].Header()
	h.Kind = fsm.EntryVoid
	log[index-1].Data = fsm.AppendEntryHeader(nil, h)
	for _, e := range log {
		c.add(e)
	}
	c.AppendJSON(fsm.EntryVoid, index)
	return c
}

// Snapshot implements upload.Node.
func (n *Node) Snapshot() (upload.Snapshot, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.Machine.Snapshot().WithoutPassword()
	return upload.Snapshot{Index: s.Index(), Time: n.Machine.Now(), Write: func(w io.Writer) error {
		_, err := s.WriteTo(w)
		return err
	}}, nil
}

// IDs implements upload.Node.
func (n *Node) IDs() (raft, shards string) {
	if s := n.Machine.Slots(); s != nil {
		shards = s.Cluster
	}
	return n.Machine.Cluster().ID, shards
}

// LogTime implements upload.Node.
func (n *Node) LogTime() int64 { return time.Now().UnixMilli() }

// ApplyTime implements upload.Node.
func (n *Node) ApplyTime() time.Duration { return 0 }

// Confirm implements upload.Node.
func (n *Node) Confirm() error { return nil }

// Members implements upload.Node.
func (n *Node) Members() (fsm.Member, []fsm.Member) {
	return fsm.Member{ID: "node", RespAddr: "host:6379"}, n.Machine.Cluster().Members
}

// KeptRetention implements upload.Node.
func (n *Node) KeptRetention() (_ time.Duration, kept bool) {
	return n.Machine.KeptSettings().Retention()
}

// HasRestored implements upload.Node.
func (n *Node) HasRestored() bool {
	_, last := n.Machine.Restoring()
	return last != nil
}

// KnowsShard implements upload.Node.
func (n *Node) KnowsShard(id string) bool {
	st := cmp.Or(n.Machine.Slots(), n.Machine.FormerSlots())
	if st == nil {
		return false
	}
	_, isPeer := st.Peers[id]
	return isPeer || id == st.Cluster
}
