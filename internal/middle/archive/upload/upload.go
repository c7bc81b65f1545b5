package upload

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Config says where and how a cluster is archived.
type Config struct {
	// URL names Store in messages.
	URL   string
	Store objstore.Store
	// OnMachine, unless it is nil, says how to run a command on this node's machine with the node's access to Store. It
	// is set for a folder, which other machines and users may be unable to read.
	OnMachine *OnMachine
	// To may be zero. The node then encrypts for the recipients of the other members, if they have any.
	To archive.Recipients
	// Interval returns the least time between two segments. Retention returns how far back every moment is kept, or 0
	// to keep everything. The longest retention among the members holds, unless the log has one.
	Interval, Retention func() time.Duration
	// Corrections, if not nil, returns how often log time has been corrected. It is asked after Node.Applied and
	// Node.Snapshot, and must cover the entries that those have.
	Corrections func() uint8
}

// OnMachine has the words, quoted for a shell, that go before and after a command of the program.
type OnMachine struct {
	// Sudo changes to the node's user, and Connection has the flags that reach the node and log in there.
	Sudo, Connection string
}

func (c *Config) corrections() uint8 {
	if c.Corrections == nil {
		return 0
	}
	return c.Corrections()
}

// Node is the node whose log is archived. Its methods are called from several goroutines.
type Node interface {
	// Applied returns the index of the last applied entry.
	Applied() uint64
	// Await returns a channel that is closed once an index is applied, and a function that ends the wait.
	Await(index uint64) (<-chan struct{}, func())
	// Entry returns an applied entry, whose data never change, or ErrCompacted.
	Entry(index uint64) (archive.Entry, error)
	// ChangedNoKey reports whether the node has seen an entry leave fsm.Batch.KeyChanges as it was. In doubt it returns
	// false.
	ChangedNoKey(index uint64) bool
	// Voids returns the index of the entry that e declares void, or 0.
	Voids(e archive.Entry) uint64
	// Snapshot captures the applied state, without the password of an import's source.
	Snapshot() (Snapshot, error)
	// IDs returns the id of the Raft cluster, and that of the first shard, which is empty without shards.
	IDs() (raft, shards string)
	// KnowsShard reports whether an id is that of a present or former shard of the node's cluster.
	KnowsShard(id string) bool
	// LogTime returns the log clock in Unix milliseconds. No applied entry is later.
	LogTime() int64
	// ApplyTime returns how long the process has spent applying entries.
	ApplyTime() time.Duration
	// Confirm returns nil once the node has applied all that was committed before the call.
	Confirm() error
	// Members returns the node's own record, which the log may not have yet, and those in the log, sorted by id.
	Members() (self fsm.Member, all []fsm.Member)
	// KeptRetention returns the retention in the log, if the cluster keeps its settings there.
	KeptRetention() (_ time.Duration, kept bool)
	// HasRestored reports whether the cluster's data have ever been replaced by a restore.
	HasRestored() bool
}

// ErrCompacted means that the log no longer has an entry.
var ErrCompacted = errors.New("the entry is no longer in the log")

// Snapshot is the state at an index.
type Snapshot struct {
	Index uint64
	Time  int64
	// Write writes it at a pace that leaves the node to its clients.
	Write func(io.Writer) error
	// Burdens, if not nil, reports whether the node is short of the memory that the snapshot keeps alive.
	Burdens func() bool
}

// Uploader is one node's part in archiving.
type Uploader struct {
	cfg   Config
	node  Node
	log   *slog.Logger
	store *meteredStore

	mu      sync.Mutex
	leading int       // counts the calls of Lead in progress
	status  Status    // this node's own while it leads, and otherwise the last that it had or heard
	heardAt time.Time // when status was last known to be current
	logEnd  uint64    // at the last call of Trailing
	digest  archive.Digest
	demand  demand
	sharing sharing
}

// New returns an uploader. It sends no request before Lead or Follow.
func New(cfg Config, node Node, log *slog.Logger) *Uploader {
	return &Uploader{
		cfg: cfg, node: node, log: log, store: &meteredStore{store: cfg.Store},
		status: Status{URL: cfg.URL, State: Starting}, heardAt: time.Now(),
	}
}

// Lead archives the log until ctx ends, which it must when the node's term as the leader does. It then takes up to
// flushTimeout to upload the last writes.
func (u *Uploader) Lead(ctx context.Context, term uint64) {
	u.update(func(s *Status) {
		u.leading++
		s.State = Starting
		u.sharing.told = Evidence{}
		if u.sharing.unseen != notShared { // A leader that cannot read the archive reports that by itself.
			u.sharing.unseen = ""
		}
	})
	defer u.update(func(*Status) { u.leading, u.heardAt = u.leading-1, time.Now() })
	var retry backoff
	k := newKeeper(u)
	for void := uint64(0); ctx.Err() == nil; {
		// What the archive lacks is unknown until it is listed.
		u.update(func(s *Status) { s.PendingSince = cmp.Or(s.PendingSince, u.node.LogTime()) })
		r, err := u.resume(ctx, k, term, void)
		if err == nil {
			retry, void = backoff{}, r.ship(ctx)
		} else if ctx.Err() == nil {
			u.failed(err)
			sleep(ctx, retry.next())
		}
	}
}

// AddDigest offers the digest of a consistency check. It goes into the next segment.
func (u *Uploader) AddDigest(d archive.Digest) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.digest = d
}

func (u *Uploader) passDigest(to *archive.Batch) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.digest.Index != 0 && to.AddDigest(u.digest) {
		u.digest = archive.Digest{}
	}
}

// A failed request is repeated after a delay that doubles between these bounds.
const (
	backoffMin = 250 * time.Millisecond
	backoffMax = 5 * time.Second
)

type backoff struct{ last time.Duration }

func (b *backoff) next() time.Duration {
	b.last = min(max(2*b.last, backoffMin), backoffMax)
	return b.last
}

func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
