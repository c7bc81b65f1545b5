package httpapi

import (
	"encoding/base64"
	"fmt"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

// errNotText comes with the result in base64, because the command may have removed what it returns.
const errNotText = "NOTUTF8 the command has run, but its result is not UTF-8. It is in the field base64. " +
	"Send the header Upstash-Encoding: base64 to get all results in that form"

// appendOutcome appends the object for a whole reply in RESP2. failed is set if that object has an error.
func appendOutcome(dst, reply []byte, inBase64 bool) (out []byte, failed bool) {
	if isError(reply) {
		return appendError(dst, errorText(reply)), true
	}
	dst = append(dst, '{')
	switch {
	case string(reply) == "+OK\r\n": // Clients expect it in plain, but only here: within an array they decode it.
		dst = append(dst, `"result":"OK"`...)
	case inBase64 || utf8.Valid(reply): // The framing is ASCII, so this checks each string.
		dst, _ = appendValue(append(dst, `"result":`...), reply, inBase64)
	default:
		dst, _ = appendValue(append(dst, `"error":"`+errNotText+`","base64":`...), reply, true)
		failed = true
	}
	return append(dst, '}'), failed
}

// appendOutcomes appends an array with an object for each element of the reply to EXEC.
func appendOutcomes(dst, reply []byte, inBase64 bool) []byte {
	dst = append(dst, '[')
	for i, element := range respscan.Elements(reply) {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst, _ = appendOutcome(dst, element, inBase64)
	}
	return append(dst, ']')
}

// appendValue translates the first value of b to JSON.
func appendValue(dst, b []byte, inBase64 bool) (out, rest []byte) {
	next, elements, _ := respscan.ValueAt(b, 0)
	contents := respscan.Text(b[:next])
	rest = b[next:]
	switch {
	case b[0] == '-':
		return appendError(dst, contents), rest
	case b[0] == ':':
		return append(dst, contents...), rest
	case b[0] != '+' && b[1] == '-':
		return append(dst, "null"...), rest
	case b[0] != '*' && inBase64:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), contents), '"'), rest
	case b[0] != '*':
		return appendString(dst, contents), rest
	}
	dst = append(dst, '[')
	for i := range elements {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst, rest = appendValue(dst, rest, inBase64)
	}
	return append(dst, ']'), rest
}

// appendError appends the object for an error. Errors quote arguments, so bytes that are not UTF-8 are spelled as \xff.
func appendError(dst, text []byte) []byte {
	if !utf8.Valid(text) {
		text = spellOut(text)
	}
	return append(appendString(append(dst, `{"error":`...), text), '}')
}

func spellOut(text []byte) (out []byte) {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		if r == utf8.RuneError && size == 1 {
			out = fmt.Appendf(out, `\x%02x`, text[0])
		} else {
			out = append(out, text[:size]...)
		}
		text = text[size:]
	}
	return out
}

// appendString appends text, which must be UTF-8, as a JSON string.
func appendString(dst, text []byte) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	start := 0
	for i := plainBytes(text); i < len(text); i = start + plainBytes(text[start:]) {
		c := text[i]
		dst = append(dst, text[start:i]...)
		start = i + 1
		switch c {
		case '"', '\\':
			dst = append(dst, '\\', c)
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		default:
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&0xf])
		}
	}
	return append(append(dst, text[start:]...), '"')
}
