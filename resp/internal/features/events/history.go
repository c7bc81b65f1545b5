package events

import (
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

// point is a log entry, by its index and its log time.
type point struct {
	index   uint64
	logTime int64
}

// record is an event of an entry: a message, a keyspace event, a gap in the mail of another shard, or the start of a
// term. It never changes.
type record struct {
	point
	class command.EventClass
	db    int32
	// key is the channel of a message, and text is what was published. For a keyspace event, text is the event's name.
	key, text string
	fields    string // of a hash's event
	// selected is the value of KeyspaceSetting under which a keyspace event has happened.
	selected *selection
}

// recordBytes is the memory of a record besides its strings, with room for the slack of a slice.
const recordBytes = 96

// history has the records of the last link.ResumeTime, within a bound in bytes. It drops them a page at a time, and
// never overwrites one, so a reader can go through its records without a lock. Any goroutine may use it.
type history struct {
	bytesMax int64
	now      func() time.Time

	mu    sync.Mutex
	pages []*page // the oldest first; none is empty
	bytes int64
	// floor is the last entry of which a record may be missing.
	floor point
	// age counts the calls of grow. It stands in for the clock, which would cost time for each event.
	age int
}

// page is a run of records that were added at the same age of the history.
type page struct {
	records []record
	bytes   int64
	age     int
}

const (
	// A page ends with pageRecordsMax records, or when it has the pagesMin-th part of the bound.
	pageRecordsMax = 128
	pagesMin       = 64
	// pageAgeMax is the age from which a page is dropped.
	pageAgeMax = int(link.ResumeTime/positionPeriod) + 2
)

// KeepHistory makes the Router keep recent messages and keyspace events, so that it can resume subscribers. It must be
// called before Start. now is the node's wall clock.
func (r *Router) KeepHistory(bytesMax int64, now func() time.Time) {
	r.history = &history{bytesMax: bytesMax, now: now}
}

// atEveryNode reports whether an event belongs to its entry, so that each node has it. That is not so for what only the
// client's own node notices, such as a read of a missing key, nor for Sentinel's hellos, which a loading node drops.
func atEveryNode(e *command.Event) bool {
	const local = command.EventTracking | command.EventCall | command.EventMiss
	isSentinels := e.Class == command.EventMessage && (e.Key == sentinel.HelloChannel || e.Key == sentinel.SwitchMaster)
	return e.Class&local == 0 && !e.Unlogged && !isSentinels
}

// remember adds the events of an entry to the history. It returns the mark that precedes them, or nil if no subscriber
// needs one.
func (r *Router) remember(index uint64, happened []command.Event) *output.Mark {
	if r.history == nil {
		return nil
	}
	var at point
	for i := range happened {
		e := &happened[i]
		if !atEveryNode(e) {
			continue
		}
		at = point{index, r.backend.EventTime()}
		rec := record{point: at, class: e.Class, db: int32(e.DB), key: e.Key, text: e.Message}
		switch selected := r.Keyspace.inEffect(); {
		case e.Class == command.EventReplaced:
			r.history.restart(at)
			r.marked.each(func(c output.Receiver) { c.(Listener).Dismiss() }) // They may have come during the load.
		case e.Class&(command.EventMessages|command.EventGap|command.EventTerm) != 0:
			r.history.add(rec)
		case e.Class&selected.classes != 0:
			rec.text, rec.fields, rec.selected = e.Name, e.Message, selected
			r.history.add(rec)
		}
	}
	if at.index == 0 || r.marked.count.Load() == 0 {
		return nil
	}
	return r.markBehind(point{at.index - 1, at.logTime})
}

// restart forgets all records. The history is complete for the entries after floor.
func (h *history) restart(floor point) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pages, h.bytes, h.floor = nil, 0, floor
}

func (h *history) add(rec record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.openPage()
	size := int64(len(rec.key)+len(rec.text)+len(rec.fields)) + recordBytes
	p.records = append(p.records, rec)
	p.bytes += size
	for h.bytes += size; h.bytes > h.bytesMax; {
		h.dropPage()
	}
}

func (h *history) openPage() *page {
	capacity := 1
	if len(h.pages) > 0 {
		p := h.pages[len(h.pages)-1]
		if p.age == h.age && len(p.records) < pageRecordsMax && p.bytes < h.bytesMax/pagesMin {
			return p
		}
		capacity = len(p.records)
	}
	p := &page{records: make([]record, 0, capacity), age: h.age}
	h.pages = append(h.pages, p)
	return p
}

func (h *history) dropPage() {
	p := h.pages[0]
	h.pages[0] = nil
	h.pages = h.pages[1:]
	h.bytes -= p.bytes
	h.floor = p.records[len(p.records)-1].point
}

// grow must be called once in each positionPeriod. It drops the pages that are too old.
func (h *history) grow() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.age++; len(h.pages) > 0 && h.age-h.pages[0].age >= pageAgeMax; {
		h.dropPage()
	}
}

// after returns the records of all later entries than from. It returns false if some are missing, or if from is an
// entry of another log.
//
// A cluster that is put back from old copies uses the same indexes again for other entries. But the first of those
// begins a term, and its log time is later than that of any entry which was lost. So if this log has an entry up to
// from.index that is later than from.logTime, the logs have parted.
func (h *history) after(from point) (runs [][]record, complete bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.floor
	for _, p := range slices.Backward(h.pages) {
		first := sort.Search(len(p.records), func(i int) bool { return p.records[i].index > from.index })
		runs = append(runs, p.records[first:])
		if first > 0 {
			before = p.records[first-1].point
			break
		}
	}
	slices.Reverse(runs)
	return runs, before.index <= from.index && before.logTime <= from.logTime
}
