package shard

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// directory holds the newest page of each shard, and builds the book from them and from the applied state. Its lock is
// taken under the machine's, so nothing that takes the machine's lock may be called while it is held.
type directory struct {
	state func() *slots.State
	self  func() slots.Node // stands in for this shard's nodes until its leader has written a page
	view  atomic.Pointer[view]
	// unsaved signals any change of the pages, and unsavedAddrs one that matters for finding a shard.
	unsaved, unsavedAddrs chan struct{}

	mu          sync.Mutex
	cluster     string
	pages       map[string]*slots.Page // as their leaders wrote them, this shard's included
	digest      uint64                 // of the versions of all pages
	unreachable []string               // sorted; replaced, never modified
	contacts    map[string]*contact
}

// view is a book and the state that it was built for.
type view struct {
	state    *slots.State
	book     *slots.Book
	replaced chan struct{}
}

func newDirectory(state func() *slots.State, self func() slots.Node) *directory {
	d := &directory{
		state: state, self: self, unsaved: make(chan struct{}, 1), unsavedAddrs: make(chan struct{}, 1),
		pages: map[string]*slots.Page{}, contacts: map[string]*contact{},
	}
	d.view.Store(&view{replaced: make(chan struct{})})
	return d
}

// book returns the book for the applied state.
func (d *directory) book() *slots.Book {
	if v := d.view.Load(); v.state == d.state() {
		return v.book
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch v, s := d.view.Load(), d.state(); {
	case v.state == s:
	case v.state != nil && s != nil && v.state.Revision == s.Revision: // a batch or a sweep, which changes no route
		d.publishLocked(s, v.book)
	default:
		d.rebuildLocked()
	}
	return d.view.Load().book
}

func (d *directory) publishLocked(s *slots.State, b *slots.Book) {
	close(d.view.Swap(&view{s, b, make(chan struct{})}).replaced)
}

// notify wakes the goroutines that wait for a change.
func (d *directory) notify() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.rebuildLocked()
}

func (d *directory) rebuildLocked() {
	s := d.state()
	if s == nil {
		d.publishLocked(nil, nil)
		return
	}
	own := newPage(&s.Report, []slots.Node{d.self()})
	if written := d.pages[s.Shard]; written != nil {
		own.Term, own.Serial, own.Nodes = written.Term, written.Serial, written.Nodes
	}
	pages := append(make([]*slots.Page, 0, 1+len(d.pages)), own)
	for id, p := range d.pages {
		switch peer, listed := s.Peers[id]; {
		case peer.Removed:
			d.digest ^= hashPage(p)
			delete(d.pages, id)
			trySignal(d.unsaved)
		case listed:
			if _, down := slices.BinarySearch(d.unreachable, id); down {
				p = new(*p)
				p.Unreachable = true
			}
			pages = append(pages, p)
		}
	}
	d.publishLocked(s, slots.NewBook(s.Cluster, s.Shard, pages, d.view.Load().book))
}

// learn keeps the pages that are newer than the known ones. They may arrive before the log lists their shards.
func (d *directory) learn(clusterID string, pages ...*slots.Page) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s, changed := d.state(), false
	for _, p := range pages {
		if p == nil || s != nil && s.Peers[p.Shard].Removed {
			continue
		}
		old := d.pages[p.Shard]
		if !versionOf(p).after(versionOf(old)) || old == nil && len(d.pages) >= slots.ShardsMax {
			continue
		}
		d.pages[p.Shard], d.cluster, changed = p, clusterID, true
		d.digest ^= hashPage(old) ^ hashPage(p)
		if leader := p.Leader(); leader != nil {
			d.contactLocked(p.Shard).setLeader(targetOf(leader))
		}
		if !slices.Equal(targetsOf(old), targetsOf(p)) {
			trySignal(d.unsavedAddrs)
		}
	}
	if changed {
		d.rebuildLocked()
		trySignal(d.unsaved)
	}
}

// clusterID returns the id of the cluster of shards, or "". A node may remember one that its applied state lacks,
// because it has just started or because its log was cut back.
func (d *directory) clusterID() string {
	if s := d.state(); s != nil {
		return s.Cluster
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cluster
}

// others returns the ids of the shards other than self. Like clusterID, it falls back to the saved pages.
func (d *directory) others(self string) []string {
	if s := d.state(); s != nil {
		return s.Others()
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.versions())), func(id string) bool { return id == self })
}

func (d *directory) page(shard string) *slots.Page {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.pages[shard]
}

func (d *directory) versions() map[string]pageVersion {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make(map[string]pageVersion, len(d.pages))
	for id, p := range d.pages {
		all[id] = versionOf(p)
	}
	return all
}

// pagesAfter returns the pages that the holder of the given versions lacks, and the digest of all pages.
func (d *directory) pagesAfter(have map[string]pageVersion) (pages []*slots.Page, digest uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, p := range d.pages {
		if versionOf(p).after(have[id]) {
			pages = append(pages, p)
		}
	}
	return pages, d.digest
}

func (d *directory) summary() (digest uint64, unreachable []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.digest, d.unreachable
}

// markUnreachable sets or clears the mark of one shard, and reports whether that changed it.
func (d *directory) markUnreachable(shard string, down bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch i, marked := slices.BinarySearch(d.unreachable, shard); {
	case marked == down:
		return false
	case down:
		d.unreachable = slices.Insert(slices.Clone(d.unreachable), i, shard)
	default:
		d.unreachable = slices.Delete(slices.Clone(d.unreachable), i, i+1)
	}
	d.rebuildLocked()
	return true
}

// setUnreachable adopts the leader's marks.
func (d *directory) setUnreachable(shards []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(d.unreachable, shards) {
		d.unreachable = shards
		d.rebuildLocked()
	}
}
