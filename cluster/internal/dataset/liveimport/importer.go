// Package liveimport makes the leader a replica of an external Redis, whose data and commands it logs.
//
// The position in the source's stream is kept in the log (fsm.Import), so the next leader resumes with a partial
// resynchronization, or starts over if the full sync was incomplete. Every node calls Importer.Run once, which owns the
// connection to the source. The other methods are safe for concurrent use.
package liveimport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/dataset/capacity"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	retryDelay = 500 * time.Millisecond // before reconnecting to the source
	// blockedRetryDelay applies instead when a retry will probably fail too, since each one may make the source dump
	// all its data.
	blockedRetryDelay = 10 * time.Second
	pollPeriod        = tick.Idle // how often a node checks for an import to resume
	// drainTime is how long the stream is still read after a request to end the import, to receive data in
	// transit.
	drainTime = 20 * time.Millisecond
)

// Errors of Start and End.
var (
	ErrImporting      = refusal("an import is under way already")
	ErrNoImport       = refusal("no import is under way")
	ErrHoldsData      = refusal("the cluster holds data, which the import would replace")
	ErrImportUnsynced = refusal("the first copy of the source's data is not complete")
	ErrImportSharded  = refusal("a shard cannot replicate a source by itself; " +
		"use redoubt import, which sends each key to its shard")
)

// errMoved means that the log contains import steps from another session.
var errMoved = errors.New("another node has taken over the import")

// Link is the state of the leader's connection to the source.
type Link struct {
	Up          bool
	LastContact time.Time // the last contact with the source, or zero
	Problem     string    // why the last connection ended
	// Blocked is set if the import cannot continue until an operator fixes the problem.
	Blocked bool
	// Bytes and Keys are the progress of the full sync. Total is its size, or 0 if unknown.
	Bytes, Total int64
	Keys         uint64
	Received     int64 // the replication offset received so far
	// obstacle is the last problem that blocked the import. It stays until the stream continues, also if the source
	// goes away.
	obstacle string
}

// Host is the node that imports. Any goroutine may call it.
type Host interface {
	// Term returns the period in which the node serves as the leader.
	Term() api.Term
	// Append logs an entry and waits until it is applied. Its error is one for api.OutcomeOf.
	Append(kind fsm.EntryKind, body []byte) error
	// AwaitDisk waits until the given bytes may be logged, or returns why they may not.
	AwaitDisk(bytes int) error
	// RespAddr returns the node's address for clients.
	RespAddr() string
	// NodeIDAt finds the member that has an address for clients.
	NodeIDAt(respAddr string) (id string, ok bool)
}

// Config configures an Importer. All fields but the last two are required.
type Config struct {
	Host          Host
	Machine       *fsm.Machine
	Capacity      *capacity.Limits
	Group         *lifecycle.Group
	Log           *slog.Logger
	Entropy       func() uint64
	EntryBytesMax int
	// SourceAuth and SourceTLS are those of cluster.Config.
	SourceAuth func() (user, password string)
	SourceTLS  func(addr string) (*tls.Config, error)
}

// Importer runs the live import while its node leads.
type Importer struct {
	cfg       Config
	wake      chan struct{} // signals a request to end the import
	newSource chan struct{} // signals that the import has a new source
	// received counts the bytes read from sources.
	received atomic.Int64
	// promoted is the source that a Sentinel named last, or nil.
	promoted atomic.Pointer[fsm.ImportSource]
	// blockedAt is the import with an obstacle that may not be in the log yet, or nil. It belongs to Run.
	blockedAt *fsm.Import

	mu   sync.Mutex
	link Link
	conn net.Conn // the current session's connection
	// cancel ends the current session, also while it connects. It is nil between sessions.
	cancel context.CancelFunc
	// offered is the link that Start opened for the import identified by offeredBy.
	offered   *psync.Link
	offeredBy uint64
	// ending is the pending request of End.
	ending *ending
}

type ending struct {
	abandon     bool
	acceptsLoss bool
	next        *fsm.ImportSource // if set, only the session ends, and the import goes on with this source
	done        chan error        // buffered
}

// New returns an Importer, which does nothing until Run is called.
func New(cfg Config) *Importer {
	return &Importer{cfg: cfg, wake: make(chan struct{}, 1), newSource: make(chan struct{}, 1)}
}

func (im *Importer) leading() bool { return im.cfg.Host.Term().Serving() }

// State returns the current import, or nil. The link is only meaningful on the leader.
func (im *Importer) State() (*fsm.Import, Link) {
	im.mu.Lock()
	defer im.mu.Unlock()
	state, link := im.cfg.Machine.Import(), im.link
	if state != nil && state.Obstacle != "" { // A new connection or a new leader does not bring the missing writes.
		link.Up = false
		if !link.Blocked {
			link.Problem = strings.TrimSuffix(state.Obstacle+"; "+link.Problem, "; ")
		}
		link.obstacle = cmp.Or(link.obstacle, state.Obstacle)
	}
	return state, link
}

// ReceivedBytes returns the bytes read from sources since the process started.
func (im *Importer) ReceivedBytes() int64 { return im.received.Load() }

// checkCluster returns the reason why the cluster cannot begin an import.
func (im *Importer) checkCluster(from fsm.ImportSource, replace bool) error {
	if !im.leading() {
		return callnotes.Refusal(command.ErrNotLeader)
	}
	if im.cfg.Machine.Slots() != nil {
		return ErrImportSharded
	}
	if im.cfg.Machine.Import() != nil {
		return ErrImporting
	}
	if !replace && len(im.cfg.Machine.Keyspaces()) > 0 {
		return ErrHoldsData // fail before the source starts a dump
	}
	return nil
}

// Check makes the checks of Start, but asks the source for no data and logs nothing.
func (im *Importer) Check(ctx context.Context, from fsm.ImportSource, replace bool) error {
	if err := im.checkCluster(from, replace); err != nil {
		return err
	}
	l, err := im.openSource(ctx, from)
	if err != nil {
		return sourceRefusal(from, err)
	}
	return l.Close()
}

func sourceRefusal(from fsm.ImportSource, err error) error {
	return callnotes.Refusal(fmt.Errorf("%s: %w", sourceAddr(from), err))
}

// Start starts an import if the source is suitable and accepts a replica. It returns once the start is committed;
// the data arrive later.
func (im *Importer) Start(ctx context.Context, from fsm.ImportSource, replace bool) error {
	if err := im.checkCluster(from, replace); err != nil {
		return err
	}
	l, err := im.openSource(ctx, from)
	if err != nil {
		return sourceRefusal(from, err)
	}
	if err := l.RequestFullSync(); err != nil {
		return sourceRefusal(from, errors.Join(err, l.Close()))
	}
	l.CloseWith(context.Background())
	by := im.cfg.Entropy()
	im.offer(l, by)
	if err := im.begin(&fsm.ImportStep{Begin: &from, Replace: replace, By: by}); err != nil {
		return err
	}
	im.cfg.Log.Info("import started", "source", sourceAddr(from))
	return nil
}

// begin logs the first step of an import, and reports whether it has taken effect.
func (im *Importer) begin(step *fsm.ImportStep) error {
	im.promoted.Store(nil)
	im.updateLink(func(l *Link) { *l = Link{} })
	if err := im.applyStep(step, nil); err != nil {
		im.offer(nil, 0)
		_, err = api.OutcomeOf(err)
		return err
	}
	if state := im.cfg.Machine.Import(); state == nil || state.ImportSource != *step.Begin {
		im.offer(nil, 0)
		if state != nil {
			return ErrImporting
		}
		return ErrHoldsData
	}
	im.connectNow()
	return nil
}

func refusal(text string) error { return callnotes.Refusal(errors.New(text)) }

func sourceAddr(s fsm.ImportSource) string { return net.JoinHostPort(s.Host, strconv.Itoa(s.Port)) }

// End applies what has arrived and makes the cluster writable again. With abandon, which is allowed at any stage,
// it deletes the imported data instead. It refuses to keep data that are known to differ from the source's.
func (im *Importer) End(ctx context.Context, abandon bool) error {
	return im.awaitEnd(ctx, &ending{abandon: abandon, acceptsLoss: abandon})
}

// EndWithLoss ends the import and keeps the data, even if they lack some of the source's writes.
func (im *Importer) EndWithLoss(ctx context.Context) error {
	return im.awaitEnd(ctx, &ending{acceptsLoss: true})
}

// Loss describes what the running import is known to lack, apart from what it has skipped on request, or returns "".
func (im *Importer) Loss() string {
	state, link := im.State()
	if state == nil {
		return ""
	}
	var parts []string
	if state.Failed > 0 {
		parts = append(parts, fmt.Sprintf("%d writes of the source failed here, the first with: %s", state.Failed, state.Failure))
	}
	if state.FailedKeys != "" {
		parts = append(parts, "the keys are "+state.FailedKeys)
	}
	if state.Skipped > 0 && !state.SkipUnsupported {
		parts = append(parts, state.FirstSkipped)
	}
	if state.GuessedTimes != "" && !isReplica(state) {
		parts = append(parts, psync.LossOfSampleTimes)
	}
	if link.obstacle != "" {
		parts = append(parts, "the source's latest writes are missing: "+link.obstacle)
	}
	return strings.Join(parts, "; ")
}

// checkEnd returns the reason why the import cannot end in that way.
func (im *Importer) checkEnd(end *ending) error {
	switch state, loss := im.cfg.Machine.Import(), im.Loss(); {
	case state == nil:
		return ErrNoImport
	case end.abandon, end.next != nil:
	case !state.Synced:
		return ErrImportUnsynced
	case loss != "" && !end.acceptsLoss:
		return refusal(loss + ". REDOUBT IMPORT ABORT removes the data, and REDOUBT IMPORT ACCEPT-LOSS keeps them as they are")
	}
	return nil
}

func (im *Importer) awaitEnd(ctx context.Context, end *ending) error {
	if !im.leading() {
		return callnotes.Refusal(command.ErrNotLeader)
	}
	if err := im.checkEnd(end); err != nil {
		return err
	}
	if !end.acceptsLoss {
		if err := im.catchUp(ctx); err != nil {
			return err
		}
	}
	end.done = make(chan error, 1)
	if !im.requestEnd(end) {
		return ErrImporting // another call is ending it
	}
	select {
	case err := <-end.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-im.cfg.Group.Closing():
		return command.ErrClosed
	}
}

// requestEnd asks the importer to finish. It returns false if a request is already pending.
func (im *Importer) requestEnd(end *ending) bool {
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
func (im *Importer) interruptLocked() {
	switch {
	case im.cancel == nil || im.ending == nil:
	case im.conn == nil || im.ending.abandon || im.ending.next != nil: // A source that hangs must not delay the end.
		im.cancel()
	default:
		_ = im.conn.SetReadDeadline(time.Now().Add(drainTime))
	}
}

func (im *Importer) endRequest() *ending {
	im.mu.Lock()
	defer im.mu.Unlock()
	return im.ending
}

// Run starts sessions and serves end requests until the node closes.
func (im *Importer) Run() {
	var after time.Time // the earliest time to reconnect
	full := false       // the last session has left no room, so there is no need to wait once there is some
	for {
		select {
		case <-tick.After(pollPeriod):
		case <-im.wake:
		case <-im.newSource: // A poll may have tried that source already, so the delay stays.
		case <-im.cfg.Group.Closing():
			im.completeEnd(command.ErrClosed)
			im.offer(nil, 0)
			return
		}
		term := im.cfg.Host.Term()
		state := im.cfg.Machine.Import()
		if term.Serving() {
			im.recordObstacle()
		} else {
			im.offer(nil, 0) // the new leader opens its own link
		}
		switch end := im.endRequest(); {
		case !term.Serving() || state == nil:
			im.completeEnd(command.ErrNotLeader)
			im.promoted.Store(nil)
			after = time.Time{}
		case end != nil:
			err := im.end(end)
			if err == nil {
				after = time.Time{} // The delay was meant for the former source.
			}
			im.completeEnd(err)
		case time.Now().After(after), full && im.checkCapacity() == nil:
			err := im.runSession(term)
			full = errors.Is(err, capacity.ErrNoMemory) && im.checkCapacity() != nil
			after = time.Now().Add(retryDelay)
			if isBlocked(err) {
				after = time.Now().Add(blockedRetryDelay)
			}
			if im.cfg.Host.Term() != term {
				err = nil // the next leader resumes
			}
			im.sessionEnded(err)
		}
	}
}

// end logs the end of the import. No session may be running.
func (im *Importer) end(end *ending) error {
	s := newSession(im)
	if s == nil {
		return ErrNoImport
	}
	if err := im.checkEnd(end); err != nil { // The session has applied more since the request.
		return err
	}
	if end.next != nil {
		return s.turnTo(end.next)
	}
	loss := im.Loss()
	err := s.apply(s.state.ImportPosition, end.abandon, true)
	if err == nil && loss != "" && !end.abandon {
		im.cfg.Log.Warn("the import was ended although it is incomplete", "loss", loss)
	}
	if err == nil {
		im.cfg.Log.Info("import ended", "source", sourceAddr(s.state.ImportSource),
			"abandoned", end.abandon, "offset", s.state.Offset)
	}
	return err
}

// completeEnd responds to the pending end request, if any.
func (im *Importer) completeEnd(err error) {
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

func (im *Importer) sessionEnded(err error) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.conn, im.cancel, im.link.Up = nil, nil, false
	if isBlocked(err) {
		im.link.obstacle = err.Error()
	}
	if im.ending != nil || err == nil {
		return
	}
	im.link.Blocked = isBlocked(err)
	if text := err.Error(); im.link.Problem != text {
		im.link.Problem = text
		if im.link.Blocked {
			im.cfg.Log.Error("the import is blocked", "err", err)
			return
		}
		im.cfg.Log.Warn("lost the connection to the import source; reconnecting", "err", err)
	}
}

// errBlocked means that the source has sent something that this cluster cannot import.
var errBlocked = errors.New("the import cannot continue")

func isBlocked(err error) bool {
	return errors.Is(err, errBlocked) || redisimport.IsPermanent(err)
}

// updateLink changes the link's state under the lock.
func (im *Importer) updateLink(change func(l *Link)) {
	im.mu.Lock()
	defer im.mu.Unlock()
	change(&im.link)
}

// applyStep logs a step with its commands and waits until it is applied.
func (im *Importer) applyStep(s *fsm.ImportStep, units []byte) error {
	body, err := fsm.AppendImport(make([]byte, 0, len(units)+headBytes), s)
	if err != nil {
		return err
	}
	return im.cfg.Host.Append(fsm.EntryImport, append(body, units...))
}
