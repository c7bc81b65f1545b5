package wire

import "io"

// A connection's buffers start at idleBufferBytes. Reads that fill the buffer grow it to activeBufferBytes and then to
// retainBufferBytes, because the commands of one read share a log entry. It grows further only while a single command
// needs it.
const (
	idleBufferBytes   = 1 << 10
	activeBufferBytes = 16 << 10
	retainBufferBytes = 64 << 10 // a larger one is dropped as soon as it is empty
	// reuseBufferBytes is the exception: a buffer up to this size stays as long as each command fills half of it.
	reuseBufferBytes = 512 << 10

	retainArgsMax  = 8 << 10 // slots for arguments kept between reads
	idleArgsMax    = 64      // the same, for a quiet connection
	emptyReadsMax  = 100     // reads in a row without a byte and without an error
	smallUsesLimit = 16      // uses in a row that an idle buffer would have served
)

// decay detects a buffer that has been oversized for long enough to be freed.
type decay struct{ small uint8 }

// due records a use of the buffer and reports whether it should shrink.
func (d *decay) due(used int) bool {
	if used > idleBufferBytes {
		d.small = 0
		return false
	}
	if d.small++; d.small < smallUsesLimit {
		return false
	}
	d.small = 0
	return true
}

// fill reads once from the source. It is called only when parse needs more bytes.
func (r *Reader) fill() error {
	pending := len(r.buf) - r.start
	if int64(pending) > r.commandBytesMax() {
		r.err = ErrQueryBufferLimit
		return r.err
	}
	if err := r.srcErr; err != nil {
		r.srcErr = nil
		return r.sourceError(err)
	}
	r.makeRoom(pending)
	n, err := r.read(r.buf[len(r.buf):cap(r.buf)])
	if n == 0 {
		return r.sourceError(err)
	}
	r.srcErr = err
	r.buf = r.buf[:len(r.buf)+n]
	r.full = len(r.buf) == cap(r.buf)
	return nil
}

// read returns at least one byte or an error.
func (r *Reader) read(p []byte) (n int, err error) {
	for range emptyReadsMax {
		n, err = r.src.Read(p)
		if n > 0 || err != nil {
			return n, err
		}
	}
	return 0, io.ErrNoProgress
}

func (r *Reader) sourceError(err error) error {
	if err == io.EOF && r.start < len(r.buf) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// makeRoom moves the current command to the front of a buffer with free space. A command moves once to the front and
// once per doubling, so the cost is linear.
func (r *Reader) makeRoom(pending int) {
	size := r.size(pending)
	switch {
	case size == cap(r.buf) && r.start == 0: // a copy onto itself is not free on every platform
	case size == cap(r.buf):
		copy(r.buf, r.buf[r.start:])
		r.buf = r.buf[:pending]
	default:
		grown := make([]byte, pending, size)
		copy(grown, r.buf[r.start:])
		r.buf = grown
		r.dropArgs(size <= idleBufferBytes)
	}
	r.args = r.args[:0]
	if cap(r.args) > retainArgsMax {
		r.args = nil
	}
	if r.remaining == 0 && cap(r.spans) > retainArgsMax {
		r.spans = nil
	}
	r.base = 0
	r.pos -= r.start
	r.scan = max(r.scan-r.start, 0)
	r.start = 0
}

// dropArgs clears the returned arguments, which would keep the old buffer alive.
func (r *Reader) dropArgs(quiet bool) {
	clear(r.args[:cap(r.args)])
	if quiet && cap(r.args) > idleArgsMax {
		r.args = nil
	}
	if quiet && r.remaining == 0 && cap(r.spans) > idleArgsMax {
		r.spans = nil
	}
}

// size is the capacity that the buffer should have for the next read.
func (r *Reader) size(pending int) int {
	have := cap(r.buf)
	if r.full && have <= activeBufferBytes/2 {
		return activeBufferBytes
	}
	if r.full && have < retainBufferBytes {
		return retainBufferBytes
	}
	if pending == 0 {
		return r.emptySize(have)
	}
	need := 0 // end of the current argument, if its length is known
	if r.remaining > 0 && r.bulk != bulkUnknown {
		need = r.pos - r.start + int(r.bulk) + lineEndBytes
	}
	if need > 0 && need <= have {
		return have
	}
	if have > retainBufferBytes && pending <= activeBufferBytes/2 {
		return activeBufferBytes // a large command is over, a small one has begun
	}
	if have-pending >= have/4 {
		return have
	}
	size := max(2*have, activeBufferBytes)
	if r.remaining == 1 && need > activeBufferBytes {
		// Only the last argument gets an exact fit. Doing that for each would take quadratic time.
		size = min(size, need)
	}
	return size
}

// emptySize returns the capacity for a buffer that has no pending bytes.
func (r *Reader) emptySize(have int) int {
	switch {
	case have > retainBufferBytes && have <= reuseBufferBytes && (len(r.buf) >= have/2 || len(r.buf) == 0):
		return have // A read that found nothing says nothing about the size of the commands.
	case have < idleBufferBytes, have > retainBufferBytes:
		return idleBufferBytes
	case have > idleBufferBytes && r.small.due(len(r.buf)):
		return idleBufferBytes
	}
	return have
}
