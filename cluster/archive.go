package cluster

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/dataset/archiver"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
)

type (
	// ArchiveConfig says where and how a cluster is archived.
	ArchiveConfig = upload.Config
	// ArchiveOnMachine is a part of an ArchiveConfig.
	ArchiveOnMachine = upload.OnMachine
	// ArchiveStatus is what the leader knows of the archive.
	ArchiveStatus = upload.Status
)

// newArchiver returns nil if the node has no archive.
func (n *Node) newArchiver() *archiver.Archiver {
	if n.cfg.Archive == nil {
		return nil
	}
	m, ok := n.cfg.Storage.Log().(raft.MonotonicLogStore)
	cfg := *n.cfg.Archive
	cfg.Corrections = n.KnownCorrections
	return archiver.New(archiver.Config{
		Archive: cfg, Host: archiveHost{dataHost{n}}, Machine: n.machine, Pacer: pacerHost{n}, RPC: n.rpc,
		Group: n.life, Log: n.log, LogHasGaps: !ok || !m.IsMonotonic(),
	})
}

// archiveDigests returns the function that passes the digests of the consistency check to the archive, or nil.
func (n *Node) archiveDigests() func(index uint64, sum string) {
	if n.archiver == nil {
		return nil
	}
	return func(index uint64, sum string) {
		n.archiver.AddDigest(archive.Digest{Index: index, Sum: sum, Version: n.cfg.Version})
	}
}

// archiveEnd returns the function that finds the last archived entry of this cluster, or nil without an archive.
func (n *Node) archiveEnd() func(context.Context) (uint64, error) {
	if n.archiver == nil {
		return nil
	}
	return func(ctx context.Context) (uint64, error) { return n.archiver.End(ctx, n.ClusterID()) }
}

// ArchiveStatus returns nil if the node has no archive. A follower has the leader's figures of a second ago.
func (n *Node) ArchiveStatus() *ArchiveStatus {
	if n.archiver == nil {
		return nil
	}
	return new(n.archiver.Status())
}

// RequestArchiveBase has the leader upload a base soon. It does not wait: the status shows BaseAsked until that
// base has been read back.
func (n *Node) RequestArchiveBase() error {
	if n.archiver == nil {
		return fmt.Errorf("node %s has no archive-url", n.cfg.NodeID)
	}
	return n.archiver.RequestBase()
}

// RequestArchiveListing has the leader list its archive soon. It does not wait: the status shows ListingAsked until it
// rests on that listing.
func (n *Node) RequestArchiveListing() error {
	if n.archiver == nil {
		return fmt.Errorf("node %s has no archive-url", n.cfg.NodeID)
	}
	n.archiver.RequestListing()
	return nil
}

// archiveHost implements archiver.Host.
type archiveHost struct{ dataHost }

func (h archiveHost) Applied() uint64 { return h.applier.index() }

func (h archiveHost) Announce(settings fsm.MemberArchive) { h.members.SetArchive(settings) }

func (h archiveHost) AwaitApplied(index uint64) (<-chan struct{}, func()) {
	return h.applier.waitFor(index)
}

func (h archiveHost) AppliedEntry(index uint64) (*raft.Log, error) {
	l := new(raft.Log)
	if err := h.logs.GetLog(index, l); err != nil {
		if h.scrubber.Hides(index) { // Taken for compacted, it would leave a gap that another leader can avoid.
			return nil, fmt.Errorf("the log of node %s is damaged, and entry %d cannot be read", h.cfg.NodeID, index)
		}
		return nil, err
	}
	return h.applier.guard.AsApplied(l), nil
}

// Capture takes the applier's turn, because the machine gives up its lock inside the entry that loads a backup.
func (h archiveHost) Capture() (*fsm.Snapshot, int64, error) {
	select {
	case h.applier.turn <- struct{}{}:
		defer func() { <-h.applier.turn }()
	case <-h.stopping:
		return nil, 0, command.ErrClosed
	}
	if err := h.applier.err(); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", command.ErrFailed, err)
	}
	return h.machine.Snapshot(), h.machine.Now(), nil
}
