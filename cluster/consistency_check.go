package cluster

import (
	"encoding/json"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// consistencyChecker detects replicas that have diverged, which only a bug or faulty hardware can cause. The leader
// periodically logs a checkpoint. Every node snapshots its state there, hashes it in the background and sends the
// digest to the others. A mismatch is reported until a later checkpoint matches again (docs/adr/0027).
type consistencyChecker struct {
	n *Node

	snapshots    chan *fsm.Snapshot // holds the newest checkpoint that is not hashed yet
	checkpointAt atomic.Int64       // when one was last applied or attempted, in Unix nanoseconds

	mu          sync.Mutex
	own         digest
	peerDigests map[string]digest // each member's newest digest
	diverged    map[string]uint64 // diverged members, and the last checkpoint that showed it
}

// digest is the request of methodDigest: the hash of a node's state at a checkpoint.
type digest struct {
	Index uint64 `json:"index"`
	Sum   string `json:"sum"`
}

// peerDigestsMax limits the members whose digests are kept.
const peerDigestsMax = 1024

func newConsistencyChecker(n *Node) *consistencyChecker {
	c := &consistencyChecker{n: n, snapshots: make(chan *fsm.Snapshot, 1), peerDigests: make(map[string]digest), diverged: make(map[string]uint64)}
	c.checkpointAt.Store(n.started.UnixNano())
	return c
}

// checkpoint logs a checkpoint if one is due. The leader calls it several times a second.
func (c *consistencyChecker) checkpoint() {
	if c.n.cfg.CompareInterval == nil {
		return
	}
	every, now := c.n.cfg.CompareInterval(), c.n.cfg.Clock.Now()
	if every <= 0 || now.Sub(time.Unix(0, c.checkpointAt.Load())) < every {
		return
	}
	c.checkpointAt.Store(now.UnixNano())
	if !c.applicable() {
		return
	}
	if err := c.n.applyRaw(fsm.EntryCompare, nil, c.n.LogTime()); err != nil {
		c.n.log.Info("skipped a consistency check", "err", err)
	}
}

// applicable reports whether there are other members and all run this version. An unknown kind of entry would stop an
// older node.
func (c *consistencyChecker) applicable() bool {
	all := c.n.machine.Cluster().Members
	return len(all) > 1 && !slices.ContainsFunc(all, func(m fsm.Member) bool { return m.Version != c.n.cfg.Version })
}

// submit queues the snapshot of the newest checkpoint. It replaces one that is not hashed yet, because a node
// that catches up passes many checkpoints.
func (c *consistencyChecker) submit(s *fsm.Snapshot) {
	c.checkpointAt.Store(c.n.cfg.Clock.Now().UnixNano())
	select {
	case <-c.snapshots:
	default:
	}
	c.snapshots <- s // cannot block: this is the only sender
}

// run hashes checkpoints until the node closes.
func (c *consistencyChecker) run() {
	for {
		select {
		case s := <-c.snapshots:
			sum := s.Digest(func(w io.Writer) io.Writer {
				return pacer.NewWriter(w, pacerHost{c.n})
			})
			if c.n.isStopping() { // the digest may be incomplete
				return
			}
			if sum != "" { // Otherwise the data were replaced meanwhile.
				c.broadcast(digest{s.Index(), sum})
			}
		case <-c.n.closing:
			return
		}
	}
}

// broadcast records this node's digest and sends it to the others.
func (c *consistencyChecker) broadcast(d digest) {
	c.mu.Lock()
	c.own = d
	c.compareLocked()
	c.mu.Unlock()
	body, err := json.Marshal(d)
	if err != nil {
		return
	}
	deadline := c.n.cfg.Clock.Now().Add(callTimeout)
	for s := range c.n.others(c.n.configuration().Servers) {
		// A lost digest is harmless: both sides compare, and there will be another checkpoint.
		c.n.cfg.Peers.Go(c.n.target(s), methodDigest, body, deadline, func([]byte, transport.Identity, error) {})
	}
}

func (n *Node) handleDigest(from transport.Identity, req []byte) ([]byte, error) {
	var d digest
	if err := json.Unmarshal(req, &d); err != nil {
		return nil, errMalformed
	}
	c := n.checker
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.peerDigests[from.NodeID]; known || len(c.peerDigests) < peerDigestsMax {
		c.peerDigests[from.NodeID] = d
		c.compareLocked()
	}
	return nil, nil
}

func (c *consistencyChecker) compareLocked() {
	for id, d := range c.peerDigests {
		if d.Index != c.own.Index {
			continue
		}
		if d.Sum == c.own.Sum {
			delete(c.diverged, id)
			continue
		}
		if c.diverged[id] != d.Index {
			c.diverged[id] = d.Index
			c.n.log.Error("THE DATA OF TWO NODES DIFFER at the same entry of the log; see docs/OPERATING.md",
				"other", id, "index", d.Index, "own_digest", c.own.Sum, "other_digest", d.Sum)
		}
	}
}

// CheckResult is the result of the last consistency check: the checkpoint's index, this node's digest, and the current
// members whose digest differed.
type CheckResult struct {
	Index    uint64
	Digest   string
	Diverged []string
}

// CheckResult returns the last result. Its index is 0 before the first check.
func (n *Node) CheckResult() CheckResult {
	c := n.checker
	c.mu.Lock()
	defer c.mu.Unlock()
	out := CheckResult{Index: c.own.Index, Digest: c.own.Sum}
	for id := range c.diverged {
		if _, member := n.machine.Member(id); member {
			out.Diverged = append(out.Diverged, id)
		}
	}
	slices.Sort(out.Diverged)
	return out
}
