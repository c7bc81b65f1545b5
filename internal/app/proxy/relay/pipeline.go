package relay

import "time"

const (
	// piecePauseMax is the longest pause after which new input may still belong to the same pipeline.
	piecePauseMax = 200 * time.Millisecond
	// pieceBytesMin is the size from which a piece may be part of a long pipeline. Libraries send long pipelines in
	// larger pieces than this.
	pieceBytesMin = 1 << 10
)

// pipeline is the Session's guess at which commands the library would send again if the connection closed now.
//
// The guess is needed because RESP does not mark where a pipeline begins or ends. The Session sees only pieces: here, a
// piece is all the input from one moment at which everything is answered to the next such moment. A new piece may be a
// new request, or may continue a long pipeline whose beginning has been answered already. It probably continues a
// pipeline if it follows a large piece after only a short pause.
type pipeline struct {
	bytes, bytesBefore int // are the sizes of this piece and of the previous piece
	// wrote is set if a write of this piece may have been applied. wroteBefore says the same of the earlier pieces,
	// back to the last pause of piecePauseMax or more.
	wrote, wroteBefore bool
	// applied is set once the reply to a write has been passed on, so that the write has probably run. It is not set by
	// an error such as LOADING, which says that the write was refused and makes libraries resend their pipeline. While
	// applied is set, such a resending would repeat a write, and resend.go rewords errors to prevent that.
	//
	// The flag is carried over to the next piece if that piece probably continues the same pipeline: this piece has at
	// least pieceBytesMin, and the pause after it is shorter than piecePauseMax.
	applied bool
	// began is when the first input of this piece arrived, and latest is the time of the last event that was noted.
	began, latest time.Time
	answered      time.Time // is when all of this piece had been answered, or zero until then
	disrupted     bool      // is set if a node was lost while a command of this piece was waiting
	// After the Session has given up on a command, it refuses the rest of the pipeline too, but at most until
	// refuseUntil. answerLocally resets the field to zero when it finds that this time has passed.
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
	if p.bytes == 0 {
		p.began = now
	}
	p.bytes += size
	p.latest = now
}

func (p *pipeline) mayHaveWritten() bool { return p.wrote || p.wroteBefore }

// repeatable reports whether the library may safely send its pipeline again, so that the Session may close the
// connection instead of answering the head command. That is the case if the pipeline has written nothing.
//
// A write of the present piece always counts. A write of an earlier piece may belong to the same pipeline, or to a
// request that is finished and will not be sent again. Counting all such writes would be safest. But the application
// would then often get an error instead of a closed connection, and workers and some other applications exit on an
// error. So the writes of earlier pieces count only if the previous piece was large enough to be part of a long
// pipeline. They never count if the head command blocks, as a worker's pop does.
func (s *Session) repeatable() bool {
	p := &s.pipeline
	continued := p.wroteBefore && p.bytesBefore >= pieceBytesMin
	return !p.wrote && (!continued || s.headBlocks())
}

// Lags reports whether the application is in the middle of something that may take long to finish: a long pipeline, an
// incomplete command, or a command that has already waited for a while. A blocking command does not count.
func (s *Session) Lags(now time.Time) bool {
	p := &s.pipeline
	if len(s.in.calls()) > 0 {
		return !s.headBlocks() && (p.bytes >= pieceBytesMin || now.Sub(s.wait.since) >= piecePauseMax)
	}
	return s.in.bytes.Len() > 0 || (p.bytes >= pieceBytesMin && now.Sub(p.answered) < piecePauseMax)
}
