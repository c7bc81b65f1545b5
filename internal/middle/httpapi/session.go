package httpapi

import (
	"bufio"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/netio/mempipe"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
)

const (
	readBufferBytes = 16 << 10
	// shortReplyBytesMax limits the replies to the commands that the API sends on its own.
	shortReplyBytesMax = 4 << 10
)

// session is a RESP2 connection in memory.
type session struct {
	conn  net.Conn
	in    *bufio.Reader
	login login
	// spent is set once the session may hold state or replies, so that no other request may use it.
	spent bool
	// writing waits for the goroutine of a send. takenBytes is how much of that send the other end has then taken.
	writing    sync.WaitGroup
	takenBytes int
}

func newSession(nc net.Conn) *session {
	return &session{conn: nc, in: bufio.NewReaderSize(nc, readBufferBytes)}
}

// send passes commands on, and returns false if the session had ended, so that none has run. It returns once replies
// begin to come: the other end may take the rest of a long pipeline only when they are read.
func (s *session) send(commands []byte) bool {
	s.takenBytes = 0
	if pipe, ok := s.conn.(*mempipe.End); ok {
		s.takenBytes = pipe.Offer(commands)
	}
	if rest := commands[s.takenBytes:]; len(rest) > 0 {
		s.writing.Go(func() {
			n, _ := s.conn.Write(rest)
			s.takenBytes += n
		})
	}
	if _, err := s.in.Peek(1); err == nil {
		return true
	}
	s.spent = true
	s.finish()
	return s.takenBytes > 0 // Whatever the other end has taken may have run.
}

// finish must follow a send that has returned true, when no more of its replies are wanted.
func (s *session) finish() {
	if s.spent {
		_ = s.conn.Close()
	}
	s.writing.Wait()
}

// call runs one command that has a short reply. ok is false if the session has ended.
func (s *session) call(command []byte) (reply []byte, ok bool) {
	if !s.send(command) {
		return nil, false
	}
	defer s.finish()
	reply, err := s.read(nil, func(bytes int) bool { return bytes <= shortReplyBytesMax })
	return reply, err == nil
}

// errSkipped is returned for a reply that has been read to its end, but not kept.
var errSkipped = errors.New("the reply is too large")

// read reads the next reply into dst, which must be empty and is not valid afterwards. It asks hold before it keeps any
// part. An error is kept even without room, because it may say that its command has not run.
func (s *session) read(dst []byte, hold func(bytes int) bool) ([]byte, error) {
	keep := true
	for values := 1; values > 0; values-- {
		start := len(dst)
		var err error
		if dst, err = s.readLine(dst); err != nil {
			s.spent = true
			return dst, err
		}
		elements, following := sizesOf(dst[start:])
		values += elements
		if keep && start == 0 && elements+following == 0 {
			return cutLine(dst, hold), nil
		}
		if keep = keep && hold(len(dst)-start+following); keep {
			dst, err = s.readBytes(dst, following)
		} else {
			dst = dst[:start]
			_, err = s.in.Discard(following)
		}
		if err != nil {
			s.spent = true
			return dst, err
		}
	}
	if !keep {
		return dst, errSkipped
	}
	return dst, nil
}

// cutLineBytes is what is left of a line for which there is no room.
const cutLineBytes = 128

// cutLine shortens an error for which there is no room. A long status is a script's result, which must not change.
func cutLine(line []byte, hold func(bytes int) bool) []byte {
	switch {
	case hold(len(line)), len(line) <= cutLineBytes:
		return line
	case isError(line):
		return append(line[:cutLineBytes], "...\r\n"...)
	}
	return errorReply(errReplyTooLarge)
}

var errMalformed = errors.New("the reply is not RESP2")

// readLine has no limit, because a script's error is as long as the script makes it, like any of its strings.
func (s *session) readLine(dst []byte) ([]byte, error) {
	for start := len(dst); ; {
		part, err := s.in.ReadSlice('\n')
		dst = append(dst, part...)
		switch {
		case err == bufio.ErrBufferFull:
		case err == nil && !isWellFormed(dst[start:]):
			return dst, errMalformed
		default:
			return dst, err
		}
	}
}

// isWellFormed checks a line of RESP2, so that those who take the reply apart meet no error.
func isWellFormed(line []byte) bool {
	switch line[0] {
	case '+', '-', ':':
		return len(line) >= len("+\r\n")
	case '$', '*':
		_, _, err := respscan.LengthAt(line, 0)
		return err == nil || string(line[1:]) == "-1\r\n"
	}
	return false
}

func (s *session) readBytes(dst []byte, n int) ([]byte, error) {
	dst = slices.Grow(bufpool.Regrow(dst, n), n)
	for end := len(dst) + n; len(dst) < end; {
		got, err := s.in.Read(dst[len(dst):end])
		dst = dst[:len(dst)+got]
		if err != nil {
			return dst, err
		}
	}
	return dst, nil
}

// sizesOf returns what follows a line of RESP2: the elements of an array, or the bytes of a string with its line end.
func sizesOf(line []byte) (elements, bytes int) {
	if line[0] != '*' && line[0] != '$' {
		return 0, 0
	}
	n, _, _ := respscan.LengthAt(line, 0)
	switch {
	case line[1] == '-':
		return 0, 0
	case line[0] == '*':
		return n, 0
	}
	return 0, n + 2
}

func isError(reply []byte) bool { return reply[0] == '-' }

func errorText(reply []byte) []byte { return reply[1 : len(reply)-2] }

func hasCode(reply []byte, code string) bool { return strings.HasPrefix(string(reply), "-"+code+" ") }
