package relay

import "time"

const (
	// piecePauseMax is the longest pause between two pieces of a pipeline.
	piecePauseMax = 200 * time.Millisecond
	// pieceBytesMin is less than the pieces in which libraries send a long pipeline.
	pieceBytesMin = 1 << 10
)

// pipeline is a guess at what a library would send again if its connection closed. A piece is what arrives until all
// input is answered. Nothing on the wire tells the next piece of a pipeline from a new request, but time and size hint.
type pipeline struct {
	bytes, bytesBefore int // of this piece, and of the one just before it
	// wrote is set if a write of this piece may have been applied, and wroteBefore for the pieces that lead up to it.
	wrote, wroteBefore bool
	// applied is set once the application has the reply to a write that was not refused, of this piece or of the large
	// pieces that lead up to it.
	applied   bool
	answered  time.Time // is when this piece ended, or zero
	disrupted bool      // A node has been lost under this piece.
	// Commands are refused until refuseUntil. It is zero unless that is the case, or was when the Session last looked.
	refuseUntil time.Time
}

func (p *pipeline) noteInput(now time.Time, size int) {
	switch {
	case p.answered.IsZero():
	case now.Sub(p.answered) < piecePauseMax:
		*p = pipeline{bytesBefore: p.bytes, wroteBefore: p.mayHaveWritten(), applied: p.applied && p.bytes >= pieceBytesMin}
	default:
		*p = pipeline{}
	}
	p.bytes += size
}

func (p *pipeline) mayHaveWritten() bool { return p.wrote || p.wroteBefore }

// repeatable reports whether the connection may be closed in place of the next reply. Some applications end on an
// error, and all workers do, so earlier pieces count only if they look like those of a long pipeline.
func (s *Session) repeatable() bool {
	p := &s.pipeline
	continued := p.wroteBefore && p.bytesBefore >= pieceBytesMin
	return !p.wrote && (!continued || s.headBlocks())
}

// Lags reports whether the application is in the middle of something that may take long to finish.
func (s *Session) Lags(now time.Time) bool {
	p := &s.pipeline
	if len(s.in.calls()) > 0 {
		return !s.headBlocks() && (p.bytes >= pieceBytesMin || now.Sub(s.wait.since) >= piecePauseMax)
	}
	return s.in.bytes.Len() > 0 || (p.bytes >= pieceBytesMin && now.Sub(p.answered) < piecePauseMax)
}
