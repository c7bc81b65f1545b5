package relay

import "time"

// A library hands a long pipeline to its kernel at once, but the proxy needs several reads from the socket to get that
// pipeline, a fraction of a millisecond apart. In this file, a piece is the input that one such read brings. That is a
// narrower meaning than in the package comment.
//
// A Session has one round trip under way at a time. So if the first piece were sent by itself, all other pieces would
// wait for a whole round trip and its commits.
//
// Input that ends in the middle of a command shows that more is coming. After a large first piece, a Session therefore
// gathers further pieces, until the input ends with a whole command or fills a round trip. A first piece that happens
// to end with a whole command is sent at once, because it looks just like a complete pipeline.

const (
	// gatherBytesMin is the smallest first piece after which the Session waits for more. A library that sends smaller
	// pieces is usually still encoding the rest, so it is better to let the node start working.
	gatherBytesMin = 16 << 10
	// gatherTimeMax limits the wait, because an application may want replies before it finishes its last command.
	gatherTimeMax = 5 * time.Millisecond
)

// beginGathering starts the wait for the rest of a pipeline, if the pieceBytes that have just been read are a large
// first piece. A piece is the first if it completes a command while no earlier command awaits a reply.
//
// Call beginGathering after input.scan has found the commands of the piece, and before Session.advance, which would
// send them.
func (s *Session) beginGathering(now time.Time, pieceBytes int) {
	bringsFirstCommand := len(s.in.calls()) > 0 && s.wait.since.IsZero()
	if bringsFirstCommand && pieceBytes >= gatherBytesMin {
		s.wait.gatherUntil = now.Add(gatherTimeMax)
	}
}

// Gathers reports whether the next round trip waits for more of the application's input.
func (s *Session) Gathers() bool {
	if s.wait.gatherUntil.IsZero() || s.end.stage != serving {
		return false
	}
	endsWithinCommand := s.in.scanned < s.in.bytes.Len()
	hasRoom := len(s.in.calls()) < tripCallsMax && s.in.bytes.Len() < tripBytesMax
	return endsWithinCommand && hasRoom
}
