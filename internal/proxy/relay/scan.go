package relay

import (
	"bytes"
	"errors"

	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// These limits are a node's defaults. What exceeds them is left to the node to judge.
const (
	inlineBytesMax = 64 << 10
	bulkBytesMax   = 512 << 20
	argsMax        = 1<<31 - 1
	lengthDigits   = 10
)

var (
	errIncomplete = errors.New("more bytes are needed")
	errMalformed  = errors.New("the bytes are not RESP")
)

// lengthAt parses the line at b[at], which has a type byte and a number without a sign. It returns where the next
// begins.
func lengthAt(b []byte, at int) (n, next int, err error) {
	for i := at + 1; i+1 < len(b); i++ {
		switch c := b[i]; {
		case c == '\r' && b[i+1] == '\n' && i > at+1:
			return n, i + 2, nil
		case c < '0' || c > '9' || i-at > lengthDigits:
			return 0, 0, errMalformed
		default:
			n = n*10 + int(c-'0')
		}
	}
	return 0, 0, errIncomplete
}

// bulkAt returns the argument at b[at], and where the next begins.
func bulkAt(b []byte, at int) (arg []byte, next int, err error) {
	if at < len(b) && b[at] != '$' {
		return nil, 0, errMalformed
	}
	n, from, err := lengthAt(b, at)
	switch {
	case err != nil:
		return nil, 0, err
	case n > bulkBytesMax:
		return nil, 0, errMalformed
	case from+n+2 > len(b):
		return nil, 0, errIncomplete
	}
	return b[from : from+n], from + n + 2, nil
}

// commandScanner finds the end of a command. It keeps its place, so that one that arrives in pieces is read once.
type commandScanner struct {
	at   int
	left int // arguments behind at
}

// scan returns the size of the command with which b begins. b must not be empty.
func (s *commandScanner) scan(b []byte) (size int, err error) {
	if b[0] != '*' {
		return s.scanInline(b)
	}
	if s.at == 0 {
		if s.left, s.at, err = lengthAt(b, 0); err != nil {
			return 0, err
		}
		if s.left > argsMax {
			return 0, errMalformed
		}
	}
	for ; s.left > 0; s.left-- {
		_, next, err := bulkAt(b, s.at)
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
		return 0, errIncomplete
	}
	size = s.at + end + 1
	s.at = 0
	if end < 0 || size > inlineBytesMax || bytes.IndexByte(b[:size], 0) >= 0 || !splitargs.Balanced(b[:size]) {
		return 0, errMalformed
	}
	return size, nil
}

// appendArgs appends the arguments of a complete command, but may stop after the first few that are wanted.
func appendArgs(args [][]byte, command []byte, wanted int) [][]byte {
	if command[0] != '*' {
		words, _ := splitargs.Split(command) // The scanner has checked the quotes.
		return append(args, words...)
	}
	n, at, _ := lengthAt(command, 0)
	for range min(n, wanted) {
		var arg []byte
		arg, at, _ = bulkAt(command, at)
		args = append(args, arg)
	}
	return args
}

// argsOf returns all arguments of a complete command.
func argsOf(command []byte) [][]byte { return appendArgs(nil, command, len(command)) }

// replyScanner finds the end of a reply of RESP2 or RESP3, and keeps its place like commandScanner.
type replyScanner struct {
	at   int
	left int // values behind at
}

// scan returns the size of the reply with which b begins.
func (s *replyScanner) scan(b []byte) (size int, err error) {
	if s.at == 0 {
		s.left = 1
	}
	for s.left > 0 {
		next, children, err := valueAt(b, s.at)
		if err != nil {
			return 0, err
		}
		s.at = next
		s.left += children - 1
	}
	size = s.at
	s.at = 0
	return size, nil
}

// valueAt skips the scalar or the header of an aggregate at b[at]. children is the number of values that belong to it.
func valueAt(b []byte, at int) (next, children int, err error) {
	if at+1 >= len(b) {
		return 0, 0, errIncomplete
	}
	isNull := b[at+1] == '-'
	switch kind := b[at]; {
	case isNull, kind == '+', kind == '-', kind == ':', kind == '_', kind == ',', kind == '#', kind == '(':
		end := bytes.IndexByte(b[at:], '\n')
		if end < 0 {
			return 0, 0, errIncomplete
		}
		return at + end + 1, 0, nil
	}
	n, next, err := lengthAt(b, at)
	if err != nil {
		return 0, 0, err
	}
	switch b[at] {
	case '$', '=', '!':
		if next+n+2 > len(b) {
			return 0, 0, errIncomplete
		}
		return next + n + 2, 0, nil
	case '*', '~', '>':
		return next, n, nil
	case '%':
		return next, 2 * n, nil
	case '|': // An attribute stands in front of the value that it describes.
		return next, 2*n + 1, nil
	}
	return 0, 0, errMalformed
}

// elementsOf splits a complete array or push. It returns nil for any other reply.
func elementsOf(reply []byte) (elements [][]byte) {
	if reply[0] != '*' && reply[0] != '>' {
		return nil
	}
	at, n, _ := valueAt(reply, 0)
	for range n {
		size, _ := new(replyScanner).scan(reply[at:])
		elements = append(elements, reply[at:at+size])
		at += size
	}
	return elements
}

// textOf returns the text of a complete scalar reply.
func textOf(reply []byte) string {
	if text, _, err := bulkAt(reply, 0); err == nil {
		return string(text)
	}
	return string(reply[1 : len(reply)-2])
}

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
