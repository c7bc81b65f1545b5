package content

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// These bound the replies that are in memory together. Most keys are small, so many first pages share a pipeline.
const (
	pipelineCallsMax = 1024
	pipelineLargeMax = 32 // calls that are expected to have a large reply
	pageElements     = 128
	pageBytes        = 64 << 10
)

// ErrChanged is the Err of a key that went away while it was read.
var ErrChanged = errors.New("it changed while it was read")

// Read returns the value of each key. A key takes several commands, so a write in between can give a value that the
// key never had. The error is that of the connection; each Value has its own.
func Read(s Server, db int, keys []string) ([]Value, error) {
	return ReadWithBuckets(s, db, keys, choosesNone)
}

// ReadWithBuckets is Read, but the destination of a series' rule also has the bucket that the rule is still filling.
// That is kept in the rule's source, so it counts only if isChosen accepts that key.
func ReadWithBuckets(s Server, db int, keys []string, isChosen func(key string) bool) ([]Value, error) {
	values := make([]Value, len(keys))
	w := workspaces.Get().(*workspace)
	defer w.release()
	if err := w.read(s, db, keys, isChosen, nil, values); err != nil {
		return nil, err
	}
	return values, nil
}

// Visit is Read for those who go through millions of keys. The values are valid only until visit returns, but what Pack
// makes of them lasts. isString, unless it is nil, says which keys probably hold strings. A right guess saves a
// command, and a wrong one costs one.
func Visit(s Server, db int, keys []string, isString func(i int) bool, visit func([]Value) error) error {
	w := workspaces.Get().(*workspace)
	defer w.release()
	w.values = slices.Grow(w.values[:0], len(keys))[:len(keys)]
	defer clear(w.values)
	if err := w.read(s, db, keys, choosesNone, isString, w.values); err != nil {
		return err
	}
	return visit(w.values)
}

func choosesNone(string) bool { return false }

func (w *workspace) read(
	s Server, db int, keys []string, isChosen func(key string) bool, isString func(i int) bool, values []Value,
) error {
	w.lacks = deadlinesLacking(s, db)
	w.beginRead(len(keys))
	for i, key := range keys {
		r := &w.readings[i]
		*r = reading{Value: &values[i], key: key, queue: &w.queue, isChosen: isChosen}
		if isString != nil && isString(i) {
			r.tryString()
		} else {
			r.askType()
		}
	}
	for batch := w.next(); len(batch) > 0; batch = w.next() {
		w.calls = w.calls[:0]
		for i := range batch {
			w.calls = append(w.calls, batch[i].call)
		}
		replies, err := w.pipeline(s, db, w.calls)
		if err != nil {
			return err
		}
		for i := range batch {
			batch[i].deliver(replies[i])
		}
	}
	return nil
}

type reply = respclient.Value

// request is a call, and what to do with its reply. That may be to make further requests.
type request struct {
	value *Value
	call  []string
	then  func(reply)
	// ifUnavailable, if set, gets the refusal of a server that lacks the call or does not allow it.
	ifUnavailable func(reply)
	// isTrial is set if the function then gets errors too.
	isTrial bool
}

func (r *request) deliver(v reply) {
	switch {
	case r.value.Err != nil:
	case r.isTrial:
		r.then(v)
	case r.ifUnavailable != nil && v.IsError() && isUnavailable(v):
		r.ifUnavailable(v)
	case v.IsError():
		r.value.Err = respclient.ReplyError(v.Str)
	case v.IsNull():
		r.value.Err = ErrChanged
	default:
		r.then(v)
	}
}

type queue struct {
	small, large lane
	// lacks says which deadlines need not be asked for.
	lacks deadlineKinds
}

// next returns requests that are valid until it is called again.
func (q *queue) next() []request {
	if batch := q.small.take(pipelineCallsMax); len(batch) > 0 {
		return batch
	}
	return q.large.take(pipelineLargeMax)
}

// lane has requests in their order, and reuses its memory. New requests collect while earlier ones are taken.
type lane struct {
	earlier, later round
	taken          int // of earlier
}

// round has requests, and the words of their calls.
type round struct {
	requests []request
	words    []string
}

func (r *round) reset() {
	clear(r.requests)
	clear(r.words)
	r.requests = r.requests[:0]
	r.words = r.words[:0]
}

// add returns the new request, which is valid until the next is added.
func (l *lane) add(v *Value, call []string, then, ifUnavailable func(reply)) *request {
	r := &l.later
	r.words = append(r.words, call...)
	r.requests = append(r.requests, request{v, r.words[len(r.words)-len(call):], then, ifUnavailable, false})
	return &r.requests[len(r.requests)-1]
}

func (l *lane) take(limit int) []request {
	if l.taken == len(l.earlier.requests) {
		l.earlier.reset()
		l.earlier, l.later = l.later, l.earlier
		l.taken = 0
	}
	from := l.taken
	l.taken = min(from+limit, len(l.earlier.requests))
	return l.earlier.requests[from:l.taken]
}

func (l *lane) reset() {
	l.earlier.reset()
	l.later.reset()
	l.taken = 0
}

// reading is a key that is being read.
type reading struct {
	*Value
	key      string
	queue    *queue
	isChosen func(key string) bool
}

// ask queues a call. A value that has filled a page is likely to fill the next.
func (r *reading) ask(then func(reply), call ...string) {
	if r.size >= pageElements {
		r.askLarge(then, nil, call...)
	} else {
		r.askOr(then, nil, call...)
	}
}

func (r *reading) askOr(then, ifUnavailable func(reply), call ...string) {
	r.queue.small.add(r.Value, call, then, ifUnavailable)
}

func (r *reading) askLarge(then, ifUnavailable func(reply), call ...string) {
	r.queue.large.add(r.Value, call, then, ifUnavailable)
}

// page returns the number of elements to ask for next.
func (r *reading) page() int { return min(max(r.size, pageElements), 8*pageElements) }

func (r *reading) askType() { r.ask(r.begin, "TYPE", r.key) }

// firstPageEnd is the offset of the last byte in a string's first page.
var firstPageEnd = strconv.Itoa(pageBytes - 1)

// tryString asks for the first page of a string. Any text in the reply shows the type too.
func (r *reading) tryString() {
	r.queue.small.add(r.Value, []string{"GETRANGE", r.key, "0", firstPageEnd}, r.beginString, nil).isTrial = true
}

func (r *reading) beginString(page reply) {
	if page.IsError() || page.Str == "" {
		r.askType()
		return
	}
	r.Type = "string"
	r.takePage(page)
	r.readDeadline()
}

func (r *reading) begin(typeName reply) {
	if typeName.Str == "none" {
		return
	}
	r.Type = typeName.Str
	if r.Type == valkeyBloomType {
		r.Type = bloomType
	}
	t, ok := types[r.Type]
	if r.Type == bitmapType {
		r.Type, t.read, ok = "string", readBitmap, true
	}
	if !ok {
		r.Err = fmt.Errorf("the type %s is not supported", Quote(r.Type))
		return
	}
	t.read(r)
	r.readDeadline()
}

// at returns an element of a reply, or nothing if the reply is too short.
func at(v reply, i int) reply {
	if i >= len(v.Elems) {
		return reply{}
	}
	return v.Elems[i]
}
