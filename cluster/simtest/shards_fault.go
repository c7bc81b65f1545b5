package simtest

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
)

// CutOneWay drops every message from one shard to another, until Net.Heal.
func (c *Shards) CutOneWay(from, to *Shard) {
	c.world.trace.add("%s cannot reach %s", from.Name, to.Name)
	for _, a := range from.Members() {
		for _, b := range to.Members() {
			c.Net.CutOneWay(a.Host(), b.Host())
		}
	}
}

// Cut drops every message between two shards, until Net.Heal.
func (c *Shards) Cut(a, b *Shard) {
	c.CutOneWay(a, b)
	c.CutOneWay(b, a)
}

// InjectFaults runs Sim.InjectFaults on all shards at once, and impairs the network between them too.
func (c *Shards) InjectFaults(d time.Duration, lists ...[]Fault) {
	var wg sync.WaitGroup
	for _, s := range c.All() {
		wg.Go(func() { s.InjectFaults(d, lists...) })
	}
	c.world.InjectFaults(d, []Fault{
		{"cut between shards", c.cutFault(c.Cut)}, {"cut one way between shards", c.cutFault(c.CutOneWay)},
		{"loss between shards", lossFault}, {"duplicates between shards", duplicateFault},
		{"slow network between shards", slowNetworkFault},
	})
	wg.Wait()
}

func (c *Shards) cutFault(cut func(a, b *Shard)) func(*Sim) {
	return func(world *Sim) {
		if a, b := c.randomShard(), c.randomShard(); a != b {
			cut(a, b)
		}
		world.pause()
		c.Net.Heal()
	}
}

// HealAll undoes every fault within and between the shards.
func (c *Shards) HealAll() {
	c.world.HealAll()
	for _, s := range c.All() {
		s.HealAll()
	}
}

// Image is a copy of a shard's disks at one moment. It can be used once.
type Image map[*Member]*Disk

// CopyDisks copies the disks while they stay in use.
func (s *Shard) CopyDisks() Image {
	s.trace.add("the disks are copied")
	image := Image{}
	for _, m := range s.Members() {
		image[m] = m.Disk().Copy()
	}
	return image
}

// PutBack kills the shard and replaces its disks with a copy. HealAll starts it again. Such a shard does not know that
// it is old, so the checker ignores its claims until it has fenced itself (docs/adr/0040).
func (s *Shard) PutBack(image Image) {
	s.rewind(image, math.MaxUint64)
	s.trace.add("the disks are put back")
}

// Recover kills the shard and recovers it, as the recover command does, from a survivor that has received nothing since
// the copy. The other members lose their disks. HealAll and AdmitAll bring them all back.
//
// If the shard is down, the survivor's disk may be a copy from another shard, which goes on running.
func (s *Shard) Recover(image Image, survivor *Member) {
	s.T.Helper()
	d, termKey := image[survivor], []byte("CurrentTerm")
	s.checker.adopt(d)
	d.Open()
	last := d.LastIndex()
	s.rewind(Image{survivor: d}, last+1)
	term, termErr := d.Stable().GetUint64(termKey)
	id := cluster.NextGeneration(d.ClusterID(), time.Now(), 0, s.entropy())
	self := raft.Server{ID: raft.ServerID(cmp.Or(survivor.Self().ServerID, survivor.ID)), Address: raft.ServerAddress(survivor.Self().RaftAddr)}
	entries, err := cluster.RecoveryEntries(last, term+1, time.Now().UnixMilli(), id, self)
	err = errors.Join(termErr, err, d.Stable().SetUint64(termKey, term+1), d.Log().StoreLogs(entries), d.SetClusterID(id))
	if err != nil {
		s.T.Fatal(err)
	}
	s.trace.add("recovered from %s at index %d", survivor.ID, last)
}

// adopt makes a copy of another cluster's disk the beginning of this checker's history.
func (ck *checker) adopt(d *Disk) {
	former := checkerOf(d)
	if former == ck {
		return
	}
	former.mu.Lock()
	entries := maps.Clone(former.entries)
	former.mu.Unlock()
	store(&ck.mu, &ck.entries, entries)
	d.Observer = ck
}

// rewind takes the shard and its checkers back to an image. Members that are not in it get empty disks.
func (s *Shard) rewind(image Image, trustedFrom uint64) {
	s.CrashAll()
	time.Sleep(time.Millisecond) // Checks of the old processes that are under way finish first.
	for _, m := range s.Members() {
		if d := image[m]; d != nil {
			store(&m.mu, &m.disk, d)
		} else {
			m.Wipe()
		}
	}
	s.checker.rewind(image)
	fresh := newReplay(trustedFrom)
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	fresh.expiries.former = s.replay.expiries.seen
	s.replay = fresh
}

// rewind forgets everything but the entries in an image, because later terms and indexes will be used again.
func (ck *checker) rewind(image Image) {
	ck.mu.Lock()
	defer ck.mu.Unlock()
	kept := map[entryID]entryRecord{}
	for _, d := range image {
		for _, e := range d.Entries() {
			at := entryID{e.Index, e.Term}
			kept[at] = ck.entries[at]
		}
	}
	ck.entries, ck.durableTo = kept, 0
	clear(ck.leaders)
	clear(ck.authors)
	clear(ck.votes)
	clear(ck.elections)
	clear(ck.applied)
	clear(ck.digests)
	clear(ck.voters)
}
