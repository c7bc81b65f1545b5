package fault

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// Shards is the system under test: one Cluster, or several that share the slots and a network.
type Shards struct {
	// ProxyAddr, if the run has a proxy, returns its current address. It must be set before the first fault.
	ProxyAddr func() string

	o        Options
	net      network
	clusters []*Cluster
	created  atomic.Int32 // nodes ever created

	standalone sync.Map // StandaloneAddr by its argument, if the nodes share loopback

	audit auditCheck
	tls   *tls.Config // of the clients of a secured cluster

	queued     chan route             // Migrate offers the route of each new migration to Aim.
	aimed      route                  // belongs to the goroutine that begins faults
	moveMillis atomic.Int64           // the duration of the latest completed move
	password   atomic.Pointer[string] // see ConfigurePassword
	// final is the status in which Check found all migrations ended.
	final slots.Status
}

// route is the direction of a migration.
type route struct{ source, target *Cluster }

// Start starts all shards, waits until their nodes are voters, and spreads the slots evenly. The nodes run until Close
// or until this program exits. ctx bounds all waits.
func Start(ctx context.Context, o Options) (*Shards, error) {
	if o.Log == nil {
		o.Log = func(string, ...any) {}
	}
	s := &Shards{o: o, queued: make(chan route)}
	err := s.start(ctx)
	if err == nil && o.Secured {
		err = s.each(ctx, (*Cluster).addAppUser)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Shards) start(ctx context.Context) (err error) {
	s.net, err = newNetwork(s.o)
	if err == nil && s.o.Secured {
		err = errors.Join(s.makeCertificate(), s.writeUsers())
	}
	if err != nil {
		return err
	}
	for range max(1, s.o.Shards) {
		c := &Cluster{o: s.o, ctx: ctx, net: s.net, shards: s, fillerKey: fillerPrefix}
		s.clusters = append(s.clusters, c)
		for range s.o.Nodes {
			if _, err := c.add(); err != nil {
				return err
			}
		}
	}
	if err := s.each(ctx, (*Cluster).AwaitSettled); err != nil || !s.sharded() {
		return err
	}
	for i := range s.clusters {
		if err := s.addShard(ctx, i); err != nil {
			return err
		}
	}
	s.aimed = route{s.clusters[0], s.clusters[1]}
	if err := s.awaitIdle(ctx); err != nil {
		return err
	}
	return s.writeCargo(ctx)
}

// addShard makes a cluster a shard, and queues the migration of its share of the slots from the first one.
func (s *Shards) addShard(ctx context.Context, i int) error {
	first, c := s.clusters[0], s.clusters[i]
	share := testcluster.EvenSlots(i, len(s.clusters))
	staying := share.Minus(s.movingSlots())
	for n := 0; !staying.Has(slots.Of([]byte(c.fillerKey))); n++ {
		c.fillerKey = fillerPrefix + strconv.Itoa(n)
	}
	return retry(ctx, AwaitTimeout, "a cluster becomes a shard", func() error {
		n := c.Nodes()[0]
		st, err := n.shardStatus()
		c.shard = st.Self
		if err != nil || c == first {
			return err
		}
		via := first.Nodes()[0]
		if err := via.request(slots.Request{Action: slots.ActionAdd, RaftAddr: n.RaftAddr}); err != nil {
			return err
		}
		return via.request(route{first, c}.migration(i, share))
	})
}

func (s *Shards) sharded() bool { return len(s.clusters) > 1 }

// each calls do for all shards concurrently.
func (s *Shards) each(ctx context.Context, do func(*Cluster, context.Context) error) error {
	return inParallel(s.clusters, func(c *Cluster) error { return do(c, ctx) })
}

// collect concatenates a list over all shards.
func collect[T any](s *Shards, list func(*Cluster) []T) (out []T) {
	for _, c := range s.clusters {
		out = append(out, list(c)...)
	}
	return out
}

func (s *Shards) nodes() []*Node { return collect(s, (*Cluster).Nodes) }

// Addrs returns the RESP addresses of the nodes of all shards.
func (s *Shards) Addrs() []string { return collect(s, (*Cluster).Addrs) }

// Exits returns the process exits that the harness did not request.
func (s *Shards) Exits() []Exit { return collect(s, (*Cluster).Exits) }

// Settle restarts dead nodes, restores the membership, and waits until all nodes are healthy and the migrations that
// were pending have ended.
func (s *Shards) Settle(ctx context.Context) error {
	for _, step := range []func(*Cluster, context.Context) error{(*Cluster).Revive, (*Cluster).Restore, (*Cluster).AwaitSettled} {
		if err := s.each(ctx, step); err != nil {
			return err
		}
	}
	if !s.sharded() {
		return nil
	}
	return s.awaitPending(ctx)
}

// Close closes all shards.
func (s *Shards) Close() error {
	defer s.net.close()
	return inParallel(s.clusters, (*Cluster).Close)
}

// byID returns the cluster that forms a shard.
func (s *Shards) byID(shard string) *Cluster {
	return s.clusters[slices.IndexFunc(s.clusters, func(c *Cluster) bool { return c.shard == shard })]
}

// status asks a random node for the state of all shards, and returns that node too.
func (s *Shards) status() (slots.Status, *Node, error) {
	up := collect(s, (*Cluster).Up)
	if len(up) == 0 {
		return slots.Status{}, nil, errNoRunningNode
	}
	n := up[rand.IntN(len(up))]
	st, err := n.shardStatus()
	if err == nil && len(st.Shards) != len(s.clusters) {
		err = fmt.Errorf("%s knows %d of %d shards", n.ID, len(st.Shards), len(s.clusters))
	}
	return st, n, err
}

func (n *Node) shardStatus() (st slots.Status, err error) {
	v, err := n.Do("REDOUBT", "SHARDS", "STATUS")
	if err == nil {
		err = json.Unmarshal([]byte(v.Str), &st)
	}
	return st, err
}

func (n *Node) request(req slots.Request) error {
	text, err := json.Marshal(req)
	if err == nil {
		_, err = n.Do("REDOUBT", "SHARDS", "ADMIN", string(text))
	}
	return err
}
