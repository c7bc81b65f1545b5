package wire

import (
	"bytes"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// step is the result of one stage of the parser.
type step int

const (
	stepMore  step = iota // more bytes are needed
	stepAgain             // this part is done, the command is not (or it was empty)
	stepDone              // a command is complete
)

// parse continues with the buffered bytes. If done is set, args[base:] is a command. After an error the position is
// before the offending line, so parse may be called again.
func (r *Reader) parse() (done bool, err error) {
	for {
		s := stepMore
		switch {
		case r.remaining > 0:
			s, err = r.parseBulks()
		case r.pos == len(r.buf):
			r.start = r.pos
		case r.buf[r.pos] == '*':
			r.start = r.pos
			s, err = r.parseMultibulk()
		default:
			r.start = r.pos
			s, err = r.parseInline()
		}
		if err != nil {
			return false, err
		}
		if s != stepAgain {
			return s == stepDone, nil
		}
	}
}

// parseMultibulk reads the line "*N" at pos.
func (r *Reader) parseMultibulk() (step, error) {
	n, end, err := r.length(errMultibulkTooBig, errMultibulkLength)
	if err != nil || end < 0 {
		return stepMore, err
	}
	if n > int64(r.limits.MultibulkMax) {
		return stepMore, errMultibulkLength
	}
	if !r.authed && n > int64(r.limits.UnauthMultibulkMax) {
		return stepMore, errUnauthMultibulkLength
	}
	if err := r.checkSize(listBytes(n)); err != nil {
		return stepMore, err
	}
	r.advance(end)
	if n > 0 {
		r.remaining = int(n)
		r.bulk = bulkUnknown
		r.spans = r.spans[:0]
	}
	return stepAgain, nil
}

// parseBulks parses as many bulk strings as are buffered.
func (r *Reader) parseBulks() (step, error) {
	for r.remaining > 0 {
		if r.bulk == bulkUnknown {
			if ok, err := r.parseBulkLength(); err != nil || !ok {
				return stepMore, err
			}
		}
		if int64(len(r.buf)-r.pos)-lineEndBytes < r.bulk {
			return stepMore, nil
		}
		end := r.pos + int(r.bulk)
		r.spans = append(r.spans, span{r.pos - r.start, end - r.start})
		// Like Redis, skip the CR LF after an argument without checking it.
		r.advance(end + lineEndBytes)
		r.bulk = bulkUnknown
		r.remaining--
	}
	r.args = slices.Grow(r.args, len(r.spans))
	for _, s := range r.spans {
		from, to := r.start+s.from, r.start+s.to
		r.args = append(r.args, r.buf[from:to:to])
	}
	r.start = r.pos
	return stepDone, nil
}

const lineEndBytes = 2

// parseBulkLength parses the line "$len" at pos into r.bulk. ok is false if the line is incomplete.
func (r *Reader) parseBulkLength() (ok bool, err error) {
	n, end, err := r.length(errBulkTooBig, errBulkLength)
	if err != nil || end < 0 {
		return false, err
	}
	if n < 0 {
		return false, errBulkLength
	}
	if n > r.limits.BulkBytesMax {
		return false, errBulkLimit
	}
	if !r.authed && n > r.limits.UnauthBulkBytesMax {
		return false, errUnauthBulkLength
	}
	// Refuse an oversized command now, before its bytes are buffered.
	beside := int64(end-r.start) + lineEndBytes + listBytes(int64(len(r.spans)+r.remaining))
	if err := r.checkSize(min(n, r.limits.QueryBufferMax) + beside); err != nil { // The minimum prevents an overflow.
		return false, err
	}
	r.advance(end)
	r.bulk = n
	return true, nil
}

// checkSize returns the error for a command that needs so many bytes, if that is too much.
func (r *Reader) checkSize(bytes int64) error {
	if bytes > r.commandBytesMax() {
		return ErrQueryBufferLimit
	}
	if bytes > r.limits.MemoryMax-r.queued {
		return errMemoryLimit
	}
	return nil
}

// An argument takes argBytes in the lists of the Reader and of the state machine, which is ten times what a short one
// takes on the wire. The first freeArgs are not counted, so that a usual command is measured by its bytes alone.
const (
	argBytes = 64
	freeArgs = 1 << 20
)

// listBytes returns what the list of a command's arguments adds to its size.
func listBytes(args int64) int64 { return (max(args, freeArgs) - freeArgs) * argBytes }

// commandBytesMax returns the size limit of the current command.
func (r *Reader) commandBytesMax() int64 {
	m := r.limits.QueryBufferMax
	if !r.authed {
		m = min(m, r.limits.UnauthBufferMax)
	}
	return m - r.queued
}

// advance consumes up to pos and forgets how far the line was searched.
func (r *Reader) advance(pos int) {
	r.pos = pos
	r.scan = 0
	r.nul = false
}

// length parses a type byte and a length at pos. end is the position after the line, or -1 if it is incomplete.
func (r *Reader) length(tooBig, invalid error) (n int64, end int, err error) {
	if n, used := shortLength(r.buf[r.pos:], r.kind()); used > 0 {
		return n, r.pos + used, nil
	}
	cr, err := r.lineEnd('\r', tooBig)
	if err != nil || cr < 0 || cr+1 == len(r.buf) {
		return 0, -1, err
	}
	if r.buf[r.pos] != r.kind() {
		return 0, 0, expectedDollar(r.buf[r.pos])
	}
	n, ok := command.ParseInt(r.buf[r.pos+1 : cr])
	if !ok {
		return 0, 0, invalid
	}
	// Redis takes any byte for the line feed.
	return n, cr + lineEndBytes, nil
}

// kind is the type byte of the length line at pos.
func (r *Reader) kind() byte {
	if r.remaining > 0 {
		return '$'
	}
	return '*'
}

// expectedDollar names the byte found, with line ends as spaces as in every error reply.
func expectedDollar(got byte) error {
	if got == '\r' || got == '\n' {
		got = ' '
	}
	return protocolError("expected '$', got '" + string([]byte{got}) + "'")
}

// shortDigitsMax keeps shortLength's sum far from an overflow.
const shortDigitsMax = 9

// shortLength is the fast path for a usual line: kind, one to nine digits, CR LF. For anything else used is 0.
func shortLength(b []byte, kind byte) (n int64, used int) {
	if len(b) < 4 || b[0] != kind {
		return 0, 0
	}
	for i := 1; i < len(b)-1 && i <= shortDigitsMax+1; i++ {
		c := b[i] - '0'
		if c > 9 {
			if b[i] != '\r' || i == 1 || (b[1] == '0' && i > 2) {
				return 0, 0
			}
			return n, i + lineEndBytes
		}
		n = n*10 + int64(c)
	}
	return 0, 0
}

// lineEnd returns the position of the next delim, -1 if it has not arrived, or tooBig after InlineBytesMax bytes. Redis
// searches with strchr, so a NUL byte hides the rest, and such a line eventually fails as too long.
func (r *Reader) lineEnd(delim byte, tooBig error) (int, error) {
	// The delimiter itself does not count against the limit.
	stop := len(r.buf)
	over := stop-r.pos > r.limits.InlineBytesMax
	if over {
		stop = r.pos + r.limits.InlineBytesMax + 1
	}
	from := max(r.scan, r.pos)
	if !r.nul && from < stop {
		fresh := r.buf[from:stop]
		i := bytes.IndexByte(fresh, delim)
		if i >= 0 {
			fresh = fresh[:i]
		}
		r.nul = bytes.IndexByte(fresh, 0) >= 0
		if i >= 0 && !r.nul {
			return from + i, nil // scan stays: a second call finds it again
		}
	}
	r.scan = stop
	if over {
		return -1, tooBig
	}
	return -1, nil
}

// parseInline reads a line of words at pos.
func (r *Reader) parseInline() (step, error) {
	lf, err := r.lineEnd('\n', errInlineTooBig)
	if err != nil || lf < 0 {
		return stepMore, err
	}
	end := lf
	if end > r.pos && r.buf[end-1] == '\r' {
		end--
	}
	// Checked first, as unquoting changes the line. It has no NUL, see lineEnd.
	line := r.buf[r.pos:end]
	if !splitargs.Balanced(line) {
		return stepMore, errUnbalancedQuotes
	}
	before := len(r.args)
	r.args = splitargs.AppendInPlace(r.args, line)
	r.advance(lf + 1)
	r.start = r.pos
	if len(r.args) == before {
		return stepAgain, nil
	}
	return stepDone, nil
}

// RequestBytes returns the encoded size of a command.
func RequestBytes(args [][]byte) int64 {
	digits := func(n int) (d int) {
		for d = 1; n >= 10; n /= 10 {
			d++
		}
		return d
	}
	n := digits(len(args)) + 3
	for _, a := range args {
		n += digits(len(a)) + len(a) + 5
	}
	return int64(n)
}
