package relay

import (
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// standing says whether an application has shown that it may use the cluster. Until then it gets as little memory as a
// node would give it.
type standing uint8

const (
	unasked standing = iota
	stranger
	admitted
)

// These are a node's limits for one command of a client that has not logged in.
const (
	strangerArgsMax      = 10
	strangerBulkBytesMax = 16 << 10
)

// infoCommand needs a login, but no permission, and leaves no trace in a node's statistics.
var infoCommand = respclient.AppendCommand(nil, "REDOUBT", "LINK", "INFO")

func (s *Session) takeStanding(reply []byte) {
	s.standing = admitted
	if isErrorOf(reply, "NOAUTH ") {
		s.standing = stranger
	}
}

// noteStanding follows a node's reply. Only RESET and QUIT succeed for a stranger and leave it one.
func (s *Session) noteStanding(c call, reply []byte) {
	if !isError(reply) && c.kind != kindControl && c.kind != kindQuit {
		s.standing = admitted
	}
}

// limitStranger closes a stranger whose incomplete command announces too much.
func (s *Session) limitStranger() {
	partial := s.in.bytes.Bytes()
	if s.standing == unasked && len(partial) > 0 && s.phase == detached {
		s.connect() // No more of a large command is read until a node has been asked.
	}
	if s.standing != stranger || len(partial) == 0 || partial[0] != '*' {
		return
	}
	args, _, _ := respscan.LengthAt(partial, 0)
	bulkBytes := 0
	if at := s.in.scanner.at; at > 0 {
		bulkBytes, _, _ = respscan.LengthAt(partial, at)
	}
	switch {
	case args > strangerArgsMax:
		s.ports.ToClient(errorReply("ERR Protocol error: unauthenticated multibulk length"))
	case bulkBytes > strangerBulkBytesMax:
		s.ports.ToClient(errorReply("ERR Protocol error: unauthenticated bulk length"))
	default:
		return
	}
	s.close()
}
