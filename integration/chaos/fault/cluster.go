package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
)

// AwaitTimeout is how long a healed cluster may take to settle before it counts as stuck.
const AwaitTimeout = 60 * time.Second

// secret authenticates the nodes to each other.
const secret = "the nodes of one chaos run"

// Options configure Start.
type Options struct {
	// Binary is the program under test, Dir the directory for data and logs.
	Binary, Dir string
	// ToolBinary runs the operator's commands. It defaults to Binary.
	ToolBinary string
	// Nodes is the size of each shard, which faults may change temporarily.
	Nodes int
	// Shards is the number of shards. Up to 1 means a cluster without other shards.
	Shards int
	// Tags are the hash tags, with their braces, whose slots Migrate moves.
	Tags []string
	// Flags are passed to every node at every start.
	Flags []string
	// Zones, if there are any, are given to the nodes of each shard in turn.
	Zones []string
	// ZoneRoundTrip, unless it is 0, spreads the nodes over ZoneCount places that are so far apart. It needs Isolated.
	ZoneRoundTrip time.Duration
	// Standalone gives each node a standalone port and the HTTP API; see Shards.StandaloneAddr.
	Standalone bool
	// Secured gives the nodes TLS, a password and AppUser.
	Secured bool
	// Tuned gives all nodes but the first of each cluster harmful settings, which the log must overrule.
	Tuned bool
	// Isolated gives each node its own network namespace. The program must have been started by Isolated.
	Isolated bool
	// Disk is the file system for the data directories.
	Disk Disk
	// MemoryLimit is each node's limit in bytes, or 0 for none.
	MemoryLimit int64
	// Log receives progress messages. It may be nil.
	Log func(format string, args ...any)
}

// Cluster is one Raft cluster, some of whose nodes may be down.
type Cluster struct {
	o   Options
	ctx context.Context
	net network
	wg  sync.WaitGroup // the goroutines that wait for processes

	shards    *Shards
	shard     string // the id of this shard, if there are others
	fillerKey string // a key whose slot never leaves this shard
	founder   string // the id of its first node
	recovered bool   // a fault has recovered it, so it has a new generation

	mu    sync.Mutex
	nodes []*Node // the intended members
	exits []Exit
}

// Node is a cluster member. Its ID and directory outlive its processes, until it is removed.
type Node struct {
	ID, RespAddr, RaftAddr string

	c     *Cluster
	dir   string // data directory
	netns string // network namespace, named after the node that first used it
	ip    string
	disk  *Volume // nil for a plain directory
	flags []string
	proc  *process // guarded by the cluster's lock
	zone  string
	// passingFlags are passed at each start until the cluster has settled. The cluster's lock guards them.
	passingFlags []string
}

// add creates and starts a node. The first one bootstraps the cluster, and later ones join it.
func (c *Cluster) add() (*Node, error) {
	zone := ""
	if len(c.o.Zones) > 0 {
		zone = c.o.Zones[len(c.Nodes())%len(c.o.Zones)]
	}
	return c.addIn(zone)
}

// addIn is like add, with a zone and the flags that the node has until the cluster has settled.
func (c *Cluster) addIn(zone string, flags ...string) (*Node, error) {
	number := int(c.shards.created.Add(1))
	n := &Node{ID: "n" + strconv.Itoa(number), c: c, zone: zone, passingFlags: flags}
	n.netns = n.ID
	var err error
	if n.ip, n.RespAddr, n.RaftAddr, err = c.net.add(n.netns, number); err != nil {
		return nil, err
	}
	if err := n.provision(); err != nil {
		return nil, errors.Join(err, c.net.remove(n.netns))
	}
	if len(c.Nodes()) == 0 {
		n.flags = []string{"--bootstrap"}
		c.founder = n.ID
	}
	c.mu.Lock()
	c.nodes = append(c.nodes, n)
	c.mu.Unlock()
	return n, n.Launch()
}

// provision gives a new node an empty disk and the addresses to join.
func (n *Node) provision() (err error) {
	mount := filepath.Join(n.c.o.Dir, n.ID)
	n.disk, err = newVolume(n.c.o.Disk, mount)
	n.dir = filepath.Join(mount, "data")
	n.flags = n.c.joinFlags(n)
	return err
}

// retire kills a removed node and deletes its data and network namespace. Its log file is kept.
func (c *Cluster) retire(n *Node) error { return errors.Join(c.destroy(n), c.net.remove(n.netns)) }

// destroy kills a node and deletes its data, but leaves its addresses for a replacement.
func (c *Cluster) destroy(n *Node) error {
	n.Kill9()
	c.mu.Lock()
	c.nodes = others(c.nodes, n)
	c.mu.Unlock()
	mount := filepath.Join(c.o.Dir, n.ID)
	return errors.Join(n.disk.Close(), os.RemoveAll(mount), os.RemoveAll(mount+ImageSuffix), os.RemoveAll(n.earlyDir()))
}

// Nodes returns the intended members, including those that are down.
func (c *Cluster) Nodes() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// Addrs returns the RESP addresses of all nodes.
func (c *Cluster) Addrs() []string {
	var out []string
	for _, n := range c.Nodes() {
		out = append(out, n.RespAddr)
	}
	return out
}

// Exits returns the process exits that the harness did not request.
func (c *Cluster) Exits() []Exit {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.exits)
}

// Up lists the nodes that run and are not paused.
func (c *Cluster) Up() []*Node {
	return slices.DeleteFunc(c.Nodes(), func(n *Node) bool { return !n.Running() || n.paused() })
}

// Revive keeps restarting the nodes that are down until all of them answer.
func (c *Cluster) Revive(ctx context.Context) error {
	return await(ctx, AwaitTimeout, "all nodes are back", func() bool {
		all := true
		for _, n := range c.Nodes() {
			if !n.Running() {
				if err := n.Launch(); err != nil {
					c.o.Log("%v", err)
				}
			}
			if _, err := n.Do("PING"); err != nil {
				all = false
			}
		}
		return all
	})
}

// Close stops all nodes and releases their disks and networks. A node that does not exit cleanly is an error. Logs and
// data are kept.
func (c *Cluster) Close() error {
	nodes := c.Nodes()
	errs := []error{inParallel(nodes, func(n *Node) error { return errors.Join(n.Continue(), n.Term()) })}
	c.wg.Wait()
	for _, n := range nodes {
		errs = append(errs, n.disk.Close(), c.net.remove(n.netns))
	}
	return errors.Join(errs...)
}

// snapshotFlags make log compaction and snapshot installation happen within a run of a few minutes.
var snapshotFlags = []string{"--snapshot-threshold", "2000", "--snapshot-interval", "5", "--trailing-logs", "1000"}

func (n *Node) args() []string {
	args := []string{"server", "--node-id", n.ID, "--data-dir", n.dir, "--masterauth", secret, "--enable-debug-command", "yes"}
	if !n.c.joinsOpenPeerPorts() {
		args = append(args, "--raft-addr", n.RaftAddr)
	}
	args = append(args, launcher.DirFlags(n.dir)...)
	if n.zone != "" {
		args = append(args, "--zone", n.zone)
	}
	return slices.Concat(args, n.portFlags(), snapshotFlags, n.c.archiveFlags(), n.c.o.Flags, n.tunedFlags(), n.flags, n.passingFlags)
}

// joinsOpenPeerPorts reports whether the nodes go without raft-addr, as in a tutorial for Redis. That needs machines of
// their own, and other nodes that join. Secured clusters keep the setting, so that both ways meet the faults.
func (c *Cluster) joinsOpenPeerPorts() bool { return c.o.Isolated && c.o.Nodes > 1 && !c.o.Secured }

func (n *Node) logPath() string { return filepath.Join(n.c.o.Dir, n.ID+".log") }

func (n *Node) String() string { return fmt.Sprintf("%s (%s)", n.ID, n.RespAddr) }
