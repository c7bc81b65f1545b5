// Package consistency detects replicas that have diverged, which only a bug or faulty hardware can cause.
//
// The leader periodically logs a checkpoint. Every node snapshots its state there, hashes it in the background and
// exchanges that digest with the others (docs/adr/0027). A mismatch is reported until a later checkpoint matches again.
//
// A node is outvoted if a majority of the voters shares another digest than its own (docs/adr/0101). Each node decides
// that for itself, and stores the Verdict. The node's owner then keeps it from serving data and from leading. The
// verdict ends only when the node shares its digest with a majority, at the same checkpoint or a later one. Without a
// majority for any digest nobody knows who is right, so nothing changes.
//
// For example, a bit flips in the memory of n3. At entry 900, n1 and n2 have the digest a, and n3 has b, so n3 is
// outvoted. An operator restarts n3, which finds its verdict, and serves nothing. It rebuilds its state from its files,
// passes entry 900 again, and now has a. That ends the verdict. If its snapshot had been later than entry 900, it would
// have asked the leader for a new checkpoint.
//
// Only the goroutine that applies the log calls Checker.Submit. The other methods are safe for concurrent use.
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
	// Leading reports whether the node serves as the leader, and Elected whether it is Raft's leader.
	Leading() bool
	Elected() bool
	// ClusterID returns the id in the data directory.
	ClusterID() string
	// OnOutvoted is called when a running node has been outvoted. It must not block.
	OnOutvoted()
}

// Config configures a Checker. All fields but Interval and OnDigest are required.
type Config struct {
	Host    Host
	Machine *fsm.Machine
	Stable  raft.StableStore // keeps the Verdict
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
	hashing      atomic.Bool
	wanted       atomic.Bool   // an outvoted member has asked for a checkpoint
	heard        chan struct{} // tells Run that a member's digest has come
	outvoted     chan struct{} // see NewVerdict
	verdict      atomic.Pointer[Verdict]

	// These belong to Run. They pace the requests for a checkpoint.
	askAt    time.Time
	askPause time.Duration

	mu          sync.Mutex
	own         digest
	peerDigests map[string]digest // each member's newest digest
	diverged    map[string]uint64 // diverged members, and the last checkpoint that showed it
}

// digest is the hash of a node's state at a checkpoint. It is the request and the response of peerrpc.MethodDigest.
// Release 1.2.0 sends only Index and Sum, and responds with nothing.
type digest struct {
	Index   uint64 `json:"index"`
	Sum     string `json:"sum"`
	Version string `json:"version,omitempty"` // of the build that computed it
	// WantsCheckpoint asks the leader for a checkpoint.
	WantsCheckpoint bool `json:"wants_checkpoint,omitempty"`

	instance string // the data directory of the member that has sent it
}

const (
	// retryPause is how often a node asks again for the digests that it needs for a verdict.
	retryPause = 2 * time.Second
	// The pause between two requests for a checkpoint doubles up to askPauseMax, because each makes all nodes work.
	askPauseMax = 10 * time.Minute
)

// peerDigestsMax limits the members whose digests are kept.
const peerDigestsMax = 1024

// New returns a Checker whose first checkpoint is due after one interval. Load must be called next.
func New(cfg Config) *Checker {
	c := &Checker{
		cfg: cfg, snapshots: make(chan *fsm.Snapshot, 1), askPause: retryPause,
		heard: make(chan struct{}, 1), outvoted: make(chan struct{}, 1),
		peerDigests: make(map[string]digest), diverged: make(map[string]uint64),
	}
	c.checkpointAt.Store(cfg.Clock.Now().UnixNano())
	return c
}

// Checkpoint logs a checkpoint if one is due. The leader calls it several times a second.
func (c *Checker) Checkpoint() {
	wanted := c.wanted.Swap(false) && !c.hashing.Load()
	if !wanted && !c.due() {
		return
	}
	c.checkpointAt.Store(c.cfg.Clock.Now().UnixNano())
	all := c.cfg.Machine.Cluster().Members
	useful := len(all) > 1 || c.cfg.OnDigest != nil || wanted
	// An unknown kind of entry would stop an older node.
	if !useful || slices.ContainsFunc(all, func(m fsm.Member) bool { return m.Version != c.cfg.Version }) {
		return
	}
	if err := c.cfg.Host.Append(fsm.EntryCompare, nil); err != nil {
		c.cfg.Log.Info("skipped a consistency check", "err", err)
	}
}

func (c *Checker) due() bool {
	if c.cfg.Interval == nil {
		return false
	}
	every := c.cfg.Interval()
	return every > 0 && c.cfg.Clock.Now().Sub(time.Unix(0, c.checkpointAt.Load())) >= every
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

// Run hashes checkpoints and judges them, until the node closes.
func (c *Checker) Run() {
	retry := time.NewTicker(retryPause)
	defer retry.Stop()
	for retrying := true; ; {
		select {
		case s := <-c.snapshots:
			c.hash(s)
		case <-c.heard:
		case <-retry.C:
			c.exchange(c.wantsCheckpoint())
		case <-c.cfg.Group.Closing():
			return
		}
		switch open := !c.judge(); {
		case open && !retrying:
			retry.Reset(retryPause)
			retrying = true
		case !open:
			retry.Stop()
			retrying = false
		}
	}
}

// hash computes this node's digest and sends it to the others.
func (c *Checker) hash(s *fsm.Snapshot) {
	c.hashing.Store(true)
	defer c.hashing.Store(false)
	sum := s.Digest(func(w io.Writer) io.Writer { return pacer.NewComputingWriter(w, c.cfg.Pacer) })
	if c.cfg.Pacer.Stopped() || sum == "" { // The digest may be incomplete, or the data were replaced meanwhile.
		return
	}
	if c.cfg.OnDigest != nil && !s.HasSourcePassword() {
		c.cfg.OnDigest(s.Index(), sum)
	}
	c.mu.Lock()
	c.own = digest{Index: s.Index(), Sum: sum, Version: c.cfg.Version}
	c.compareLocked()
	c.mu.Unlock()
	c.askAt = c.cfg.Clock.Now().Add(c.askPause) // The others may still be hashing.
	c.exchange(false)
}

// wantsCheckpoint reports whether it is time for an outvoted node to ask for a checkpoint. Run asks only while the node
// has no result, so a node that stays outvoted does not keep the others hashing.
func (c *Checker) wantsCheckpoint() bool {
	now := c.cfg.Clock.Now()
	_, leader := c.cfg.RPC.LeaderWithID()
	if c.Outvoted() == nil || leader == "" || len(c.snapshots) > 0 || now.Before(c.askAt) {
		return false
	}
	c.askPause = min(2*c.askPause, askPauseMax)
	c.askAt = now.Add(c.askPause)
	c.wanted.Store(c.cfg.Host.Elected())
	return true
}

// exchange sends this node's digest to the others, and records theirs.
func (c *Checker) exchange(wantsCheckpoint bool) {
	c.mu.Lock()
	d := c.own
	c.mu.Unlock()
	d.WantsCheckpoint = wantsCheckpoint
	if d == (digest{}) {
		return
	}
	body, _ := json.Marshal(d) // It has only numbers and strings.
	deadline := c.cfg.Clock.Now().Add(peerrpc.Timeout)
	for s := range api.Others(c.cfg.Host.Servers(), c.cfg.RPC.Self) {
		c.cfg.RPC.Go(c.cfg.RPC.Target(s), peerrpc.MethodDigest, body, deadline,
			func(resp []byte, peer transport.Identity, err error) {
				var theirs digest
				if err == nil && json.Unmarshal(resp, &theirs) == nil {
					c.record(string(s.ID), peer.Instance, theirs)
				}
			})
	}
}

// HandleDigest serves peerrpc.MethodDigest.
func (c *Checker) HandleDigest(from transport.Identity, req []byte) ([]byte, error) {
	var d digest
	if err := json.Unmarshal(req, &d); err != nil {
		return nil, peerrpc.ErrMalformed
	}
	if d.WantsCheckpoint && c.cfg.Host.Leading() {
		c.wanted.Store(true)
	}
	return json.Marshal(c.record(from.NodeID, from.Instance, d))
}

// record notes a member's digest, and returns this node's.
func (c *Checker) record(id, instance string, d digest) (own digest) {
	d.instance = instance
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.peerDigests[id]; d.Index != 0 && (known || len(c.peerDigests) < peerDigestsMax) {
		c.peerDigests[id] = d
		c.compareLocked()
		lifecycle.TrySignal(c.heard)
	}
	return c.own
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
			c.cfg.Log.Error("THE DATA OF TWO NODES DIFFER at the same entry of the log; see "+page,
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
		// A member that was replaced has the same name, and another data directory.
		m, member := c.cfg.Machine.Member(id)
		if was := c.peerDigests[id].instance; member && (was == m.Instance || was == "" || m.Instance == "") {
			out.Diverged = append(out.Diverged, id)
		}
	}
	if v := c.Outvoted(); v != nil { // A node that has restarted has compared nothing yet.
		out.Diverged = append(out.Diverged, v.By...)
	}
	slices.Sort(out.Diverged)
	out.Diverged = slices.Compact(out.Diverged)
	return out
}
