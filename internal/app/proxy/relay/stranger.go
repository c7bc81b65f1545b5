package relay

import (
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// standing says whether an application has shown that it may use the cluster. A node accepts only small commands from a
// client that has not logged in, so that such a client cannot fill its memory. The proxy does the same.
type standing uint8

const (
	unasked standing = iota // No node has told yet whether the application needs a login.
	stranger
	admitted
)

// These are a node's limits for one command of a client that has not logged in.
const (
	strangerArgsMax      = 10
	strangerBulkBytesMax = 16 << 10
)

// infoCommand finds out whether an application must still log in. It suits that purpose because it fails without a
// login, needs no permission, and leaves no trace in a node's statistics.
var infoCommand = respclient.AppendCommand(nil, "REDOUBT", "LINK", "INFO")

func (s *Session) takeStanding(reply []byte) {
	s.standing = admitted
	if isErrorOf(reply, "NOAUTH ") {
		s.standing = stranger
	}
}

// noteStanding records that the application may use the cluster, once a node has answered one of its commands without
// an error. QUIT and RESET prove nothing, because they succeed even without a login. So noteStanding ignores QUIT, and
// all commands of kindControl, which are RESET, DISCARD and WATCH.
func (s *Session) noteStanding(c call, reply []byte) {
	if !isError(reply) && c.kind != kindControl && c.kind != kindQuit {
		s.standing = admitted
	}
}

// limitStranger closes the connection of an application that has not logged in, if its incomplete command announces
// more arguments or a longer argument than a node would accept from it.
func (s *Session) limitStranger() {
	partial := s.in.bytes.Bytes()
	if s.standing == unasked && len(partial) > 0 && s.phase == detached {
		// Until the Session knows whether the application needs a login, the proxy does not read all of a large command (see
		// Backlog). So a node must be asked now, although no command is complete.
		s.connect()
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
		s.toClient(errorReply("ERR Protocol error: unauthenticated multibulk length"))
	case bulkBytes > strangerBulkBytesMax:
		s.toClient(errorReply("ERR Protocol error: unauthenticated bulk length"))
	default:
		return
	}
	s.close()
}
