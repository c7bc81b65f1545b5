// Package archiver connects a node to its archive (docs/adr/0052). While the node leads it runs the uploader on its
// Raft log, and tells the other members how far the archive has come.
//
// Every node that has an archive calls Archiver.Run once. The other methods are safe for concurrent use. A nil Archiver
// is that of a node without an archive, on which Lead, Restored, Applying, Observe, Applied and Trailing may be
// called.
package archiver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
	"github.com/redoubtdb/redoubt/transport"
)

// Host is the node that is archived.
type Host interface {
	// Servers returns Raft's latest configuration.
	Servers() []raft.Server
	// Self, Leading, LogTime and ConfirmRead are those of cluster.Node.
	Self() fsm.Member
	Leading() bool
	LogTime() int64
	ConfirmRead() error
	// Applied returns the last index that the state machine has applied. AwaitApplied returns a channel that is closed
	// once it has applied an index, and a function that ends the wait.
	Applied() uint64
	AwaitApplied(index uint64) (<-chan struct{}, func())
	// AppliedEntry reads an entry from the log as it was applied: one that is void as its stand-in.
	AppliedEntry(index uint64) (*raft.Log, error)
	// Capture returns the state between two entries.
	Capture() (*fsm.Snapshot, int64, error)
	// Announce puts the node's settings for the archive into its member record, unless they are there.
	Announce(fsm.MemberArchive)
}

// Config configures an Archiver. All fields are required.
type Config struct {
	Archive upload.Config
	Host    Host
	Machine *fsm.Machine
	Pacer   pacer.Host
	RPC     *peerrpc.Client
	Group   *lifecycle.Group
	Log     *slog.Logger
	// LogHasGaps is set if Raft keeps the old log when it installs a snapshot.
	LogHasGaps bool
}

// Archiver is one node's part in archiving.
type Archiver struct {
	*upload.Uploader
	cfg Config
	// trustedFrom is the index below which the log may have entries that were never committed.
	trustedFrom atomic.Uint64
	applyTime   atomic.Int64
	effects     upload.Effects
	// found has, by member, the id of the last run whose sign of life that member has found.
	found sync.Map
}

// New returns an Archiver.
func New(cfg Config) *Archiver {
	a := &Archiver{cfg: cfg}
	a.Uploader = upload.New(cfg.Archive, source{a}, cfg.Log)
	return a
}

// Lead archives the log in the background until a term of this node ends.
func (a *Archiver) Lead(term api.Term) {
	if a == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	a.cfg.Group.Go(func() {
		defer cancel()
		select {
		case <-term.Ended:
		case <-a.cfg.Group.Closing():
		}
	})
	a.cfg.Group.Go(func() { a.Uploader.Lead(ctx, term.Number) })
}

// Restored must be called when a snapshot has replaced the state, before its index counts as applied. installed says
// that it came from a leader. Raft removes the old log only afterwards, if at all, and meanwhile a deposed leader that
// is finishing its upload would take its own uncommitted entries for applied ones.
func (a *Archiver) Restored(index uint64, installed bool) {
	switch {
	case a == nil:
	case installed:
		a.trustedFrom.Store(index + 1)
	case a.cfg.LogHasGaps:
		a.trustedFrom.Store(index)
	}
}

// Applying returns the time to pass to Applied after a batch of entries. Without an archive it reads no clock.
func (a *Archiver) Applying() (began time.Time) {
	if a != nil {
		began = time.Now()
	}
	return began
}

// Observe records whether an entry has changed a key. It must be called before the entry counts as applied.
func (a *Archiver) Observe(index uint64, changedKey bool) {
	if a != nil {
		a.effects.Record(index, changedKey)
	}
}

// Applied counts the time that a batch of entries has taken.
func (a *Archiver) Applied(began time.Time) {
	if a != nil {
		a.applyTime.Add(int64(time.Since(began)))
	}
}

// Trailing is that of the uploader, or 0.
func (a *Archiver) Trailing(last, meanBytes uint64) uint64 {
	if a == nil {
		return 0
	}
	return a.Uploader.Trailing(last, meanBytes)
}

// Run keeps the node's settings announced. It sends the leader's status to the other members, whenever it has changed
// and now and then in between, and has a follower check that it sees the same archive.
func (a *Archiver) Run() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	a.cfg.Group.Go(func() { a.Follow(ctx) })
	var sent upload.Status
	var sentAt time.Time
	a.cfg.Group.Every(func() time.Duration { return time.Second }, func() {
		a.cfg.Host.Announce(upload.Announcement(&a.cfg.Archive))
		if run := a.Status().Evidence.Run; a.foundByAll(run) {
			a.FoundByAll(run)
		}
		s := a.Status()
		s.Lag, s.LastWriteAge = 0, 0 // The others work them out.
		if !a.cfg.Host.Leading() || reflect.DeepEqual(s, sent) && time.Since(sentAt) < upload.ReportPeriod {
			return
		}
		sent, sentAt = s, time.Now()
		body, _ := json.Marshal(s) // It has only numbers and strings.
		deadline := a.cfg.RPC.Now().Add(peerrpc.Timeout)
		for peer := range api.Others(a.cfg.Host.Servers(), a.cfg.RPC.Self) {
			a.cfg.RPC.Go(a.cfg.RPC.Target(peer), peerrpc.MethodArchive, body, deadline,
				func(run []byte, _ transport.Identity, err error) {
					if err == nil { // A member without an archive does not know the method.
						a.found.Store(peer.ID, string(run))
					}
				})
		}
	})
}

// foundByAll reports whether this node leads, and every other member that may lead has found a sign of life of a run.
func (a *Archiver) foundByAll(run string) bool {
	if run == "" || !a.cfg.Host.Leading() {
		return false
	}
	for peer := range api.Others(a.cfg.Host.Servers(), a.cfg.RPC.Self) {
		member, _ := a.cfg.Machine.Member(string(peer.ID))
		if found, _ := a.found.Load(peer.ID); found != run && !member.Witness {
			return false
		}
	}
	return true
}

// HandleStatus serves peerrpc.MethodArchive.
func (a *Archiver) HandleStatus(_ transport.Identity, req []byte) ([]byte, error) {
	var s upload.Status
	if err := json.Unmarshal(req, &s); err != nil {
		return nil, peerrpc.ErrMalformed
	}
	a.Heard(s)
	return []byte(a.FoundRun()), nil
}

// source implements upload.Node.
type source struct{ *Archiver }

func (s source) Applied() uint64          { return s.cfg.Host.Applied() }
func (s source) LogTime() int64           { return s.cfg.Host.LogTime() }
func (s source) Confirm() error           { return s.cfg.Host.ConfirmRead() }
func (s source) ApplyTime() time.Duration { return time.Duration(s.applyTime.Load()) }

func (s source) Await(index uint64) (<-chan struct{}, func()) { return s.cfg.Host.AwaitApplied(index) }

func (s source) Entry(index uint64) (archive.Entry, error) {
	if index < s.trustedFrom.Load() {
		return archive.Entry{}, upload.ErrCompacted
	}
	l, err := s.cfg.Host.AppliedEntry(index)
	if errors.Is(err, raft.ErrLogNotFound) {
		err = upload.ErrCompacted
	}
	if err != nil {
		return archive.Entry{}, err
	}
	return archive.Entry{Index: l.Index, Term: l.Term, Type: uint8(l.Type), Data: l.Data}, nil
}

func (s source) ChangedNoKey(index uint64) bool { return s.effects.ChangedNoKey(index) }

func (s source) Voids(e archive.Entry) uint64 {
	if h, _, _ := e.Header(); h.Kind != fsm.EntryVoid {
		return 0
	}
	return poison.Voids(&raft.Log{Term: e.Term, Data: e.Data})
}

func (s source) Snapshot() (upload.Snapshot, error) {
	state, now, err := s.cfg.Host.Capture()
	if err != nil {
		return upload.Snapshot{}, err
	}
	index := state.Index()
	return upload.Snapshot{
		Index: index, Time: now,
		Write: func(w io.Writer) error {
			_, err := state.WithoutPassword().WriteTo(pacer.NewBackgroundWriter(w, s.cfg.Pacer))
			return err
		},
		Burdens: func() bool { return s.Applied() > index && heaproom.Tight() },
	}, nil
}

func (s source) IDs() (raft, shards string) {
	if st := s.cfg.Machine.Slots(); st != nil {
		shards = st.Cluster
	}
	return s.cfg.Machine.Cluster().ID, shards
}

func (s source) Members() (fsm.Member, []fsm.Member) {
	return s.cfg.Host.Self(), s.cfg.Machine.Cluster().Members
}

func (s source) KeptRetention() (_ time.Duration, kept bool) {
	return s.cfg.Machine.KeptSettings().Retention()
}

func (s source) HasRestored() bool {
	_, last := s.cfg.Machine.Restoring()
	return last != nil
}

func (s source) KnowsShard(id string) bool {
	st := cmp.Or(s.cfg.Machine.Slots(), s.cfg.Machine.FormerSlots())
	if st == nil {
		return false
	}
	_, isPeer := st.Peers[id]
	return isPeer || id == st.Cluster
}
