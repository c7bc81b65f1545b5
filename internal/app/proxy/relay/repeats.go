package relay

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// A library that waits too long for a reply closes its connection, and sends the same pipeline on another. The first
// copy may have run. So a Session that ends in this way leaves a mark, which describes the pipeline's first writes and
// learns how many of all its writes have run (docs/adr/0099). A pipeline of the same user that begins with equal writes
// claims the mark and waits for that number. That many of its writes get errRepeated, and the others run. For example:
//
//	first copy    DEL k (has run)    RPUSH k a (has run)    INCR n (has not)
//	second copy   UNKNOWN            UNKNOWN                runs
//
// The second copy may be another caller's, so it never gets the first one's replies. The true second copy then finds no
// mark and runs, and the data have each caller's write once.
//
// In this file, a write is a command that may write and does not block, or a whole transaction that has one.

const errRepeated = "UNKNOWN the write was not run again: an equal one, whose client has hung up, may have been applied"

const (
	// openingWritesMax is how many writes two pipelines must have in common to count as equal.
	openingWritesMax = 32
	// A long pipeline may arrive in several pieces, and any of them may also be the start of another pipeline. A Session
	// remembers the first of them and the latest ones, for at most openingTimeMax.
	openingsMax    = 16
	openingTimeMax = 30 * time.Second
	// hashedBytesMax is how much of a write its fingerprint covers: half of it at each end.
	hashedBytesMax = 64 << 10
)

// repeats is what a Session knows of its own pipeline as a first copy, and as a second.
type repeats struct {
	// writes counts the writes of the pipeline that have been answered, and pieceWrites those of the present piece.
	writes, pieceWrites int
	openings            []opening
	// judged is set once the present piece can no longer claim a mark, because a write of it has gone to a node or
	// it has had the result of one.
	judged bool
	mark   *mark // is the one that this Session has left, or nil
	// heldUp is set if the proxy has left some of this pipeline unread for a while. provisional is set while mark stands
	// only for that reason, and stalled if the head command was waiting at the last check (see CheckUnread).
	heldUp, provisional, stalled bool
	// claimed is the mark that this pipeline repeats, or nil. The first before writes of that mark are not part of this
	// pipeline. Once the mark is settled, refusals counts the writes that have yet to get errRepeated.
	claimed          *mark
	before, refusals int
}

var fingerprintSeed = maphash.MakeSeed()

// fingerprint returns a hash of a write, its user and its database. selected is the command that has chosen that.
func (s *Session) fingerprint(selected, write []byte) uint64 {
	const half = hashedBytesMax / 2
	hash := maphash.Bytes(fingerprintSeed, write[:min(len(write), half)]) + uint64(len(write))
	if len(write) > half {
		hash = 31*hash + maphash.Bytes(fingerprintSeed, write[max(len(write)-half, half):])
	}
	db := selected[bytes.LastIndexAny(selected[:len(selected)-2], "\n ")+1:]
	return 31*(31*hash+maphash.Bytes(fingerprintSeed, db)) + maphash.String(fingerprintSeed, cmp.Or(s.state.user, "default"))
}

// pendingWrite is a write that has no reply yet.
type pendingWrite struct {
	call
	raw, selected []byte
	// index is that of its last command among the unanswered ones, and position is the one that it has if all of them
	// are part of the batch.
	index, position int
}

// pendingWrites yields the writes among the classified commands.
func (s *Session) pendingWrites(yield func(pendingWrite) bool) {
	rest, selected, position := s.in.bytes.Bytes(), s.state.selectCommand(), s.trip.position
	queuing, writes, queue := s.state.txn.open, s.state.txn.holds.writes, slices.Clip(s.state.txn.queue.Bytes())
	for i, c := range s.in.calls() {
		w := pendingWrite{call: c, raw: rest[:c.size], selected: selected, index: i, position: position}
		rest = rest[c.size:]
		isWrite := c.kind.writes() && !c.kind.blocks()
		switch {
		case queuing && c.kind.queues():
			writes, queue = writes || c.kind.writes(), append(queue, w.raw...)
			continue
		case c.kind == kindMulti:
			queuing = true
			continue
		case c.passes():
			if c.kind == kindSetting && c.is("select") {
				selected = w.raw
			}
			continue
		case queuing:
			isWrite, w.raw = writes && c.kind == kindExec, queue
			queuing, writes, queue = false, false, nil
		}
		position++
		if isWrite && !yield(w) {
			return
		}
	}
}

// pendingOpening returns the fingerprints of the first pending writes.
func (s *Session) pendingOpening() (writes []uint64) {
	for w := range s.pendingWrites {
		if writes = append(writes, s.fingerprint(w.selected, w.raw)); len(writes) == openingWritesMax {
			break
		}
	}
	return writes
}

// beginPiece is called when input arrives after all earlier input was answered.
func (s *Session) beginPiece(now time.Time) {
	r, p := &s.repeats, &s.pipeline
	continues := p.bytes >= pieceBytesMin && now.Sub(p.answered) < piecePauseMax
	if !continues {
		s.releaseClaim(true)
		s.withdrawMark()
		r.heldUp = false
	}
	if !continues || r.pieceWrites < 2 && r.claimed == nil {
		r.writes, r.openings = 0, r.openings[:0]
	}
	r.pieceWrites, r.judged = 0, false
}

// noteAnsweredWrite is called when the head command, which is a write, gets its reply.
func (s *Session) noteAnsweredWrite() {
	r := &s.repeats
	endsSmallPiece := s.in.bytes.Len() == len(s.in.head()) && s.pipeline.bytes < pieceBytesMin
	if r.pieceWrites < openingWritesMax && !endsSmallPiece {
		if r.pieceWrites == 0 || len(r.openings) == 0 {
			r.addOpening(s.pipeline.began)
		}
		raw, last := s.in.head(), &r.openings[len(r.openings)-1]
		if s.state.txn.open {
			raw = s.state.txn.queue.Bytes()
		}
		last.writes = append(last.writes, s.fingerprint(s.state.selectCommand(), raw))
	}
	r.writes++
	r.pieceWrites++
	r.judged = r.judged || r.claimed == nil // A write that is refused during the wait has not had the mark's answer.
	if r.refusals > 0 {
		if r.refusals--; r.refusals == 0 {
			s.releaseClaim(true)
		}
	}
}

func (r *repeats) addOpening(now time.Time) {
	for len(r.openings) > 0 && now.Sub(r.openings[0].began) > openingTimeMax {
		r.openings = slices.Delete(r.openings, 0, 1)
	}
	if len(r.openings) == openingsMax {
		r.openings = slices.Delete(r.openings, 1, 2)
	}
	r.openings = slices.Grow(r.openings, 1)[:len(r.openings)+1]
	last := &r.openings[len(r.openings)-1]
	*last = opening{before: r.writes, writes: last.writes[:0], began: now}
}

// ClientTimedOut reports that the application has waited for HangUpCountsAfter or longer, and is about to be reported
// as hung up. Its library may then send the pipeline again.
func (s *Session) ClientTimedOut(now time.Time) {
	r := &s.repeats
	r.provisional = false
	if r.mark != nil || r.claimed != nil || s.owner != nil || s.client.Own || len(s.in.calls()) == 0 || s.mayBeRepeated() {
		return
	}
	if s.headBlocks() && !s.pipeline.disrupted { // The wait was meant, so the application has simply left.
		return
	}
	// Most libraries begin again at the start of their pipeline, and some at its first command without a reply.
	pending := s.pendingOpening()
	var openings []opening
	if len(pending) > 0 {
		openings = append(openings, opening{before: r.writes, writes: pending})
	}
	for _, o := range r.openings {
		o.writes = slices.Clone(o.writes)
		if o.before+len(o.writes) == r.writes {
			o.writes = append(o.writes, pending[:min(len(pending), openingWritesMax-len(o.writes))]...)
		}
		openings = append(openings, o)
	}
	if len(openings) > 0 {
		r.mark = s.shared.marks.add(now, openings)
	}
}

// UnreadPeriod is the time between two calls of CheckUnread.
const UnreadPeriod = HangUpCountsAfter / 2

// CheckUnread must be called regularly while the caller leaves input unread, and for as long as it returns true.
//
// The end of a connection arrives behind its input. So if the application hangs up now, only a reply can reveal that,
// by causing a reset. While the head command waits, there is no reply, and the second copy could arrive first. The
// Session therefore leaves its mark in advance, and withdraws the mark once replies have flowed for a period without a
// reset.
func (s *Session) CheckUnread(now time.Time) (again bool) {
	r := &s.repeats
	wasStalled := r.stalled
	r.heldUp, r.stalled = true, !s.wait.since.IsZero() && now.Sub(s.wait.since) >= UnreadPeriod
	switch {
	case s.phase == closed:
		return false
	case r.stalled && r.mark == nil && s.end.stage < hungUp:
		s.ClientTimedOut(now)
		r.provisional = r.mark != nil
	case !r.stalled && !wasStalled:
		s.withdrawMark()
	}
	return r.provisional
}

// withdrawMark is called when the application is known to be still there.
func (s *Session) withdrawMark() {
	if r := &s.repeats; r.provisional {
		s.shared.marks.withdraw(r.mark)
		r.mark, r.provisional = nil, false
	}
}

// mayBeRepeated reports whether a second copy of the pipeline does no harm: it only pops, which the cancellation
// undoes, or its one write leaves the same data if it runs twice.
func (s *Session) mayBeRepeated() bool {
	writes, onlyPops, idempotent := 0, true, false
	for w := range s.pendingWrites {
		writes, onlyPops = writes+1, onlyPops && w.pops
		idempotent = writes == 1 && isIdempotent(w.call, w.raw)
	}
	return s.repeats.writes == 0 && (onlyPops || idempotent)
}

// isIdempotent leaves out the writes whose reply commonly decides something, such as SET NX, which takes a lock.
func isIdempotent(c call, raw []byte) bool {
	if !c.is("set", "expire", "pexpire", "expireat", "pexpireat") {
		return c.is("setex", "psetex", "mset", "hset", "hmset", "del", "unlink", "hdel", "persist", "script|load", "xreadgroup")
	}
	args := argsOf(raw)
	isCondition := func(option []byte) bool {
		_, isNumber := command.ParseInt(option)
		return !isNumber && !slices.Contains([]string{"ex", "px", "exat", "pxat", "keepttl"}, strings.ToLower(string(option)))
	}
	return !slices.ContainsFunc(args[min(len(args), 3):], isCondition)
}

// markedBatch ties a cancellation to the mark that waits for its result.
type markedBatch struct {
	marks     *marks
	mark      *mark
	answered  int   // counts the mark's writes in front of the batch's unanswered ones
	positions []int // of those writes
	pending   int   // counts those writes and the ones behind the batch
}

// markBatch returns what the cancellation of the Session's batch must tell its mark, or nil.
func (s *Session) markBatch() *markedBatch {
	if s.repeats.mark == nil {
		return nil
	}
	b := &markedBatch{marks: &s.shared.marks, mark: s.repeats.mark, answered: s.repeats.writes}
	for w := range s.pendingWrites {
		b.pending++
		if w.index < s.trip.batchCalls {
			b.positions = append(b.positions, w.position)
		}
	}
	b.marks.await(b.mark)
	return b
}

// Ran must be called once for each cancellation, with the number of the batch's units that have run. That is -1 if
// nobody can tell.
func (f Cancellation) Ran(now time.Time, units int) {
	b := f.marked
	if b == nil {
		return
	}
	writes := b.pending // No later write may run while an earlier one perhaps has not.
	if units >= 0 {
		writes, _ = slices.BinarySearch(b.positions, units)
	}
	b.marks.count(now, b.mark, b.answered+writes)
}

// endRepeats is called when the Session is about to close. A library also resends if the proxy closes its connection in
// the middle of a pipeline. The result must be called once the Session's batch has been abandoned.
func (s *Session) endRepeats() (done func()) {
	r, now := &s.repeats, s.pipeline.latest
	unlinked := s.phase == delegating || s.trip.risk == unprotected || s.trip.risk == nodeBound
	if s.end.stage < hungUp && (r.writes > 0 || s.trip.risk != harmless || unlinked) {
		s.ClientTimedOut(now)
	}
	s.releaseClaim(false)
	if r.mark == nil {
		return func() {}
	}
	ran := r.writes
	if unlinked { // No link tells which of these writes have run.
		for range s.pendingWrites {
			ran++
		}
	}
	return func() { s.shared.marks.count(latest(now, r.mark.made), r.mark, ran) }
}

func (s *Session) releaseClaim(answered bool) {
	if r := &s.repeats; r.claimed != nil {
		s.shared.marks.release(s.pipeline.latest, r.claimed, answered && r.judged)
		r.claimed, r.refusals = nil, 0
	}
}

// awaitsFirstCopy reports whether the head command must wait, because its pipeline may repeat one that is not settled.
func (s *Session) awaitsFirstCopy(now time.Time) bool {
	r := &s.repeats
	if r.claimed == nil && (s.shared.marks.standing.Load() == 0 || r.judged || !s.claim(now)) {
		return false
	}
	switch {
	case r.claimed == nil: // It is too early to tell.
		if s.phase == detached {
			s.connect()
		}
		return true
	case s.end.stage >= hungUp: // The answer would reach nobody.
		s.close()
		return true
	case r.refusals > 0:
		return false
	}
	ran, settled := s.shared.marks.result(r.claimed)
	if !settled {
		return true
	}
	r.judged = true
	if r.refusals = max(ran-r.before, 0); r.refusals == 0 {
		s.releaseClaim(true)
	}
	return false
}

// claim looks for a mark that the pipeline repeats. It returns true if it has claimed one, or cannot tell yet.
func (s *Session) claim(now time.Time) bool {
	if s.owner != nil || s.client.Own || s.standing == stranger || s.in.calls()[0].is("auth", "hello") {
		return false
	}
	writes := s.pendingOpening()
	if len(writes) == 0 {
		return false
	}
	// The proxy has yet to learn whether the application needs a login, or more of the pipeline is on its way.
	early := s.standing == unasked
	arriving := s.in.bytes.Len() > s.in.scanned && s.in.scanned < tripBytesMax && len(s.in.calls()) < tripCallsMax
	matched := false
	matches := func(o opening) bool {
		common := min(len(writes), len(o.writes))
		whole := common == len(o.writes)
		if !slices.Equal(writes[:common], o.writes[:common]) || !whole && !arriving && s.pipeline.bytes < pieceBytesMin {
			return false
		}
		matched = true
		return !early && (whole || !arriving)
	}
	r := &s.repeats
	r.claimed, r.before = s.shared.marks.claim(now, s.pipeline.began, writes[0], matches, s.ports)
	return matched
}

// Repeats reports whether the next writes get an error, because they repeat writes that have run. The Router must not
// give them to a helper.
func (s *Session) Repeats() bool { return s.repeats.refusals > 0 }
