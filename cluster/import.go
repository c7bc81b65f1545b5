package cluster

import (
	"context"

	"github.com/redoubtdb/redoubt/cluster/internal/dataset/liveimport"
	"github.com/redoubtdb/redoubt/fsm"
)

// Errors of StartImport and EndImport.
var (
	ErrImporting      = liveimport.ErrImporting
	ErrNoImport       = liveimport.ErrNoImport
	ErrHoldsData      = liveimport.ErrHoldsData
	ErrImportUnsynced = liveimport.ErrImportUnsynced
	ErrImportSharded  = liveimport.ErrImportSharded
)

// ImportLink is the state of the leader's connection to the source of a live import.
type ImportLink = liveimport.Link

// Import returns the current import, or nil. The link is only meaningful on the leader.
func (n *Node) Import() (*fsm.Import, ImportLink) { return n.importer.State() }

// ImportedBytes returns the bytes read from sources since the process started.
func (n *Node) ImportedBytes() int64 { return n.importer.ReceivedBytes() }

// StartImport starts an import if the source is suitable and accepts a replica. It returns once the start is committed;
// the data arrive later.
func (n *Node) StartImport(ctx context.Context, from fsm.ImportSource, replace bool) error {
	return n.importer.Start(ctx, from, replace)
}

// Follow is StartImport as Redis's REPLICAOF means it. It neither waits for the source nor checks it, and logs in with
// Config.SourceAuth. Called again, it turns to another source.
func (n *Node) Follow(ctx context.Context, from fsm.ImportSource, replace bool) error {
	return n.importer.Follow(ctx, from, replace)
}

// EndImport applies what has arrived and makes the cluster writable again. With abandon, which is allowed at any stage,
// it deletes the imported data instead. Otherwise it refuses while ImportLoss reports anything.
func (n *Node) EndImport(ctx context.Context, abandon bool) error {
	return n.importer.End(ctx, abandon)
}

// CheckImport makes the checks of StartImport, and changes nothing.
func (n *Node) CheckImport(ctx context.Context, from fsm.ImportSource, replace bool) error {
	return n.importer.Check(ctx, from, replace)
}

// ImportLoss describes what the running import is known to lack, or returns "". Only the leader knows all of it.
func (n *Node) ImportLoss() string { return n.importer.Loss() }

// EndImportWithLoss ends the import and keeps the data, whatever ImportLoss reports.
func (n *Node) EndImportWithLoss(ctx context.Context) error { return n.importer.EndWithLoss(ctx) }

// SourcePromoted reports that a Sentinel has promoted a replica of the import's source. The import continues from
// there, or stops with an explanation.
func (n *Node) SourcePromoted(host string, port int) { n.importer.SourcePromoted(host, port) }
