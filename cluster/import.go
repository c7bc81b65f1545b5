package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/psync"
	"github.com/redoubtdb/redoubt/internal/base/tick"
)

// In a live import the leader acts as a replica of an external Redis. Its position is kept in the log (fsm.Import), so
// the next leader resumes with a partial resynchronization, or starts over if the full sync was incomplete.

const (
	importRetry = 500 * time.Millisecond // before reconnecting to the source
	// importBlockedRetry applies instead when a retry will probably fail too, since each one may make the source dump
	// all its data.
	importBlockedRetry = 10 * time.Second
	importPollPeriod   = tick.Idle // how often a node checks for an import to resume
	// importDrainTime is how long the stream is still read after a request to end the import, to receive data in
	// transit.
	importDrainTime = 20 * time.Millisecond
)

// Errors of StartImport and EndImport.
var (
	ErrImporting      = errors.New("an import is under way already")
	ErrNoImport       = errors.New("no import is under way")
	ErrHoldsData      = errors.New("the cluster holds data, which the import would replace")
	ErrImportUnsynced = errors.New("the first copy of the source's data is not complete")
	ErrImportSharded  = errors.New("a shard cannot replicate a source by itself; use redoubt import, which sends each key to its shard")
	ErrOldNodes       = errors.New("unsupported data cannot be skipped until all nodes are upgraded")
)

// errImportMoved means that the log contains import steps from another session.
var errImportMoved = errors.New("another node has taken over the import")

// ImportLink is the state of the leader's connection to the source.
type ImportLink struct {
	Up          bool
	LastContact time.Time // the last contact with the source, or zero
	Problem     string    // why the last connection ended
	// Blocked is set if the import cannot continue until an operator fixes the problem.
	Blocked bool
	// Bytes and Keys are the progress of the full sync. Total is its size, or 0 if unknown.
	Bytes, Total int64
	Keys         uint64
	Received     int64 // the replication offset received so far
}

// importer runs the live import while this node leads.
type importer struct {
	n    *Node
	wake chan struct{} // signals a request to end the import
	// received counts the bytes read from sources.
	received atomic.Int64
	// promoted is the source that a Sentinel named last, or nil.
	promoted atomic.Pointer[fsm.ImportSource]

	mu   sync.Mutex
	link ImportLink
	conn net.Conn // the current session's connection
	// offered is the link that StartImport opened for the import identified by offeredBy.
	offered   *psync.Link
	offeredBy uint64
	// ending is the pending request of EndImport.
	ending *importEnd
}

type importEnd struct {
	abandon bool
	done    chan error // buffered
}

// Import returns the current import, or nil. The link is only meaningful on the leader.
func (n *Node) Import() (*fsm.Import, ImportLink) {
	n.importer.mu.Lock()
	defer n.importer.mu.Unlock()
	return n.machine.Import(), n.importer.link
}

// ImportedBytes returns the bytes read from sources since the process started.
func (n *Node) ImportedBytes() int64 { return n.importer.received.Load() }

// StartImport starts an import if the source is suitable and accepts a replica. It returns once the start is committed;
// the data arrive later.
func (n *Node) StartImport(ctx context.Context, from fsm.ImportSource, replace bool) error {
	if !n.Leading() {
		return command.ErrNotLeader
	}
	if n.machine.Slots() != nil {
		return ErrImportSharded
	}
	if n.machine.Import() != nil {
		return ErrImporting
	}
	if !replace && len(n.machine.Keyspaces()) > 0 {
		return ErrHoldsData // fail before the source starts a dump
	}
	if from.SkipUnsupported && n.machine.Level() < fsm.LevelSkips {
		return ErrOldNodes
	}
	l, err := n.openSource(ctx, from)
	if err != nil {
		return fmt.Errorf("%s: %w", sourceAddr(from), err)
	}
	by := n.cfg.Entropy()
	n.importer.promoted.Store(nil)
	n.importer.updateLink(func(l *ImportLink) { *l = ImportLink{} })
	n.importer.offer(l, by)
	if err := n.applyImportStep(&fsm.ImportStep{Begin: &from, Replace: replace, By: by}, nil); err != nil {
		n.importer.offer(nil, 0)
		_, err = outcomeOf(err)
		return err
	}
	if state := n.machine.Import(); state == nil || state.ImportSource != from {
		n.importer.offer(nil, 0)
		if state != nil {
			return ErrImporting
		}
		return ErrHoldsData
	}
	n.log.Info("import started", "source", sourceAddr(from))
	return nil
}

func sourceAddr(s fsm.ImportSource) string { return net.JoinHostPort(s.Host, strconv.Itoa(s.Port)) }

// EndImport applies what has arrived and makes the cluster writable again. With abandon, which is allowed at any stage,
// it deletes the imported data instead.
func (n *Node) EndImport(ctx context.Context, abandon bool) error {
	if !n.Leading() {
		return command.ErrNotLeader
	}
	state := n.machine.Import()
	switch {
	case state == nil:
		return ErrNoImport
	case !state.Synced && !abandon:
		return ErrImportUnsynced
	}
	end := &importEnd{abandon: abandon, done: make(chan error, 1)}
	if !n.importer.requestEnd(end) {
		return ErrImporting // another call is ending it
	}
	select {
	case err := <-end.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-n.closing:
		return command.ErrClosed
	}
}

// requestEnd asks the importer to finish. It returns false if a request is already pending.
func (im *importer) requestEnd(end *importEnd) bool {
	im.mu.Lock()
	defer im.mu.Unlock()
	if im.ending != nil {
		return false
	}
	im.ending = end
	im.interruptLocked()
	im.wake <- struct{}{} // cannot block: completeEnd drains the channel
	return true
}

// interruptLocked makes reads from the source fail soon if the import is to end.
func (im *importer) interruptLocked() {
	if im.conn == nil || im.ending == nil {
		return
	}
	if im.ending.abandon {
		_ = im.conn.Close()
		return
	}
	_ = im.conn.SetReadDeadline(time.Now().Add(importDrainTime))
}

func (im *importer) endRequest() *importEnd {
	im.mu.Lock()
	defer im.mu.Unlock()
	return im.ending
}

// run starts sessions and serves end requests until the node closes.
func (im *importer) run() {
	n := im.n
	var after time.Time // the earliest time to reconnect
	for {
		select {
		case <-tick.After(importPollPeriod):
		case <-im.wake:
		case <-n.closing:
			im.completeEnd(command.ErrClosed)
			im.offer(nil, 0)
			return
		}
		l := n.serving.Load()
		state := n.machine.Import()
		if l == nil {
			im.offer(nil, 0) // the new leader opens its own link
		}
		switch end := im.endRequest(); {
		case l == nil || state == nil:
			im.completeEnd(command.ErrNotLeader)
			im.promoted.Store(nil)
			after = time.Time{}
		case end != nil:
			im.completeEnd(im.end(end))
		case time.Now().After(after):
			err := im.runSession(l)
			after = time.Now().Add(importRetry)
			if isBlocked(err) {
				after = time.Now().Add(importBlockedRetry)
			}
			if n.serving.Load() != l {
				err = nil // the next leader resumes
			}
			im.sessionEnded(err)
		}
	}
}

// end logs the end of the import. No session may be running.
func (im *importer) end(end *importEnd) error {
	s := newImportSession(im)
	if s == nil {
		return ErrNoImport
	}
	err := s.apply(s.state.ImportPosition, end.abandon, true)
	if err == nil {
		im.n.log.Info("import ended", "source", sourceAddr(s.state.ImportSource), "abandoned", end.abandon, "offset", s.state.Offset)
	}
	return err
}

// completeEnd responds to the pending end request, if any.
func (im *importer) completeEnd(err error) {
	im.mu.Lock()
	defer im.mu.Unlock()
	if im.ending != nil {
		im.ending.done <- err
		im.ending = nil
		select {
		case <-im.wake:
		default:
		}
	}
}

func (im *importer) sessionEnded(err error) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.conn, im.link.Up = nil, false
	if im.ending != nil || err == nil {
		return
	}
	im.link.Blocked = isBlocked(err)
	if text := err.Error(); im.link.Problem != text {
		im.link.Problem = text
		if im.link.Blocked {
			im.n.log.Error("the import is blocked", "err", err)
			return
		}
		im.n.log.Warn("lost the connection to the import source; reconnecting", "err", err)
	}
}

// errBlocked means that the source has sent something that this cluster cannot import.
var errBlocked = errors.New("the import cannot continue")

func isBlocked(err error) bool {
	return errors.Is(err, errBlocked) || redisimport.IsPermanent(err)
}

// updateLink changes the link's state under the lock.
func (im *importer) updateLink(change func(l *ImportLink)) {
	im.mu.Lock()
	defer im.mu.Unlock()
	change(&im.link)
}

// applyImportStep logs a step with its commands and waits until it is applied.
func (n *Node) applyImportStep(s *fsm.ImportStep, units []byte) error {
	body, err := fsm.AppendImport(make([]byte, 0, len(units)+importHeadBytes), s)
	if err != nil {
		return err
	}
	return n.applyRaw(fsm.EntryImport, append(body, units...), n.LogTime())
}
