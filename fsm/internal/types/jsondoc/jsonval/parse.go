package jsonval

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// The errors of Parse have the words of RedisJSON.
var (
	errEOFValue  = errors.New("EOF while parsing a value")
	errEOFString = errors.New("EOF while parsing a string")
	errEOFArray  = errors.New("EOF while parsing a list")
	errEOFObject = errors.New("EOF while parsing an object")
	errValue     = errors.New("expected value")
	errIdent     = errors.New("expected ident")
	errColon     = errors.New("expected `:`")
	errInArray   = errors.New("expected `,` or `]`")
	errInObject  = errors.New("expected `,` or `}`")
	errName      = errors.New("key must be a string")
	errComma     = errors.New("trailing comma")
	errTrailing  = errors.New("trailing characters")
	errNumber    = errors.New("invalid number")
	errRange     = errors.New("number out of range")
	errEscape    = errors.New("invalid escape")
	errSurrogate = errors.New("lone leading surrogate in hex escape")
	errControl   = errors.New(`control character (\u0000-\u001F) found while parsing a string`)
)

// Parse reads JSON text. The value does not alias it. Bytes that are no UTF-8 pass through, so a caller that minds must
// check.
func Parse(text string) (Value, error) {
	v, _, err := ParseWithDepth(text)
	return v, err
}

// ParseWithDepth is Parse, and also returns a number that is at least the Depth of the value.
func ParseWithDepth(text string) (v Value, depth int, err error) { return ParseWithin(text, nil) }

// ParseWithin is ParseWithDepth under a meter, which may be nil.
func ParseWithin(text string, m Meter) (v Value, depth int, err error) {
	p := parser{builder: builders.Get().(*builder), text: text}
	p.meter = m
	defer p.release()
	if err = p.value(); err == nil && p.skipSpace() {
		err = errTrailing
	}
	if err != nil && !p.refused {
		seen := text[:min(p.at+1, len(text))]
		line, column := strings.Count(seen, "\n")+1, len(seen)-strings.LastIndexByte(seen, '\n')-1
		return Value{}, 0, fmt.Errorf("%w at line %d column %d", err, line, column)
	}
	v, err = p.result()
	return v, p.depthMax, err
}

type parser struct {
	*builder
	text string
	at   int
}

// skipSpace reports whether anything follows.
func (p *parser) skipSpace() bool {
	for ; p.at < len(p.text); p.at++ {
		if c := p.text[p.at]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return true
		}
	}
	return false
}

// take passes the next byte if it is c.
func (p *parser) take(c byte) bool {
	if p.at == len(p.text) || p.text[p.at] != c {
		return false
	}
	p.at++
	return true
}

func (p *parser) value() error {
	if !p.skipSpace() {
		return errEOFValue
	}
	switch c := p.text[p.at]; {
	case c == '"':
		s, err := p.string()
		p.addString(s)
		return err
	case c == '-' || isDigit(c):
		return p.number()
	case c == '{':
		return p.container(true, '}', errEOFObject, errInObject)
	case c == '[':
		return p.container(false, ']', errEOFArray, errInArray)
	case c == 't':
		return p.word("true", tagTrue)
	case c == 'f':
		return p.word("false", tagFalse)
	case c == 'n':
		return p.word("null", tagNull)
	}
	return errValue
}

func (p *parser) word(word string, tag byte) error {
	for i := range len(word) {
		if !p.take(word[i]) {
			return p.unlessEOF(errIdent)
		}
	}
	p.enc = append(p.enc, tag)
	return nil
}

func (p *parser) unlessEOF(err error) error {
	if p.at == len(p.text) {
		return errEOFValue
	}
	return err
}

func (p *parser) container(keyed bool, closer byte, errEOF, errSeparator error) error {
	m, ok := p.begin()
	if !ok {
		return ErrDepth
	}
	p.at++
	for count := 0; ; count++ {
		switch {
		case !p.skipSpace():
			return errEOF
		case p.take(closer):
			p.end(m, keyed, count)
			return nil
		case p.tooLarge():
			return ErrSize
		case !p.affordRun(0):
			return ErrMemory
		case count == 0:
		case !p.take(','):
			return errSeparator
		case !p.skipSpace():
			return errEOFValue
		case p.text[p.at] == closer:
			return errComma
		}
		if keyed {
			if err := p.name(); err != nil {
				return err
			}
		}
		if err := p.value(); err != nil {
			return err
		}
	}
}

func (p *parser) name() error {
	if p.text[p.at] != '"' {
		return errName
	}
	name, err := p.string()
	switch {
	case err != nil:
		return err
	case !p.skipSpace():
		return errEOFObject
	case !p.take(':'):
		return errColon
	case !p.affordRun(len(name)):
		return ErrMemory
	}
	p.addKey("", name)
	return nil
}

// needsEscape has the bytes that cannot stand for themselves in a string.
var needsEscape = func() (is [256]bool) {
	for c := range ' ' {
		is[c] = true
	}
	is['"'], is['\\'] = true, true
	return is
}()

// plainBytes counts the leading bytes of s that need no escape.
func plainBytes(s string) int {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	i := 0
	for ; i+8 <= len(s); i += 8 {
		// Subtracting n from each byte sets a high bit that was clear only if some byte is below n. A quote or a
		// backslash is first turned into 0.
		w := binary.LittleEndian.Uint64([]byte(s[i : i+8]))
		if ((w-' '*ones)|((w^'"'*ones)-ones)|((w^'\\'*ones)-ones))&^w&highBits != 0 {
			break
		}
	}
	for i < len(s) && !needsEscape[s[i]] {
		i++
	}
	return i
}

// string reads a string, which is valid until the next one.
func (p *parser) string() (string, error) {
	p.at++
	p.scratch = p.scratch[:0]
	for {
		plain := p.text[p.at:][:plainBytes(p.text[p.at:])]
		switch p.at += len(plain); {
		case p.at == len(p.text):
			return "", errEOFString
		case p.moved+len(p.scratch)+len(plain) > BytesMax:
			return "", ErrSize
		case (len(p.scratch) > 0 || p.text[p.at] != '"') && !p.affordBuffer(&p.scratchBytes, len(p.scratch)+len(plain)):
			return "", ErrMemory
		case p.take('"'):
			if len(p.scratch) == 0 {
				return plain, nil
			}
			p.scratch = append(p.scratch, plain...)
			return view(p.scratch), nil
		case !p.take('\\'):
			return "", errControl
		}
		r, err := p.escape()
		if err != nil {
			return "", err
		}
		p.scratch = utf8.AppendRune(append(p.scratch, plain...), r)
	}
}

// An escape of one letter stands for the byte at the same index.
const (
	escapeLetters = `"\bfnrt/`
	escapedBytes  = "\"\\\b\f\n\r\t/"
)

// escape reads what follows a backslash.
func (p *parser) escape() (rune, error) {
	if p.at == len(p.text) {
		return 0, errEOFString
	}
	if i := strings.IndexByte(escapeLetters, p.text[p.at]); i >= 0 {
		p.at++
		return rune(escapedBytes[i]), nil
	}
	r, ok := p.codeUnit()
	switch {
	case !ok:
		return 0, errEscape
	case !utf16.IsSurrogate(r):
		return r, nil
	case p.take('\\'):
		low, _ := p.codeUnit()
		if r = utf16.DecodeRune(r, low); r != utf8.RuneError {
			return r, nil
		}
	}
	return 0, errSurrogate
}

// codeUnit reads a u and four hexadecimal digits.
func (p *parser) codeUnit() (r rune, ok bool) {
	const digits = 4
	if !p.take('u') || len(p.text)-p.at < digits {
		return 0, false
	}
	n, err := strconv.ParseUint(p.text[p.at:p.at+digits], 16, 16)
	p.at += digits
	return rune(n), err == nil
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// digits passes digits and returns their number.
func (p *parser) digits() int {
	from := p.at
	for p.at < len(p.text) && isDigit(p.text[p.at]) {
		p.at++
	}
	return p.at - from
}

// number reads an integer if the text has no fraction and no exponent and fits 64 bits, and otherwise a float.
func (p *parser) number() error {
	from := p.at
	negative := p.take('-')
	whole := p.at
	if n := p.digits(); n == 0 {
		return p.unlessEOF(errNumber)
	} else if n > 1 && p.text[whole] == '0' {
		p.at = whole + 1
		return errNumber
	}
	point := p.at
	if p.take('.') && p.digits() == 0 {
		return p.unlessEOF(errNumber)
	}
	if p.take('e') || p.take('E') {
		_ = p.take('+') || p.take('-')
		if p.digits() == 0 {
			return p.unlessEOF(errNumber)
		}
	}
	if p.at == point && p.integer(p.text[whole:point], negative) {
		return nil
	}
	f, err := strconv.ParseFloat(p.text[from:p.at], 64)
	if err != nil {
		p.at--
		return errRange
	}
	p.enc = appendFloat(p.enc, f)
	return nil
}

// integer reports false for too many digits, and for -0, which only a float can be.
func (p *parser) integer(digits string, negative bool) bool {
	n, err := strconv.ParseUint(digits, 10, 64)
	switch {
	case err != nil || negative && (n == 0 || n > -math.MinInt64):
		return false
	case negative:
		p.enc = appendInt(p.enc, -int64(n))
	default:
		p.enc = appendUint(p.enc, n)
	}
	return true
}
