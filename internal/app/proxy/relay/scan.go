package relay

import (
	"bytes"

	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// These limits equal a node's defaults. Input that exceeds them counts as malformed, and is passed to the node
// unparsed, so that the node decides whether to accept it.
const (
	inlineBytesMax = 64 << 10
	argsMax        = 1<<31 - 1
)

// commandScanner finds the end of a command. A large command may arrive in many reads from the socket. The scanner
// remembers how far it has got, so that it need not scan the command from its start again after each read.
type commandScanner struct {
	at   int // is the offset at which scanning goes on
	left int // counts the arguments that remain from that offset on
}

// scan returns the size of the command with which b begins. b must not be empty.
func (s *commandScanner) scan(b []byte) (size int, err error) {
	if b[0] != '*' {
		return s.scanInline(b)
	}
	if s.at == 0 {
		if s.left, s.at, err = respscan.LengthAt(b, 0); err != nil {
			return 0, err
		}
		if s.left > argsMax {
			return 0, respscan.ErrMalformed
		}
	}
	for ; s.left > 0; s.left-- {
		_, next, err := respscan.BulkAt(b, s.at)
		if err != nil {
			return 0, err
		}
		s.at = next
	}
	size = s.at
	s.at = 0
	return size, nil
}

func (s *commandScanner) scanInline(b []byte) (size int, err error) {
	end := bytes.IndexByte(b[s.at:], '\n')
	if end < 0 && len(b) <= inlineBytesMax {
		s.at = len(b)
		return 0, respscan.ErrIncomplete
	}
	size = s.at + end + 1
	s.at = 0
	if end < 0 || size > inlineBytesMax || bytes.IndexByte(b[:size], 0) >= 0 || !splitargs.Balanced(b[:size]) {
		return 0, respscan.ErrMalformed
	}
	return size, nil
}

// appendArgs appends the words of a complete command to args. wanted is how many words the caller needs. To save time,
// the words after those may be left out.
func appendArgs(args [][]byte, command []byte, wanted int) [][]byte {
	if command[0] != '*' {
		words, _ := splitargs.Split(command) // The scanner has checked the quotes.
		return append(args, words...)
	}
	n, at, _ := respscan.LengthAt(command, 0)
	for range min(n, wanted) {
		var arg []byte
		arg, at, _ = respscan.BulkAt(command, at)
		args = append(args, arg)
	}
	return args
}

// argsOf returns all words of a complete command, beginning with its name.
func argsOf(command []byte) [][]byte { return appendArgs(nil, command, len(command)) }

// textOf returns the text of a complete scalar reply.
func textOf(reply []byte) string { return string(respscan.Text(reply)) }

func isError(reply []byte) bool { return len(reply) > 0 && reply[0] == '-' }

// isErrorOf reports whether a reply is an error that begins with one of the prefixes.
func isErrorOf(reply []byte, prefixes ...string) bool {
	if !isError(reply) {
		return false
	}
	for _, prefix := range prefixes {
		if len(reply) > len(prefix) && string(reply[1:1+len(prefix)]) == prefix {
			return true
		}
	}
	return false
}

// isErrorText reports whether a reply is the error with exactly that text.
func isErrorText(reply []byte, text string) bool {
	return len(reply) == len(text)+len("-\r\n") && isErrorOf(reply, text)
}

func errorReply(text string) []byte { return []byte("-" + text + "\r\n") }
