package wire

import "errors"

// Throttle lets a server bound the memory of many Readers together. It is not asked about small commands, nor before
// the client has authenticated.
type Throttle interface {
	// Admit reports whether more of a large command or transaction may be read.
	Admit(Partial) bool
	// Tight reports that memory is scarce. The Reader then keeps no spare room, and reads little ahead.
	Tight() bool
}

// Partial describes a command that has not arrived completely.
type Partial struct {
	// Name is nil if it has not arrived either.
	Name []byte
	// ArgsLeft counts the arguments that are incomplete or missing.
	ArgsLeft int
	// Occupied is the size that the Reader's buffer is about to have, and Announced what the command is known to need.
	// Both include the bytes of SetQueued, and those of a very long list of arguments.
	Occupied, Announced int64
}

// ErrThrottled is returned by Next if the Throttle has not admitted a read. Next may be called again.
var ErrThrottled = errors.New("resp: the command has to wait for memory")

// readAheadBytes is the most that a Reader reads beyond the current argument while memory is tight.
const readAheadBytes = activeBufferBytes / 2

// SetThrottle sets the Throttle. There is none by default.
func (r *Reader) SetThrottle(t Throttle) { r.throttle = t }

// admit prepares a read that needs a buffer of the given size, or more than a small command does. It returns how far
// the buffer may be filled.
func (r *Reader) admit(pending, size int) (end int, err error) {
	known := max(pending, r.need())
	end = size
	if r.throttle.Tight() {
		size = min(size, max(2*known, activeBufferBytes))
		end = min(size, max(known+readAheadBytes, activeBufferBytes))
	}
	large := r.queued+int64(known) > readAheadBytes
	beside := r.queued + listBytes(int64(len(r.spans)))
	if large && !r.throttle.Admit(Partial{r.name(), r.remaining, beside + int64(size), beside + int64(known)}) {
		if cap(r.buf) > max(2*pending, activeBufferBytes) { // It is left over from an earlier command.
			r.makeRoom(pending, max(2*pending, idleBufferBytes))
		}
		return 0, ErrThrottled
	}
	r.makeRoom(pending, size)
	return end, nil
}

// name returns the first argument of an incomplete command, or nil.
func (r *Reader) name() []byte {
	if r.remaining == 0 || len(r.spans) == 0 {
		return nil
	}
	return r.buf[r.start+r.spans[0].from : r.start+r.spans[0].to]
}

// Idle tells the Reader that the results of Next are no longer used, and that the next call may be far off. If it holds
// no part of a command it returns true, and frees a buffer that is too large to keep.
func (r *Reader) Idle() (empty bool) {
	if r.ready || r.Pending() > 0 {
		return false
	}
	have := cap(r.buf)
	if have > reuseBufferBytes || have > activeBufferBytes && r.throttle != nil && r.throttle.Tight() {
		r.full = false
		r.makeRoom(0, idleBufferBytes)
	}
	return true
}
