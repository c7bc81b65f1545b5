package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// dataHost adapts a Node to the interfaces of the parts in services.go, which document its methods. It is a type of its
// own so that Node does not export them.
type dataHost struct{ *Node }

func (h dataHost) Term() api.Term          { return h.serving.Load().id() }
func (h dataHost) Elected() bool           { return h.raft.State() == raft.Leader }
func (h dataHost) Servers() []raft.Server  { return h.view.Servers() }
func (h dataHost) CurrentTerm() uint64     { return h.raft.CurrentTerm() }
func (h dataHost) LastIndex() uint64       { return h.raft.LastIndex() }
func (h dataHost) CommitIndex() uint64     { return h.raft.CommitIndex() }
func (h dataHost) DispatchedIndex() uint64 { return h.logs.Durable(h.raft.AppliedIndex()) }
func (h dataHost) TakeSnapshot() error     { return h.raft.Snapshot().Error() }

func (h dataHost) ConfigurationIndex() uint64   { return h.logs.ConfigurationIndex() }
func (h dataHost) ConfigurationChanges() uint64 { return h.logs.ConfigurationChanges() }
func (h dataHost) AppendedBytes() uint64        { return h.logs.AppendedBytes() }
func (h dataHost) MeanEntryBytes() uint64       { return h.logs.MeanEntryBytes() }

func (h dataHost) RespAddr() string             { return h.Self().RespAddr }
func (h dataHost) AwaitDisk(bytes int) error    { return h.disk.AwaitCredit(bytes) }
func (h dataHost) NodeOf(origin uint64) string  { return h.proposer.inbox.Dedup.NodeOf(origin) }
func (h dataHost) IsBlocked(waiter uint64) bool { return h.machine.IsBlocked(waiter) }
func (h dataHost) StoppedApplying() bool        { return h.stoppedApplying() }
func (h dataHost) NotifyCommit()                { h.replication.Hurry(); h.notifyCommit("") }

func (h dataHost) Append(kind fsm.EntryKind, body []byte) error {
	if kind == fsm.EntryImport {
		h.indexGate.AwaitRoom()
	}
	return h.applyRaw(kind, body, h.LogTime())
}

func (h dataHost) AppendAt(kind fsm.EntryKind, body []byte, stamp int64) error {
	return h.applyRaw(kind, body, stamp)
}

func (h dataHost) AppendTrial(timeout time.Duration) uint64 {
	index := h.raft.LastIndex() + 1
	h.raft.Apply(h.encodeEntry(fsm.EntryTick, nil, h.LogTime()), timeout)
	return index
}

func (h dataHost) Submit(kind fsm.EntryKind, body []byte) func() (uint64, error) {
	f := h.raft.Apply(h.encodeEntry(kind, body, h.LogTime()), h.opTimeout())
	return func() (uint64, error) {
		if err := h.wait(f); err != nil {
			return 0, err
		}
		return f.Index(), nil
	}
}

func (h dataHost) MadeRoom() {
	h.proposer.restartTimeouts(h.cfg.Clock.Now()) // The cluster commits, so writes have only waited for room.
	h.proposer.Wake()
}

func (h dataHost) ChooseSuccessor(ctx context.Context) (string, bool) {
	h.probes.All(ctx, h.cfg.Profile.Suspicion)
	target, ok := h.transfers.BestTarget()
	return string(target.ID), ok
}

func (h dataHost) Retention() (trailing, threshold uint64) {
	rc := h.raft.ReloadableConfig()
	return rc.TrailingLogs, rc.SnapshotThreshold
}

func (h dataHost) SetRetention(trailing, threshold uint64) error {
	return h.reloadRaft(func(rc *raft.ReloadableConfig) { rc.TrailingLogs, rc.SnapshotThreshold = trailing, threshold })
}

func (h dataHost) CatchUp() error {
	if l := h.serving.Load(); l != nil {
		_ = h.awaitApplied(l, h.VisibleIndex()) // after losing leadership, export as a follower
	}
	// A node whose log has failed may have the only copy of the data in its memory, so only a torn state is refused.
	if err := h.applier.tornErr(); err != nil {
		return fmt.Errorf("%w: %w", command.ErrFailed, err)
	}
	return nil
}

// confirmCurrentTimeout allows a follower to catch up, and is short enough for a console that waits for the answer.
const confirmCurrentTimeout = 3 * time.Second

func (h dataHost) ConfirmCurrent() error {
	ctx, cancel := context.WithTimeout(context.Background(), confirmCurrentTimeout)
	defer cancel()
	return h.explainNoLeader(h.ConfirmFollowerRead(ctx))
}

func (h dataHost) TermOf(index uint64) uint64 {
	var l raft.Log
	if h.logs.GetLog(index, &l) == nil {
		return l.Term
	}
	kept, err := h.cfg.Storage.Snapshots().List() // the state may come from an installed snapshot
	if err != nil {
		return 0
	}
	for _, s := range kept {
		if s.Index == index {
			return s.Term
		}
	}
	return 0
}

// exportPacerHost lets backups go on after Raft has stopped, until the node is closed. The memory of a node that has
// failed may be the only copy of the data.
type exportPacerHost struct{ pacerHost }

func (h exportPacerHost) Stopped() bool { return lifecycle.IsClosed(h.n.life.Closing()) }

// pacerHost adapts a Node to pacer.Host.
type pacerHost struct{ n *Node }

func (h pacerHost) Now() time.Time { return time.Now() } // not Config.Clock, which tests make jump

func (h pacerHost) Sleep(d time.Duration) { lifecycle.Sleep(d, h.n.stopping, nil) }

// Activity counts applied entries and key lookups.
func (h pacerHost) Activity() uint64 {
	c := h.n.machine.Counters()
	return h.n.applier.index() + c.Hits + c.Misses
}

// Strained looks at the commits of this node's clients, and at its disk, which is all that a follower can observe.
func (h pacerHost) Strained() bool {
	commits, disk := h.n.proposer.strain.High(h.n.cfg.Clock.Now()), h.n.slowDisk.Strain.High(time.Now())
	return commits || disk
}

func (h pacerHost) Stopped() bool { return h.n.isStopping() }

// Urgent includes tight memory, because a snapshot keeps alive whatever is overwritten while it is written.
func (h pacerHost) Urgent() bool { return h.n.disk.Tight() || heaproom.Tight() }

func (h pacerHost) LogBytes() int64 { return h.n.cfg.Storage.LogBytes() }

// DataSize counts the records of feeds as logged, because a snapshot grows by them although they are not in the log.
func (h dataHost) DataSize() (int64, uint64) {
	held := h.machine.HeldMemory()
	records := max(h.machine.FeedMemory()-(h.machine.Memory()-held), 0)
	return held, h.logs.AppendedBytes() + uint64(records)
}
