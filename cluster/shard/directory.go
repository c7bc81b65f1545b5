package shard

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// directory holds the newest ShardInfo of each shard, and builds the routing table from them and from the applied
// state. Its lock is taken under the machine's, so nothing that takes the machine's lock may be called while it is
// held.
type directory struct {
	state func() *slots.State
	self  func() slots.Node // stands in for this shard's nodes until its leader has written a ShardInfo
	// former returns the last state of a cluster that is no longer a shard.
	former func() *slots.State
	view   atomic.Pointer[view]
	// unsaved signals any change of the ShardInfos, and unsavedAddrs one that matters for finding a shard.
	unsaved, unsavedAddrs chan struct{}

	mu          sync.Mutex
	cluster     string
	infos       map[string]*slots.ShardInfo // as their leaders wrote them, this shard's included
	digest      uint64                      // of the versions of all ShardInfos
	unreachable []string                    // sorted; replaced, never modified
	foreign     foreignAddrs
	unheard     map[string]bool // the shards that this node still waits for after its start
	contacts    map[string]*contact
}

// view is a routing table and the state that it was built for.
type view struct {
	state    *slots.State
	table    *slots.RoutingTable
	replaced chan struct{}
}

func newDirectory(state func() *slots.State, self func() slots.Node) *directory {
	d := &directory{
		state: state, self: self, unsaved: make(chan struct{}, 1), unsavedAddrs: make(chan struct{}, 1),
		infos: map[string]*slots.ShardInfo{}, contacts: map[string]*contact{}, unheard: map[string]bool{},
		former: func() *slots.State { return nil },
	}
	d.view.Store(&view{replaced: make(chan struct{})})
	return d
}

// table returns the routing table for the applied state.
func (d *directory) table() *slots.RoutingTable {
	if v := d.view.Load(); v.state == d.state() {
		return v.table
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch v, s := d.view.Load(), d.state(); {
	case v.state == s:
	case v.state != nil && s != nil && v.state.Revision == s.Revision: // a batch or a sweep, which changes no route
		d.publishLocked(s, v.table)
	default:
		d.rebuildLocked()
	}
	return d.view.Load().table
}

func (d *directory) publishLocked(s *slots.State, b *slots.RoutingTable) {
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
		if d.former() != nil {
			trySignal(d.unsaved)
		}
		return
	}
	own := newInfo(&s.Report, []slots.Node{d.self()})
	if written := d.infos[s.Shard]; written != nil && len(written.Nodes) > 0 {
		own.Term, own.Serial, own.Nodes = written.Term, written.Serial, written.Nodes
		own.ClusterID = written.ClusterID
	}
	infos := append(make([]*slots.ShardInfo, 0, 1+len(d.infos)), own)
	for id, p := range d.infos {
		switch peer, listed := s.Peers[id]; {
		case peer.Removed:
			d.digest ^= hashInfo(p)
			delete(d.infos, id)
			delete(d.unheard, id)
			trySignal(d.unsaved)
		case listed:
			if _, down := slices.BinarySearch(d.unreachable, id); down {
				p = new(*p)
				p.Unreachable = true
			}
			infos = append(infos, d.foreign.hide(p))
		}
	}
	table := slots.NewRoutingTable(s.Cluster, s.Shard, infos, d.view.Load().table)
	table.Starting = len(d.unheard) > 0 && !s.Removed
	d.publishLocked(s, table)
}

// learn keeps the ShardInfos that are newer than the known ones. They may arrive before the log lists their shards.
func (d *directory) learn(clusterID string, infos ...*slots.ShardInfo) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s, changed := d.state(), false
	for _, p := range infos {
		if p == nil || s != nil && (s.Peers[p.Shard].Removed || isReplaced(p, s)) {
			continue
		}
		old := d.infos[p.Shard]
		if !versionOf(p).after(versionOf(old)) || old == nil && len(d.infos) >= slots.ShardsMax {
			continue
		}
		d.infos[p.Shard], d.cluster, changed = p, clusterID, true
		d.digest ^= hashInfo(old) ^ hashInfo(p)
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

// last returns the applied state, also if the cluster is no longer a shard.
func (d *directory) last() *slots.State { return cmp.Or(d.state(), d.former()) }

// clusterID returns the id of the cluster of shards, or "". A node may remember one that its applied state lacks,
// because it has just started or because its log was cut back.
func (d *directory) clusterID() string {
	if s := d.last(); s != nil {
		return s.Cluster
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cluster
}

// others returns the ids of the shards other than self. Like clusterID, it falls back to the saved ShardInfos.
func (d *directory) others(self string) []string {
	if s := d.state(); s != nil {
		return s.Others()
	}
	former := d.former()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.versions())), func(id string) bool {
		return id == self || former != nil && former.Peers[id].Removed
	})
}

func (d *directory) info(shard string) *slots.ShardInfo {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.infos[shard]
}

func (d *directory) versions() map[string]infoVersion {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make(map[string]infoVersion, len(d.infos))
	for id, p := range d.infos {
		all[id] = versionOf(p)
	}
	return all
}

// infosAfter returns the ShardInfos that the holder of the given versions lacks, and the digest of all ShardInfos.
func (d *directory) infosAfter(have map[string]infoVersion) (infos []*slots.ShardInfo, digest uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, p := range d.infos {
		if versionOf(p).after(have[id]) {
			infos = append(infos, p)
		}
	}
	return infos, d.digest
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

// adoptMarks takes over what the leader has found out about the other shards.
func (d *directory) adoptMarks(unreachable []string, foreign foreignAddrs) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.Equal(d.unreachable, unreachable) || !maps.EqualFunc(d.foreign, foreign, slices.Equal) {
		d.unreachable, d.foreign = unreachable, foreign
		d.rebuildLocked()
	}
}
