package relay

import "time"

// A library hands a long pipeline to its kernel at once, but the proxy reads that pipeline in pieces, a fraction of a
// millisecond apart. A Session has one round trip under way at a time. So if the first piece left by itself, all others
// would wait for a whole round trip and its commits.
//
// Input that ends in the middle of a command shows that more is coming. A Session therefore gathers the pieces that
// follow a large first piece, until the input ends with a whole command or fills a round trip. A first piece that
// happens to end with a whole command leaves at once, because nothing tells it from a whole pipeline.

const (
	// gatherBytesMin is the size of a first piece from which the rest is awaited. A library that sends smaller pieces
	// is usually still encoding the rest, and the node can work meanwhile.
	gatherBytesMin = 16 << 10
	// gatherTimeMax ends the wait, because an application may want replies before it finishes its last command.
	gatherTimeMax = 5 * time.Millisecond
)

// beginGathering must be called when a piece of that size has been scanned, before the Session advances.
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
