package wire

import (
	"errors"
	"io"
	"math"

	"github.com/redoubtdb/redoubt/internal/base/process/piecewise"
)

// Limits bound what one client may make a Reader hold. A field that is zero or negative means its default. Limits are
// shared between connections: do not change them once a Reader has them, give a new one to SetLimits.
type Limits struct {
	// InlineBytesMax is the longest inline command and the longest length line, in bytes without the line end.
	InlineBytesMax int
	// BulkBytesMax is the longest argument in bytes (proto-max-bulk-len).
	BulkBytesMax int64
	// QueryBufferMax is the most bytes that one command may take on the wire, together with what SetQueued states
	// (client-query-buffer-limit).
	QueryBufferMax int64
	// MemoryMax is like QueryBufferMax, but follows from the memory of the process, and is reported to the client.
	MemoryMax int64
	// MultibulkMax is the most arguments of one command. The default is that of Redis 7.0, so the real bound is
	// the memory that their list takes, which counts towards QueryBufferMax and MemoryMax.
	MultibulkMax int
	// These limits apply in addition until SetAuthenticated(true).
	UnauthBulkBytesMax int64
	UnauthMultibulkMax int
	UnauthBufferMax    int64
}

var defaultLimits = Limits{
	InlineBytesMax:     64 << 10,
	BulkBytesMax:       512 << 20,
	QueryBufferMax:     1 << 30,
	MemoryMax:          math.MaxInt64,
	MultibulkMax:       math.MaxInt32,
	UnauthBulkBytesMax: 16 << 10,
	UnauthMultibulkMax: 10,
	UnauthBufferMax:    1 << 20,
}

// lineBytesMin is the minimum of InlineBytesMax. It fits any valid length line.
const lineBytesMin = 32

// filled returns l itself, or a copy with defaults where fields are unset.
func (l *Limits) filled() *Limits {
	if l == nil {
		return &defaultLimits
	}
	f := Limits{
		InlineBytesMax:     max(orDefault(l.InlineBytesMax, defaultLimits.InlineBytesMax), lineBytesMin),
		BulkBytesMax:       orDefault(l.BulkBytesMax, defaultLimits.BulkBytesMax),
		QueryBufferMax:     min(orDefault(l.QueryBufferMax, defaultLimits.QueryBufferMax), math.MaxInt/4),
		MemoryMax:          orDefault(l.MemoryMax, defaultLimits.MemoryMax),
		MultibulkMax:       orDefault(l.MultibulkMax, defaultLimits.MultibulkMax),
		UnauthBulkBytesMax: orDefault(l.UnauthBulkBytesMax, defaultLimits.UnauthBulkBytesMax),
		UnauthMultibulkMax: orDefault(l.UnauthMultibulkMax, defaultLimits.UnauthMultibulkMax),
		UnauthBufferMax:    orDefault(l.UnauthBufferMax, defaultLimits.UnauthBufferMax),
	}
	if f == *l {
		return l
	}
	return &f
}

func orDefault[T int | int64](v, def T) T {
	if v <= 0 {
		return def
	}
	return v
}

// ErrProtocol is what every *ProtocolError wraps.
var ErrProtocol = errors.New("resp: protocol error")

// ErrQueryBufferLimit says that a command is larger than the limits allow.
var ErrQueryBufferLimit = errors.New("resp: query buffer limit reached")

var errMemoryLimit = &ProtocolError{text: "the command or transaction is too large for the memory limit of this node"}

// ProtocolError is a malformed request. The server sends Reply and closes the connection, because the next command's
// start cannot be found.
type ProtocolError struct {
	text  string
	limit string // what the reply adds to Redis's text
}

// Error is Redis's text without a code: "Protocol error: invalid bulk length".
func (e *ProtocolError) Error() string { return e.text }

// Reply is the text as Writer.Error takes it: "ERR Protocol error: invalid bulk length".
func (e *ProtocolError) Reply() string { return "ERR " + e.text + e.limit }

// Unwrap returns ErrProtocol.
func (e *ProtocolError) Unwrap() error { return ErrProtocol }

func protocolError(text string) error { return &ProtocolError{text: "Protocol error: " + text} }

var (
	errMultibulkLength       = protocolError("invalid multibulk length")
	errBulkLength            = protocolError("invalid bulk length")
	errMultibulkTooBig       = protocolError("too big mbulk count string")
	errBulkTooBig            = protocolError("too big bulk count string")
	errInlineTooBig          = protocolError("too big inline request")
	errUnbalancedQuotes      = protocolError("unbalanced quotes in request")
	errUnauthMultibulkLength = protocolError("unauthenticated multibulk length")
	errUnauthBulkLength      = protocolError("unauthenticated bulk length")

	errBulkLimit = &ProtocolError{errBulkLength.Error(), ": an argument is longer than proto-max-bulk-len"}
)

// Reader cuts a client's byte stream into commands exactly as Redis 7.0 does, quirks included, and independently of
// how the stream was cut into packets. It keeps its place between reads, so that a stream costs time linear in its
// bytes even when they come one by one, and never allocates by a length that the client only announced: memory is
// within a constant factor of the bytes received of one command, and of one read.
//
// One goroutine at a time uses a Reader; it starts none and closes nothing.
//
// The results of Next stay valid until it is called while Buffered is false, which reads from the source and reuses the
// buffer. So a whole pipeline can be batched without copying:
//
//	args, err := r.Next()
//	for err == nil {
//		gather(args)
//		if !r.Buffered() {
//			break // all that was gathered is still valid here
//		}
//		args, err = r.Next()
//	}
//
// The arguments may be written to, but not beyond their length. A client is unauthenticated at first; as the limits
// depend on it, run a command that may authenticate before asking for the next one.
type Reader struct {
	src      io.Reader
	srcErr   error // returned together with bytes; reported by the next read
	limits   *Limits
	throttle Throttle // may be nil
	authed   bool
	queued   int64
	err      error // sticky

	buf   []byte // buf[start:] is the current command and what follows it
	start int
	pos   int  // next byte to parse
	scan  int  // buf[pos:scan] is known to have no line end
	nul   bool // a NUL in buf[pos:scan] hides the end of this line, see lineEnd

	remaining int    // arguments missing from the current multibulk, or 0 between commands
	bulk      int64  // length of the current argument, or bulkUnknown
	spans     []span // arguments of the current command, relative to start

	args  [][]byte // arguments of all commands since the last read; a command is a subslice
	base  int      // index of the first of args that Next has not returned
	ready bool     // args[base:] is a complete command

	small decay
	full  bool // the last read filled the buffer, so it should grow
	// long is set from a long pipeline of small commands until the buffer shrinks again.
	long bool
}

const bulkUnknown = -1

type span struct{ from, to int }

// NewReader returns a Reader of src for a client that is not authenticated. limits may be nil: the defaults. Nothing
// is allocated for the stream before the first Next.
func NewReader(src io.Reader, limits *Limits) *Reader {
	return &Reader{src: src, limits: limits.filled(), bulk: bulkUnknown}
}

// SetAuthenticated lifts (true) or sets (false) the limits for clients that have yet to authenticate. Where the server
// asks for no password every client is authenticated.
func (r *Reader) SetAuthenticated(ok bool) { r.authed = ok }

// SetLimits replaces the limits, starting with the next length line. nil selects the defaults.
func (r *Reader) SetLimits(limits *Limits) { r.limits = limits.filled() }

// SetQueued states how many bytes the connection holds for commands queued by MULTI. They count towards
// QueryBufferMax, as in Redis 7.0.
func (r *Reader) SetQueued(bytes int64) { r.queued = max(bytes, 0) }

// Pending returns the number of buffered bytes that have not been parsed into a complete command.
func (r *Reader) Pending() int { return len(r.buf) - r.start }

// BufferBytes is the size of the read buffer.
func (r *Reader) BufferBytes() int { return cap(r.buf) }

// Next returns the next command: at least one argument, its name first. It skips empty commands and blocks until a
// command is complete. A *ProtocolError and ErrQueryBufferLimit are final: every later call returns them too. Any
// other error is the source's, io.EOF between commands, io.ErrUnexpectedEOF within one; after a timeout Next may be
// called again and goes on where it was.
func (r *Reader) Next() (args [][]byte, err error) {
	for {
		if r.err != nil {
			return nil, r.err
		}
		if !r.ready {
			if r.ready, r.err = r.parse(); r.err != nil {
				continue
			}
		}
		if r.ready {
			return r.take(), nil
		}
		if err := r.fill(); err != nil {
			return nil, err
		}
	}
}

func (r *Reader) take() [][]byte {
	args := r.args[r.base:len(r.args):len(r.args)]
	r.base = len(r.args)
	r.ready = false
	return args
}

// Buffered reports whether Next would return at once, with a command or with an error in the bytes already here,
// without reading from the source.
func (r *Reader) Buffered() bool {
	if r.ready || r.err != nil {
		return true
	}
	done, err := r.parse()
	// An error is not kept: a limit may be lifted before Next finds it again.
	r.ready = done
	return done || err != nil
}

// Peek returns the command that Buffered has parsed, if any, and the bytes received behind it. It consumes nothing.
func (r *Reader) Peek() (parsed [][]byte, rest []byte) {
	if r.ready {
		parsed = r.args[r.base:]
	}
	return parsed, r.buf[r.start:]
}

// A connection's buffers start at idleBufferBytes. Reads that fill the buffer grow it to activeBufferBytes and then to
// retainBufferBytes, because the commands of one read share a log entry. It grows further only for a long pipeline, or
// while a single command needs it.
const (
	idleBufferBytes   = 1 << 10
	activeBufferBytes = 16 << 10
	retainBufferBytes = 64 << 10 // a larger one is dropped as soon as it is empty
	// pipelineBufferBytes replaces it once a read has filled half of it with at least pipelineArgsMin arguments.
	pipelineBufferBytes = 256 << 10
	pipelineArgsMin     = 128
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
	end, err := r.prepare(pending)
	if err != nil {
		return err
	}
	n, err := r.read(r.buf[len(r.buf):end])
	if n == 0 {
		return r.sourceError(err)
	}
	r.srcErr = err
	r.buf = r.buf[:len(r.buf)+n]
	r.full = len(r.buf) == cap(r.buf)
	return nil
}

// prepare makes room for a read, and returns how far the buffer may be filled.
func (r *Reader) prepare(pending int) (end int, err error) {
	size := r.size(pending)
	if r.throttle != nil && r.authed && r.queued+int64(max(size, r.need())) > activeBufferBytes {
		return r.admit(pending, size)
	}
	r.makeRoom(pending, size)
	return size, nil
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

// makeRoom moves the current command to the front of a buffer of that size. A command moves once to the front and
// once per doubling, so the cost is linear.
func (r *Reader) makeRoom(pending, size int) {
	switch {
	case size == cap(r.buf) && r.start == 0: // a copy onto itself is not free on every platform
	case size == cap(r.buf):
		piecewise.Copy(r.buf, r.buf[r.start:])
		r.buf = r.buf[:pending]
	default:
		grown := make([]byte, pending, size)
		piecewise.Copy(grown, r.buf[r.start:])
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
	// Over a network, TCP's windows keep the reads of a first long pipeline from filling the buffer. If the buffer grew
	// only when full, its growth would cost the next pipeline a commit.
	pipelined := have >= retainBufferBytes && len(r.buf) >= have/2 && len(r.args) >= pipelineArgsMin
	r.long = pipelined || r.long && have >= retainBufferBytes
	if (r.full || pipelined) && have < r.retained() {
		return r.retained()
	}
	if pending == 0 {
		return r.emptySize(have)
	}
	need := r.need()
	if need > 0 && need <= have {
		return have
	}
	if have > r.retained() && pending <= activeBufferBytes/2 {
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

// retained returns the size of the largest buffer that stays when it is empty.
func (r *Reader) retained() int {
	if r.long {
		return pipelineBufferBytes
	}
	return retainBufferBytes
}

// need returns where in the command the current argument ends, or 0 if its length is not known.
func (r *Reader) need() int {
	if r.remaining == 0 || r.bulk == bulkUnknown {
		return 0
	}
	return r.pos - r.start + int(r.bulk) + lineEndBytes
}

// emptySize returns the capacity for a buffer that has no pending bytes.
func (r *Reader) emptySize(have int) int {
	switch {
	case have > r.retained() && have <= reuseBufferBytes && (len(r.buf) >= have/2 || len(r.buf) == 0):
		return have // A read that found nothing says nothing about the size of the commands.
	case have < idleBufferBytes, have > r.retained():
		return idleBufferBytes
	case have > idleBufferBytes && r.small.due(len(r.buf)):
		return idleBufferBytes
	}
	return have
}
