// Package unicode15 has the functions of the standard library that consult Unicode's tables, fixed to version 15.0 as
// Go 1.26 has it. Go's tables follow new versions of Unicode, so with them two builds could apply one entry differently
// (docs/adr/0057). Each function returns what its namesake in Go 1.26 does, also for text that is not UTF-8.
//
// The tables are read from tables.txt when the first character beyond ASCII is met. All is safe for concurrent use.
package unicode15

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

func isASCII(s string) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}

// ToLower is strings.ToLower.
func ToLower(s string) string {
	if isASCII(s) {
		return strings.ToLower(s)
	}
	return strings.Map(func(r rune) rune { return r + caseOf(r).lower }, s)
}

// ToUpper is strings.ToUpper.
func ToUpper(s string) string {
	if isASCII(s) {
		return strings.ToUpper(s)
	}
	return strings.Map(func(r rune) rune { return r + caseOf(r).upper }, s)
}

// EqualFold is strings.EqualFold. Commands compare their options with it, so it decides on ASCII without the tables.
func EqualFold(a, b string) bool {
	for i := range min(len(a), len(b)) {
		x, y := a[i], b[i]
		if x|y >= utf8.RuneSelf {
			return equalFoldRunes(a[i:], b[i:])
		}
		if lower := x | 0x20; x != y && (lower != y|0x20 || lower < 'a' || lower > 'z') {
			return false
		}
	}
	return len(a) == len(b)
}

func equalFoldRunes(a, b string) bool {
	for _, x := range a {
		y, size := utf8.DecodeRuneInString(b)
		if size == 0 || !foldsTo(x, y) {
			return false
		}
		b = b[size:]
	}
	return b == ""
}

func foldsTo(x, y rune) bool {
	for r := SimpleFold(x); r != y; r = SimpleFold(r) {
		if r == x {
			return false
		}
	}
	return true
}

// SimpleFold is unicode.SimpleFold: it returns the next in the cycle of the characters that differ from r only in case.
func SimpleFold(r rune) rune { return r + caseOf(r).fold }

// IsSpace is unicode.IsSpace.
func IsSpace(r rune) bool {
	switch r {
	case '\t', '\n', '\v', '\f', '\r', ' ', 0x85, 0xa0, 0x1680, 0x2028, 0x2029, 0x202f, 0x205f, 0x3000:
		return true
	}
	return 0x2000 <= r && r <= 0x200a
}

// Fields is strings.Fields.
func Fields(s string) []string { return strings.FieldsFunc(s, IsSpace) }

// TrimSpace is strings.TrimSpace.
func TrimSpace(s string) string { return strings.TrimFunc(s, IsSpace) }

// Quote is fmt's %q with a precision: it quotes the first runesMax characters of s.
func Quote(s []byte, runesMax int) string {
	out := []byte{'"'}
	for ; len(s) > 0 && runesMax > 0; runesMax-- {
		r, size := utf8.DecodeRune(s)
		if size > 1 && isPrint(r) {
			out = append(out, s[:size]...)
		} else {
			escaped := strconv.QuoteToASCII(string(s[:size]))
			out = append(out, escaped[1:len(escaped)-1]...)
		}
		s = s[size:]
	}
	return string(append(out, '"'))
}

func isPrint(r rune) bool {
	for _, category := range [...]string{"L", "M", "N", "P", "S"} {
		if set, _ := Class(category, false); set.contains(r) {
			return true
		}
	}
	return false
}
