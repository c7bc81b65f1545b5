// Package splitargs divides a line into words by the quoting rules that Redis uses for its configuration file and for
// inline commands: words are separated by blanks; in double quotes \n \r \t \b \a \xHH and a backslash before any other
// byte are escapes; in single quotes only \' is; a quote may open inside a word but must be followed by a blank or the
// end of the line when it closes.
//
// The functions keep no state and are safe for concurrent use. The caller bounds the length of the line; the words
// together are never longer than it.
package splitargs

import (
	"bytes"
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ErrUnbalanced says that a quote is not closed, or closes in the middle of a word.
var ErrUnbalanced = errors.New("unbalanced quotes")

// Split returns the words of line, which share one new buffer. A zero byte ends the line, as in Redis's configuration
// file.
func Split(line []byte) ([][]byte, error) {
	if i := bytes.IndexByte(line, 0); i >= 0 {
		line = line[:i]
	}
	if !Balanced(line) {
		return nil, ErrUnbalanced
	}
	if line = line[skipBlanks(line, 0):]; len(line) == 0 {
		return nil, nil
	}
	return AppendInPlace(make([][]byte, 0, 4), bytes.Clone(line)), nil
}

// Balanced reports whether every quote is properly closed, which AppendInPlace requires.
func Balanced(line []byte) bool {
	for p := 0; ; {
		p = skipBlanks(line, p)
		if p == len(line) {
			return true
		}
		var ok bool
		if _, p, ok = scanWord(line, p, nil); !ok {
			return false
		}
	}
}

// AppendInPlace unquotes a balanced line in place and appends its words, which alias the line. That is safe because a
// word is never longer than its source. It allocates only to grow words. A zero byte is an ordinary byte here.
func AppendInPlace(words [][]byte, line []byte) [][]byte {
	for p := 0; ; {
		p = skipBlanks(line, p)
		if p == len(line) {
			return words
		}
		n, next, _ := scanWord(line, p, line[p:])
		words = append(words, line[p:p+n:p+n])
		p = next
	}
}

// scanWord scans the word at p, returns its unquoted length, and writes it to out unless out is nil. It returns false
// for an unbalanced quote.
func scanWord(line []byte, p int, out []byte) (n, next int, ok bool) {
	for p < len(line) {
		c := line[p]
		if c == '"' || c == '\'' {
			return quoted(line, p+1, c, n, out)
		}
		if c == ' ' || c == '\n' || c == '\r' || c == '\t' {
			break
		}
		put(out, n, c)
		n++
		p++
	}
	return n, p, true
}

// quoted scans the rest of a word after an opening quote. The closing quote ends the word.
func quoted(line []byte, p int, quote byte, n int, out []byte) (int, int, bool) {
	for p < len(line) {
		c := line[p]
		if c == quote {
			p++
			return n, p, p == len(line) || isBlank(line[p])
		}
		used := 1
		if c == '\\' {
			c, used = unescape(line[p:], quote)
		}
		put(out, n, c)
		n++
		p += used
	}
	return n, p, false
}

// unescape reads the backslash that s starts with and what it escapes.
func unescape(s []byte, quote byte) (c byte, used int) {
	if len(s) < 2 || (quote == '\'' && s[1] != '\'') {
		return '\\', 1
	}
	switch s[1] {
	case 'x':
		if len(s) >= 4 {
			if hi, lo := hexValue(s[2]), hexValue(s[3]); hi >= 0 && lo >= 0 {
				return byte(hi<<4 | lo), 4
			}
		}
	case 'n':
		return '\n', 2
	case 'r':
		return '\r', 2
	case 't':
		return '\t', 2
	case 'b':
		return '\b', 2
	case 'a':
		return '\a', 2
	}
	return s[1], 2
}

func put(out []byte, n int, c byte) {
	if out != nil {
		out[n] = c
	}
}

func skipBlanks(line []byte, p int) int {
	for p < len(line) && isBlank(line[p]) {
		p++
	}
	return p
}

// isBlank is C's isspace. Within a word vertical tab and form feed are ordinary bytes, as in Redis.
func isBlank(c byte) bool { return c == ' ' || (c >= '\t' && c <= '\r') }

func hexValue(c byte) int {
	switch {
	case c >= '0' && c <= '9':
		return int(c - '0')
	case c >= 'a' && c <= 'f':
		return int(c-'a') + 10
	case c >= 'A' && c <= 'F':
		return int(c-'A') + 10
	}
	return -1
}

// Quote returns s in printable ASCII, quoted if necessary so that Split reads it back as one word.
func Quote(s string) string {
	if bare(s) {
		return s
	}
	return string(AppendQuoted(make([]byte, 0, len(s)+2), s))
}

// Readable returns printable UTF-8 as it is, and anything else in double quotes with escapes. Text that begins with a
// quote is quoted too, so that the two forms can be told apart. UTF-8 keeps its printable characters within the quotes.
// In binary data they would be an accident, so those have an escape for every byte beyond ASCII.
func Readable(s string) string {
	if !utf8.ValidString(s) {
		return string(AppendQuoted(nil, s))
	}
	if s != "" && s[0] != '"' && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return s
	}
	quoted := []byte{'"'}
	for _, r := range s {
		if r >= utf8.RuneSelf && unicode.IsPrint(r) {
			quoted = utf8.AppendRune(quoted, r)
		} else {
			quoted = appendEscaped(quoted, string(r))
		}
	}
	return string(append(quoted, '"'))
}

// AppendQuoted appends s in double quotes, as Redis prints it: with escapes for all but printable ASCII.
func AppendQuoted[T string | []byte](dst []byte, s T) []byte {
	return append(appendEscaped(append(dst, '"'), s), '"')
}

func appendEscaped[T string | []byte](dst []byte, s T) []byte {
	const digits = "0123456789abcdef"
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c == '\n':
			dst = append(dst, '\\', 'n')
		case c == '\r':
			dst = append(dst, '\\', 'r')
		case c == '\t':
			dst = append(dst, '\\', 't')
		case c == '\a':
			dst = append(dst, '\\', 'a')
		case c == '\b':
			dst = append(dst, '\\', 'b')
		case c < ' ' || c > '~':
			dst = append(dst, '\\', 'x', digits[c>>4], digits[c&15])
		default:
			dst = append(dst, c)
		}
	}
	return dst
}

// bare reports whether s needs no quotes. A leading # would make the line a comment.
func bare(s string) bool {
	if s == "" || s[0] == '#' {
		return false
	}
	for i := range len(s) {
		if c := s[i]; c <= ' ' || c > '~' || c == '"' || c == '\'' || c == '\\' {
			return false
		}
	}
	return true
}
