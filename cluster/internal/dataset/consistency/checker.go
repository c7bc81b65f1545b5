// Package consistency detects replicas that have diverged, which only a bug or faulty hardware can cause.
//
// The leader periodically logs a checkpoint. Every node snapshots its state there, hashes it in the background and
// sends the digest to the others. A mismatch is reported until a later checkpoint matches again (docs/adr/0027). Only
// the goroutine that applies the log calls Checker.Submit. The other methods are safe for concurrent use.
package consistency

import (
	"encoding/json"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// Host is the node whose data are checked.
type Host interface {
	// Servers returns Raft's latest configuration.
	Servers() []raft.Server
	// Append logs an entry and waits until it is applied.
	Append(kind fsm.EntryKind, body []byte) error
}

// Config configures a Checker. All fields but Interval and OnDigest are required.
type Config struct {
	Host    Host
	Machine *fsm.Machine
	Pacer   pacer.Host
	RPC     *peerrpc.Client
	Clock   api.Clock
	Group   *lifecycle.Group
	Log     *slog.Logger
	Version string // of this build
	// Interval returns the current time between checkpoints. Nil or zero means none.
	Interval func() time.Duration
	// OnDigest receives this node's digests, for which even a single node makes checkpoints. It gets none that
	// depends on the password of an import's source, because the archive lacks that.
	OnDigest func(index uint64, sum string)
}

// Checker compares one node's data with those of the others.
type Checker struct {
	cfg Config

	snapshots    chan *fsm.Snapshot // holds the newest checkpoint that is not hashed yet
	checkpointAt atomic.Int64       // when one was last applied or attempted, in Unix nanoseconds

	mu          sync.Mutex
	own         digest
	peerDigests map[string]digest // each member's newest digest
	diverged    map[string]uint64 // diverged members, and the last checkpoint that showed it
}

// digest is the request of peerrpc.MethodDigest: the hash of a node's state at a checkpoint.
type digest struct {
	Index uint64 `json:"index"`
	Sum   string `json:"sum"`
}

// peerDigestsMax limits the members whose digests are kept.
const peerDigestsMax = 1024

// New returns a Checker whose first checkpoint is due after one interval.
func New(cfg Config) *Checker {
	c := &Checker{
		cfg: cfg, snapshots: make(chan *fsm.Snapshot, 1),
		peerDigests: make(map[string]digest), diverged: make(map[string]uint64),
	}
	c.checkpointAt.Store(cfg.Clock.Now().UnixNano())
	return c
}

// Checkpoint logs a checkpoint if one is due. The leader calls it several times a second.
func (c *Checker) Checkpoint() {
	if c.cfg.Interval == nil {
		return
	}
	every, now := c.cfg.Interval(), c.cfg.Clock.Now()
	if every <= 0 || now.Sub(time.Unix(0, c.checkpointAt.Load())) < every {
		return
	}
	c.checkpointAt.Store(now.UnixNano())
	if !c.applicable() {
		return
	}
	if err := c.cfg.Host.Append(fsm.EntryCompare, nil); err != nil {
		c.cfg.Log.Info("skipped a consistency check", "err", err)
	}
}

// applicable reports whether a digest is of use and all members run this version. An unknown kind of entry would stop
// an older node.
func (c *Checker) applicable() bool {
	all := c.cfg.Machine.Cluster().Members
	return (len(all) > 1 || c.cfg.OnDigest != nil) &&
		!slices.ContainsFunc(all, func(m fsm.Member) bool { return m.Version != c.cfg.Version })
}

// Submit queues the snapshot of the newest checkpoint. It replaces one that is not hashed yet, because a node
// that catches up passes many checkpoints.
func (c *Checker) Submit(s *fsm.Snapshot) {
	c.checkpointAt.Store(c.cfg.Clock.Now().UnixNano())
	select {
	case <-c.snapshots:
	default:
	}
	c.snapshots <- s // cannot block: this is the only sender
}

// Run hashes checkpoints until the node closes.
func (c *Checker) Run() {
	for {
		select {
		case s := <-c.snapshots:
			sum := s.Digest(func(w io.Writer) io.Writer {
				return pacer.NewComputingWriter(w, c.cfg.Pacer)
			})
			if c.cfg.Pacer.Stopped() { // the digest may be incomplete
				return
			}
			if sum == "" { // The data were replaced meanwhile.
				continue
			}
			if c.cfg.OnDigest != nil && !s.HasSourcePassword() {
				c.cfg.OnDigest(s.Index(), sum)
			}
			c.broadcast(digest{s.Index(), sum})
		case <-c.cfg.Group.Closing():
			return
		}
	}
}

// broadcast records this node's digest and sends it to the others.
func (c *Checker) broadcast(d digest) {
	c.mu.Lock()
	c.own = d
	c.compareLocked()
	c.mu.Unlock()
	body, err := json.Marshal(d)
	if err != nil {
		return
	}
	ignore := func([]byte, transport.Identity, error) {}
	deadline := c.cfg.Clock.Now().Add(peerrpc.Timeout)
	for s := range api.Others(c.cfg.Host.Servers(), c.cfg.RPC.Self) {
		// A lost digest is harmless: both sides compare, and there will be another checkpoint.
		c.cfg.RPC.Go(c.cfg.RPC.Target(s), peerrpc.MethodDigest, body, deadline, ignore)
	}
}

// HandleDigest serves peerrpc.MethodDigest.
func (c *Checker) HandleDigest(from transport.Identity, req []byte) ([]byte, error) {
	var d digest
	if err := json.Unmarshal(req, &d); err != nil {
		return nil, peerrpc.ErrMalformed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.peerDigests[from.NodeID]; known || len(c.peerDigests) < peerDigestsMax {
		c.peerDigests[from.NodeID] = d
		c.compareLocked()
	}
	return nil, nil
}

func (c *Checker) compareLocked() {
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
			c.cfg.Log.Error("THE DATA OF TWO NODES DIFFER at the same entry of the log; see docs/operate/TROUBLESHOOTING.md",
				"other", id, "index", d.Index, "own_digest", c.own.Sum, "other_digest", d.Sum)
		}
	}
}

// Result is the result of the last consistency check: the checkpoint's index, this node's digest, and the current
// members whose digest differed.
type Result struct {
	Index    uint64
	Digest   string
	Diverged []string
}

// Result returns the last result. Its index is 0 before the first check.
func (c *Checker) Result() Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := Result{Index: c.own.Index, Digest: c.own.Sum}
	for id := range c.diverged {
		if _, member := c.cfg.Machine.Member(id); member {
			out.Diverged = append(out.Diverged, id)
		}
	}
	slices.Sort(out.Diverged)
	return out
}
