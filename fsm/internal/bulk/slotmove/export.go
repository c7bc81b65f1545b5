// Package slotmove holds what a node keeps of a move between shards while it is under way: the exports at the source,
// and the incomplete records at the target. Package slotdata encodes what they carry.
package slotmove

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/slotdata"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// ExportsMax limits the open exports, each of which holds a snapshot and a backlog.
const ExportsMax = 8

// backlogWorkMax limits the share of slotdata.Changes.Work in Backlog, since work takes no memory.
const backlogWorkMax = 1 << 20

var (
	// ErrReplaced is for Exports.Fail.
	ErrReplaced = errors.New("the data of the source were replaced")

	errExportEnded    = errors.New("the export has ended")
	errExportLevel    = errors.New("the level of the source has changed")
	errExportReturned = errors.New("the release of the slots is no longer in effect")
)

// Export produces the batches of a move at its source: a copy of the slots, and then their changes up to the
// release. It is local to one node. Next must be called by one goroutine at a time; the other methods by any.
type Export struct {
	all           *Exports
	move          slots.Move
	level         uint32
	journal       slotdata.Journal // guarded by the machine's lock
	backlog, work atomic.Int64     // of the changes that Next has not returned

	// mu guards what the machine passes to Next. All but changes are set only under the machine's lock too. No
	// other lock is taken while it is held.
	mu      sync.Mutex
	changes []slotdata.Changes
	ending  *slotdata.Ending // set with proof by the release
	proof   slots.ReleasePoint
	feeds   string // for the last batch
	err     error

	// encoding guards the rest. Next holds it throughout, and the machine never waits for it.
	encoding sync.Mutex
	keys     *slotdata.Copy
	writer   store.PartWriter
	pull     func() ([]byte, bool) // resumes produce
	stop     func()
	unsent   []byte      // the rest of the records that were pulled last
	owed     int         // how many bytes of unsent still count as backlog
	pulled   slots.Batch // Synced and Release as they will be once unsent is empty
	sent     slots.Batch // the batch that Next returned last
}

// Exports are the open exports of a node. Its methods need the machine's lock.
type Exports struct {
	state *engine.State
	lock  sync.Locker
	open  []*Export
}

// NewExports returns the exports of a state that lock guards.
func NewExports(state *engine.State, lock sync.Locker) Exports {
	return Exports{state: state, lock: lock}
}

// Open starts the export of a move, which fails once its backlog reaches backlogMax.
func (x *Exports) Open(move slots.Move, backlogMax int) (*Export, error) {
	if len(x.open) >= ExportsMax {
		return nil, fmt.Errorf("the source already takes part in %d moves", ExportsMax)
	}
	e := &Export{
		all: x, move: move, level: x.state.Level, keys: slotdata.NewCopy(x.state, move.Slots),
		journal: slotdata.Journal{Slots: move.Slots, BytesMax: backlogMax},
	}
	e.sent.Feeds = x.handover() // A target that lacks a feed need not get the copy.
	e.pull, e.stop = iter.Pull(e.produce)
	x.open, x.state.Journals = append(x.open, e), append(x.state.Journals, &e.journal)
	return e, nil
}

func (x *Exports) handover() string {
	if x.state.Feeds == nil {
		return ""
	}
	return x.state.Feeds.Handover()
}

// Next returns the next batch, with about goalBytes of data and never more than twice that and a header. It does not
// wait for changes, so the data may be empty. The batch that has a Release is the last. After an error the move must be
// abandoned.
func (e *Export) Next(goalBytes int) (b slots.Batch, data []byte, err error) {
	e.encoding.Lock()
	defer e.encoding.Unlock()
	more := true
	e.writer.Goal = max(goalBytes, 1)
	if len(e.unsent) == 0 {
		e.unsent, more = e.pull()
	}
	if err := e.failure(); err != nil || !more {
		return b, nil, cmp.Or(err, errExportEnded)
	}
	data = e.nextPiece()
	if e.sent.Seq > 0 {
		e.sent.Feeds = ""
	}
	e.sent.Seq++
	e.sent.Progress = slots.Progress{
		Keys: e.keys.Written, TotalKeys: e.keys.Keys,
		Bytes: e.sent.Bytes + int64(len(data)),
	}
	if len(e.unsent) == 0 {
		e.sent.Synced, e.sent.Release = e.pulled.Synced, e.pulled.Release
	}
	if e.sent.Final() {
		e.sent.Feeds = e.pulled.Feeds
	}
	return e.sent, data, nil
}

// nextPiece takes the data of one batch from unsent.
func (e *Export) nextPiece() []byte {
	piece := e.unsent
	if len(piece) == 0 {
		return nil
	}
	if len(piece)-e.writer.Goal > e.writer.Goal {
		piece = piece[:e.writer.Goal]
	}
	e.unsent = e.unsent[len(piece):]
	paid := max(0, e.owed-len(e.unsent))
	e.owed -= paid
	e.backlog.Add(-int64(paid))
	return append(slotdata.Header{Level: e.level, Incomplete: len(e.unsent) > 0}.Append(nil), piece...)
}

// produce yields all records of the move, in portions that the target can apply on their own.
func (e *Export) produce(yield func([]byte) bool) {
	w := &e.writer
	w.Emit = yield
	e.keys.Write(w)
	e.pulled.Synced = true
	for {
		c, ending := e.takeChanges()
		if ending != nil {
			ending.Write(w)
			e.pulled.Release, e.pulled.Feeds = e.proof, e.feeds
			w.Flush()
			return
		}
		w.Buf, w.Work = append(w.Buf, c.Records...), w.Work+c.Work
		e.owed += len(c.Records)
		if (c.Records == nil || w.Full()) && !w.Flush() {
			return
		}
	}
}

// takeChanges returns the changes of the oldest entry. If there is none and the slots are released, it returns the
// ending.
func (e *Export) takeChanges() (c slotdata.Changes, ending *slotdata.Ending) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.changes) == 0 {
		return c, e.ending
	}
	c, e.changes[0] = e.changes[0], slotdata.Changes{}
	e.changes = e.changes[1:]
	e.work.Add(-int64(c.Work))
	return c, nil
}

func (e *Export) failure() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.err
}

// Backlog returns the bytes of the changes that Next has not returned yet. Slow commands count for more, so that the
// slots are not released while the target has much to do. It takes no lock.
func (e *Export) Backlog() int { return int(e.backlog.Load() + min(e.work.Load(), backlogWorkMax)) }

// Close ends the export. It may be called more than once.
func (e *Export) Close() {
	e.all.lock.Lock()
	e.fail(errExportEnded)
	e.all.open = slices.DeleteFunc(e.all.open, func(o *Export) bool { return o == e })
	e.all.lock.Unlock()

	e.encoding.Lock()
	defer e.encoding.Unlock()
	e.stop()
	e.keys, e.writer, e.unsent = nil, store.PartWriter{}, nil
	e.backlog.Store(0)
	e.work.Store(0)
}

// The functions below need the machine's lock.

func (e *Export) stopRecording() {
	s := e.all.state
	s.Journals = slices.DeleteFunc(s.Journals, func(j engine.Journal) bool { return j == &e.journal })
}

func (e *Export) fail(err error) {
	e.stopRecording()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.err, e.changes, e.ending = cmp.Or(e.err, err), nil, nil
}

// Fail ends all exports.
func (x *Exports) Fail(err error) {
	for _, e := range x.open {
		e.fail(err)
	}
}

// TakeChanges adds the changes of the current entry to the backlogs.
func (x *Exports) TakeChanges() {
	for _, e := range x.open {
		switch c, err := e.journal.Take(); {
		case err != nil:
			e.fail(err)
		case e.level != x.state.Level:
			e.fail(errExportLevel)
		case len(c.Records) == 0:
		case e.backlog.Add(int64(len(c.Records))) >= int64(e.journal.BytesMax):
			e.fail(slotdata.ErrBacklog)
		default:
			e.mu.Lock()
			e.changes = append(e.changes, c)
			e.work.Add(int64(c.Work))
			e.mu.Unlock()
		}
	}
}

// Update lets the exports react to a new slot state.
func (x *Exports) Update() {
	x.TakeChanges() // No change may be queued after the release.
	for _, e := range x.open {
		switch proof, released := x.state.Slots.Released(&e.move); {
		case e.err != nil:
		case e.ending != nil:
			if proof != e.proof {
				e.fail(errExportReturned)
			}
		case released:
			e.stopRecording()
			ending := slotdata.NewEnding(x.state, &e.move.Slots)
			e.mu.Lock()
			e.ending, e.proof, e.feeds = ending, proof, x.handover()
			e.mu.Unlock()
		default:
			if err := x.state.Slots.CheckRelease(&e.move); err != nil {
				e.fail(err)
			}
		}
	}
}
