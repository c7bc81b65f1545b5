package peerkey

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/transport"
)

// bookKey has the JSON of a peerRecord.
var bookKey = []byte("PeerKeys")

// peerRecord is what a node remembers of the other nodes through a restart. A record is never changed in place.
type peerRecord struct {
	// Ready names the nodes that have answered with stageReady and can prove this node's key. So a node that is down when
	// the cluster gets its first password keeps no port open.
	Ready []string `json:",omitempty"`
	// Own is this node's key once a peer may have been handed it. The key is then not renewed.
	Own []byte `json:",omitempty"`
	// Handed has the keys of the peers whose files this node cannot read, by nameOf.
	Handed map[string][]byte `json:",omitempty"`
}

func nameOf(peer transport.Identity) string { return peer.NodeID + "#" + peer.Instance }

func nameOfTarget(to transport.Target) string { return to.String() + "#" + to.Instance }

func (r *peerRecord) unready(nodes []transport.Target) []transport.Target {
	return slices.DeleteFunc(slices.Clone(nodes), func(to transport.Target) bool { return slices.Contains(r.Ready, nameOfTarget(to)) })
}

// peerBook keeps the peerRecord in the store. Reading never waits for the disk, because handshakes read.
type peerBook struct {
	store   Store
	writing sync.Mutex
	record  atomic.Pointer[peerRecord]
}

func openPeerBook(store Store) (*peerBook, error) {
	b, r := &peerBook{store: store}, new(peerRecord)
	value, err := store.Get(bookKey)
	if err == nil && len(value) > 0 {
		err = json.Unmarshal(value, r)
	}
	if err != nil {
		return nil, fmt.Errorf("read the keys of the peer port: %w", err)
	}
	b.record.Store(r)
	return b, nil
}

func (b *peerBook) get() *peerRecord { return b.record.Load() }

// update stores the record as edit leaves it, if edit returns true.
func (b *peerBook) update(edit func(*peerRecord) bool) error {
	b.writing.Lock()
	defer b.writing.Unlock()
	next := *b.get()
	if !edit(&next) {
		return nil
	}
	value, err := json.Marshal(next)
	if err == nil {
		err = b.store.Set(bookKey, value)
	}
	if err != nil {
		return fmt.Errorf("store the keys of the peer port: %w", err)
	}
	b.record.Store(&next)
	return nil
}

func (b *peerBook) keepOwn(key []byte) error {
	return b.update(func(r *peerRecord) bool {
		changed := key != nil && !bytes.Equal(r.Own, key)
		r.Own = key
		return changed
	})
}

func (b *peerBook) keepHanded(peer transport.Identity, key []byte) error {
	if handed := b.get().Handed; len(handed) >= knownMax && handed[nameOf(peer)] == nil {
		return errors.New("this node holds too many keys of other nodes")
	}
	return b.update(func(r *peerRecord) bool {
		if bytes.Equal(r.Handed[nameOf(peer)], key) {
			return false
		}
		handed := map[string][]byte{}
		maps.Copy(handed, r.Handed)
		handed[nameOf(peer)] = bytes.Clone(key)
		r.Handed = handed
		return true
	})
}

// keepReady adds the nodes that have become ready, and forgets those that are no longer among the others.
func (b *peerBook) keepReady(others, ready []transport.Target) error {
	return b.update(func(r *peerRecord) bool {
		var names []string
		for _, to := range others {
			if name := nameOfTarget(to); slices.Contains(ready, to) || slices.Contains(r.Ready, name) {
				names = append(names, name)
			}
		}
		r.Ready = names
		return len(ready) > 0
	})
}
