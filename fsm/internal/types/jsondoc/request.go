package jsondoc

import (
	"errors"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonpath"
	"github.com/redoubtdb/redoubt/fsm/internal/types/jsondoc/jsonval"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// replyError is the text of an error reply.
type replyError string

func (e replyError) Error() string { return string(e) }

// Most errors have the words of RedisJSON in Redis 8.8, which not always begin with a code.
const (
	errWrongType replyError = "Existing key has wrong Redis type"
	errNoKey     replyError = "ERR could not perform this operation on a key that doesn't exist"
	errNoPath    replyError = "ERR Path does not exist"
	errNoArray              = errNoPath + " or not an array"
	errNoObject             = errNoPath + " or not an object"
	errExpected  replyError = "WRONGTYPE wrong type of path value - expected "
	errUTF8      replyError = "Couldn't parse as UTF-8 string"
	errInteger   replyError = "Couldn't parse as integer"
	errDepth     replyError = "ERR recursion limit exceeded"
	errSyntax    replyError = command.ErrSyntax
	errOOM       replyError = command.ErrOOM
	errSize      replyError = "ERR the document would be larger than 80 MiB"
	errWork      replyError = "ERR the command takes too much work on these documents"
	errReplySize replyError = "ERR the reply would be larger than 512 MiB"
	errAbandoned replyError = "the read is abandoned" // It never reaches a client.
)

// Work is counted in the steps of scripts. It decides whether a call fails, so changing a number needs a new level.
const (
	callStepsMax = 400_000_000
	editSteps    = 100 // for changing one value
	stepBytes    = 4   // of text are parsed or printed in a step

	// The memory budget is asked for working memory in portions.
	portionBytes = 16 << 10
	matchBytes   = 160 // for a match, with the spare capacity of its slice
	rankBytes    = 8
	// Below release.LevelMemory a text is taken to need parseFactor times its length while it is parsed.
	parseFactor = 3
)

// request is one call of a command, with the buffers that the next one reuses.
type request struct {
	tx    *engine.Tx
	r     command.Reply
	args  [][]byte
	steps int
	owed  int // working memory that the budget has not been asked for
	// lent is the working memory for new values, which become data if they are stored. meter is lend, for the parser.
	lent  int
	meter jsonval.Meter

	// The current key. item is nil if it does not exist. root is stored with the changes so far.
	key          []byte
	item         *store.Item
	stored, root jsonval.Value

	path    jsonpath.Path
	onePath [1]string // backs getOptions.paths
	search  jsonpath.Search
	matches []match
	ranks   []int32 // backs match.ranks

	printer  jsonval.Printer
	onFull   func(*jsonval.Printer) bool // extendText, which would be allocated at each use
	printErr error
}

// match is a value that the path has found.
type match struct {
	jsonval.Value
	ranks []int32
	// result is set by an edit that has been applied to the value.
	result jsonval.Value
}

var requests = sync.Pool{New: func() any {
	q := new(request)
	q.search.OnWork, q.onFull, q.meter = q.work, q.extendText, q.lend
	return q
}}

// executor turns a command's function into an executor. The function either replies or returns an error. It changes
// nothing before it has passed all checks.
func executor(run func(q *request) error) engine.Executor {
	return func(tx *engine.Tx, c *command.Call, r command.Reply) {
		q := requests.Get().(*request)
		q.tx, q.r, q.args = tx, r, c.Args
		if err := run(q); err != nil {
			r.Error(err.Error())
		}
		q.release()
	}
}

const matchesKept = 256

func (q *request) release() {
	if cap(q.matches) > matchesKept || cap(q.printer.Buf) > 4*portionBytes {
		return
	}
	q.path.Reset()
	q.dropMatches()
	printer := jsonval.Printer{Buf: q.printer.Buf[:0]}
	*q = request{
		path: q.path, search: q.search, matches: q.matches, ranks: q.ranks, printer: printer, onFull: q.onFull,
		meter: q.meter,
	}
	requests.Put(q)
}

func (q *request) dropMatches() {
	clear(q.matches)
	q.matches, q.ranks = q.matches[:0], q.ranks[:0]
}

// work announces steps to the limit of a call, to the script that has made it, and to the meter of a read.
func (q *request) work(steps int) error {
	q.tx.Spend(steps)
	if q.steps += steps; q.steps > callStepsMax {
		return errWork
	}
	if !q.tx.Afford(steps) {
		return errAbandoned
	}
	return nil
}

func (q *request) borrow(bytes int) error {
	if q.owed += bytes; q.owed < portionBytes {
		return nil
	}
	bytes, q.owed = q.owed, 0
	if !q.tx.Borrow(bytes, command.Discard) {
		return errOOM
	}
	return nil
}

// measures reports whether the call pays for each value that it makes.
func (q *request) measures() bool { return q.tx.HasLevel(release.LevelMemory) && q.tx.MayRefuse() }

// lend borrows memory for a new value, and reports whether it is available.
func (q *request) lend(bytes int) bool {
	q.lent += bytes
	return q.borrow(bytes) == nil
}

// open looks up a key, which need not exist.
func (q *request) open(key []byte) error {
	it, d, ok := engine.Find[*document](q.tx, key, command.Discard)
	if !ok {
		return errWrongType
	}
	q.key, q.item, q.root = key, it, (jsonval.Value{})
	if it != nil {
		q.root = d.root
	}
	q.stored = q.root
	return nil
}

// pathArg returns the argument at an index, or the legacy path of the root if there is none.
func (q *request) pathArg(i int) string {
	if i >= len(q.args) {
		return "."
	}
	return store.UnsafeString(q.args[i])
}

func (q *request) parsePath(text string) error {
	if err := q.work(len(text)); err != nil {
		return err
	}
	if len(text) <= jsonpath.BytesMax && !utf8.ValidString(text) {
		return errUTF8
	}
	return q.path.Parse(text)
}

// parsed is a value among the arguments.
type parsed struct {
	jsonval.Value
	depth int
}

func (q *request) parseValue(text []byte) (v parsed, err error) {
	if err = q.work(len(text) / stepBytes); err != nil {
		return v, err
	}
	var meter jsonval.Meter
	if q.measures() {
		// The meter covers what is large. A packed value is about as long as its text, but floats are longer.
		meter, err = q.meter, q.borrow(engine.ArgBytes+parseFactor*min(len(text), portionBytes))
	} else {
		err = q.borrow(parseFactor * len(text))
	}
	switch {
	case err != nil:
	case !utf8.Valid(text):
		err = errUTF8
	default:
		v.Value, v.depth, err = jsonval.ParseWithin(store.UnsafeString(text), meter)
	}
	if errors.Is(err, jsonval.ErrMemory) {
		err = errOOM
	}
	return v, err
}

func integerArg(arg []byte) (int64, error) {
	n, ok := command.ParseInt(arg)
	if !ok {
		return 0, errInteger
	}
	return n, nil
}

// find replaces the matches with those of a path, or with its first one.
func (q *request) find(p *jsonpath.Path, firstOnly bool) (err error) {
	q.dropMatches()
	failure := q.search.Run(p, q.root, func(v jsonval.Value) bool {
		from := len(q.ranks)
		for _, rank := range q.search.Ranks {
			q.ranks = append(q.ranks, int32(rank))
		}
		q.matches = append(q.matches, match{Value: v, ranks: q.ranks[from:]})
		err = q.borrow(matchBytes + rankBytes*len(q.search.Ranks))
		return err == nil && !firstOnly
	})
	if failure != nil {
		return failure
	}
	return err
}

// read finds the matches of a read, for which a legacy path has at most one.
func (q *request) read(path string) error {
	if err := q.parsePath(path); err != nil {
		return err
	}
	return q.find(&q.path, q.path.Legacy())
}

// findToWrite finds all matches in the first argument's document, which must exist.
func (q *request) findToWrite(path string) error {
	if err := q.open(q.args[1]); err != nil {
		return err
	}
	if q.item == nil {
		return errNoKey
	}
	if err := q.parsePath(path); err != nil {
		return err
	}
	return q.find(&q.path, false)
}

// visitMatches announces work on the whole of each match, which may overlap.
func (q *request) visitMatches(stepsPerByte int) error {
	for i := range q.matches {
		if err := q.work(engine.ElementSteps + stepsPerByte*q.matches[i].Size()); err != nil {
			return err
		}
	}
	return nil
}

// multiply checks, before any copy is made, that each match of a kind can take a copy of something.
func (q *request) multiply(k jsonval.Kind, size, memory int) error {
	copies := 0
	for i := range q.matches {
		if k == jsonval.None || q.matches[i].Kind() == k {
			copies++
		}
	}
	if copies <= 1 {
		return nil
	}
	if size > jsonval.BytesMax/copies {
		return errSize
	}
	return q.borrow(copies * memory)
}

// editor returns the new value of a match, or one of kind None to remove it. v includes the changes within it. An
// editor that leaves m.result unset has left the value alone.
type editor func(m *match, v jsonval.Value) (jsonval.Value, error)

// edit applies an editor to all matches, the inner ones first, and changes q.root. With outerOnly it skips a match that
// repeats another or lies within it.
func (q *request) edit(outerOnly bool, e editor) (changed bool, err error) {
	if err := q.work(editSteps * len(q.matches)); err != nil {
		return false, err
	}
	sorted := make([]*match, 0, 1)
	for i := range q.matches {
		sorted = append(sorted, &q.matches[i])
	}
	if len(sorted) > 1 {
		slices.SortStableFunc(sorted, func(a, b *match) int { return slices.Compare(a.ranks, b.ranks) })
	}
	q.root, changed, err = q.rewrite(q.root, 0, sorted, outerOnly, e)
	return changed, err
}

// rewrite applies the matches that are v or lie within it. They share their first depth ranks.
func (q *request) rewrite(v jsonval.Value, depth int, matches []*match, outerOnly bool, e editor,
) (jsonval.Value, bool, error) {
	n := 0
	for n < len(matches) && len(matches[n].ranks) == depth {
		n++
	}
	here, within := matches[:n], matches[n:]
	if outerOnly && n > 0 {
		here, within = here[:1], nil
	}
	changes := make([]jsonval.Change, 0, 1)
	for ; len(within) > 0; within = within[n:] {
		rank := within[0].ranks[depth]
		for n = 1; n < len(within) && within[n].ranks[depth] == rank; {
			n++
		}
		_, child := v.At(int(rank))
		child, changed, err := q.rewrite(child, depth+1, within[:n], outerOnly, e)
		if err != nil {
			return v, false, err
		}
		if changed {
			changes = append(changes, jsonval.Change{Rank: int(rank), Value: child})
		}
	}
	changed := len(changes) > 0
	if len(changes) > 1 && q.measures() && !q.lend(v.EditBytes(len(changes))) {
		return v, false, errOOM
	}
	if changed {
		v = v.Edit(changes, nil)
	}
	for _, m := range here {
		edited, err := e(m, v)
		if err != nil {
			return v, false, err
		}
		if m.result.Kind() != jsonval.None {
			v, changed = edited, true
		}
	}
	return v, changed, nil
}

// update applies an editor to the matches of a kind, and stores the document if it has changed.
func (q *request) update(accept func(jsonval.Value) bool, event string, e editor) error {
	changed, err := q.edit(false, func(m *match, v jsonval.Value) (jsonval.Value, error) {
		if !accept(v) {
			return v, nil
		}
		return e(m, v)
	})
	if err != nil || !changed {
		return err
	}
	return q.commit(event)
}

// reserveBeyond checks that q.root may replace an earlier version of the document.
func (q *request) reserveBeyond(before jsonval.Value) error {
	if q.root.Size() > jsonval.BytesMax {
		return errSize
	}
	growth := q.root.Memory() - before.Memory()
	if kept := min(q.lent, growth); kept > 0 { // It must not count twice.
		q.tx.Repay(kept)
		q.lent -= kept
	}
	if !q.tx.Reserve(growth, command.Discard) {
		return errOOM
	}
	return nil
}

func (q *request) commit(event string) error {
	err := q.reserveBeyond(q.stored)
	if err == nil {
		q.store(event)
	}
	return err
}

func (q *request) store(event string) {
	q.tx.Store(q.key, q.item, &document{q.root})
	q.tx.Event(command.EventModule, event, q.key)
}

// replyResults writes the result of each match, or null where it has none. For a legacy path it writes only the last
// result, and returns missing if there is none.
func (q *request) replyResults(missing error, reply func(jsonval.Value)) error {
	if q.path.Legacy() {
		for _, m := range slices.Backward(q.matches) {
			if m.result.Kind() != jsonval.None {
				reply(m.result)
				return nil
			}
		}
		return missing
	}
	q.replyAllResults(reply)
	return nil
}

func (q *request) replyAllResults(reply func(jsonval.Value)) {
	q.r.Array(len(q.matches))
	for i := range q.matches {
		if v := q.matches[i].result; v.Kind() == jsonval.None {
			q.r.Null()
		} else {
			reply(v)
		}
	}
}

func count(n int) jsonval.Value { return jsonval.NewInt(int64(n)) }

func (q *request) replyCount(v jsonval.Value) {
	n, _ := v.Int()
	q.r.Int(n)
}

func isArray(v jsonval.Value) bool { return v.Kind() == jsonval.Array }
