// Package addrbook tracks the latest Raft address of each node. Addresses come from the log and, sooner, from the
// nodes' own announcements, so a cluster whose nodes have moved can elect the leader that then logs the new addresses.
//
// The node updates the book and the transport reads it, from any goroutine. The node also persists it, because after a
// restart no entry is applied until there is a leader. Every address is only a hint: peers still have to authenticate.
package addrbook

import (
	"cmp"
	"fmt"
	"maps"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// Book maps node IDs to their latest Raft addresses. It is safe for concurrent use.
type Book struct {
	mu        sync.RWMutex
	nodes     map[string]Entry
	index     uint64        // see State
	wasMember bool          // see WasMember
	changed   chan struct{} // see Changed
}

// Entry is what is known about one node's address.
type Entry struct {
	Addr string `json:"addr"`
	// Stamp orders a node's own announcements, however they are relayed: each process of a node has a greater stamp
	// than the previous one. It is 0 if the address came from the log.
	Stamp int64 `json:"stamp,omitempty"`
	// Logged is the address in the log as of State.Index, if any.
	Logged string `json:"logged,omitempty"`
	// Resp is the node's client address in the log, for tools that look for members.
	Resp string `json:"resp,omitempty"`
}

// State is the form in which a book is stored and gossiped.
type State struct {
	// Index is the log index that the book reflects. Earlier entries, which a restart replays, are ignored.
	Index uint64           `json:"index"`
	Nodes map[string]Entry `json:"nodes"`
}

// New returns an empty book.
func New() *Book {
	return &Book{nodes: make(map[string]Entry), changed: make(chan struct{}, 1)}
}

// EntriesMax limits how many nodes peers can make a book remember.
const EntriesMax = 1024

// Load restores the state saved by an earlier process of the node self. It must be called before any other method.
func (b *Book) Load(self string, s State) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.index, b.wasMember = s.Index, s.Nodes[self].Logged != ""
	for id, e := range s.Nodes {
		if id != "" && e.Addr != "" && len(b.nodes) < EntriesMax {
			b.nodes[id] = e
		}
	}
}

// State returns a copy of the book's contents.
func (b *Book) State() State {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return State{Index: b.index, Nodes: maps.Clone(b.nodes)}
}

// Changed returns a channel that receives a value when the book has unsaved changes.
func (b *Book) Changed() <-chan struct{} { return b.changed }

// setLocked updates an entry, or adds it unless the book is full.
func (b *Book) setLocked(id string, e Entry) {
	old, known := b.nodes[id]
	if id == "" || e.Addr == "" || old == e || !known && len(b.nodes) >= EntriesMax {
		return
	}
	b.nodes[id] = e
	b.changedLocked()
}

func (b *Book) changedLocked() {
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

// Set records an address at which the node was reached, or which an operator supplied.
func (b *Book) Set(id, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.nodes[id]
	e.Addr = addr
	b.setLocked(id, e)
}

// SetAnnounced records the address that a node has announced for itself.
func (b *Book) SetAnnounced(id, addr string, stamp int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.nodes[id]
	e.Addr, e.Stamp = addr, stamp
	b.setLocked(id, e)
}

// Merge adopts the entries of a peer's book that come from a later announcement or a later log index.
func (b *Book) Merge(self string, peer State) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, s := range peer.Nodes {
		e, known := b.nodes[id]
		ahead := peer.Index > b.index && s.Logged != e.Logged
		if id == self || known && (s.Stamp < e.Stamp || s.Stamp == e.Stamp && !ahead) {
			continue
		}
		e.Addr, e.Stamp = s.Addr, s.Stamp
		b.setLocked(id, e)
	}
}

// SetSelf records this node's own address and returns the stamp of this process. That is the current time, unless the
// clock has gone back.
func (b *Book) SetSelf(self, addr string, nowMillis int64) int64 {
	b.mu.Lock()
	stamp := max(nowMillis, b.nodes[self].Stamp+1)
	b.mu.Unlock()
	b.SetAnnounced(self, addr, stamp)
	return stamp
}

// SyncWithLog adopts addresses that have changed in the log and drops removed members. An address announced since the
// last change is kept, because it is about to be logged. The caller must read index after members.
func (b *Book) SyncWithLog(self string, members []fsm.Member, index uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if index < b.index {
		return // the log is being replayed after a restart
	}
	b.index = index
	in := make(map[string]bool, len(members))
	for _, m := range members {
		in[m.ID] = true
		e := b.nodes[m.ID]
		e.Resp = m.RespAddr
		if e.Logged != m.RaftAddr {
			// An announced address beats a placeholder, and the first record that a node without a saved book replays.
			announced := e.Addr != e.Logged && m.RaftAddr == Placeholder(m.ID) || e.Logged == "" && e.Stamp != 0
			e.Logged = m.RaftAddr
			if m.ID != self && !announced {
				e.Addr = m.RaftAddr
			}
		}
		b.setLocked(m.ID, e)
	}
	for id, e := range b.nodes {
		if !in[id] && e.Logged != "" && id != self {
			delete(b.nodes, id)
			b.changedLocked()
		}
	}
}

// SetIfAbsent adds an address for a node that has none.
func (b *Book) SetIfAbsent(id, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, known := b.nodes[id]; !known {
		b.setLocked(id, Entry{Addr: addr})
	}
}

// Delete removes a node.
func (b *Book) Delete(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, known := b.nodes[id]; known {
		delete(b.nodes, id)
		b.changedLocked()
	}
}

// Resolve returns the latest address of a server, falling back to the one in Raft's configuration.
func (b *Book) Resolve(s raft.Server) string {
	return cmp.Or(b.Addr(string(s.ID)), string(s.Address))
}

// Addr returns a node's address, or "" if it is unknown.
func (b *Book) Addr(id string) string {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.nodes[id].Addr
}

// WasMember reports whether an earlier process of this node saw its own membership committed.
func (b *Book) WasMember() bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.wasMember
}

// ServerAddr implements raft.ServerAddressProvider.
func (b *Book) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if addr := b.Addr(serverid.Name(id)); addr != "" {
		return raft.ServerAddress(addr), nil
	}
	return "", fmt.Errorf("no address known for node %s", id)
}

// Placeholder returns the address that is recorded for a member whose own was taken over. It cannot be dialed.
func Placeholder(id string) string { return "unknown (" + id + ")" }
