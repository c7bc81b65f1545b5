// Package textfile turns the files of settings and secrets into text.
package textfile

import (
	"bytes"
	"encoding/pem"
	"errors"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode removes a byte order mark, and converts to UTF-8 if the mark is that of UTF-16. All other bytes stay as they
// are, even if they are not UTF-8, because a secret may consist of any bytes.
func Decode(data []byte) []byte {
	if bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff")) {
		// A shell that appends a line break leaves half a character, which must not add U+FFFD to a secret.
		data = data[:len(data)&^1]
	}
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // None of these decoders rejects an input.
	return text
}

// Value returns the value in a decoded file that holds nothing else, with its final line break.
//
// In a file without a line feed, each carriage return counts as one. About one in ten secrets of 32 random bytes is
// such a file, and the nodes of a cluster must derive the same secret from it in every release.
func Value(text []byte) string {
	if bytes.ContainsRune(text, '\n') {
		return string(text)
	}
	return strings.ReplaceAll(string(text), "\r", "\n")
}

// Password is Value without the final line breaks, which the official container images of databases drop too.
func Password(text []byte) string { return strings.TrimRight(Value(text), "\r\n") }

var errLineEnds = errors.New("the lines end with a carriage return alone: save the file with Unix or Windows line ends")

// CheckLineEnds refuses a decoded file with the line ends of the classic Mac OS. A parser would take such a file for
// one line, and so perhaps for one comment.
func CheckLineEnds(text []byte) error {
	if !bytes.ContainsRune(text, '\n') && bytes.ContainsRune(bytes.TrimSpace(text), '\r') {
		return errLineEnds
	}
	return nil
}

// TrimLines decodes a file, and removes the blanks around each line. It also removes the byte order marks that are left
// when files are joined.
func TrimLines(data []byte) (trimmed []byte) {
	for line := range bytes.Lines(bytes.ReplaceAll(Decode(data), []byte("\ufeff"), nil)) {
		trimmed = append(trimmed, bytes.TrimSpace(line)...)
		trimmed = append(trimmed, '\n')
	}
	return trimmed
}

// blockStart matches where a block of PEM is meant to begin, which is not so in a comment.
var blockStart = regexp.MustCompile(`(?m)(^|\r|-----)[\s\pZ\x{feff}]*-----BEGIN `)

// CheckPEM refuses a decoded file with a block that package pem would skip in silence.
func CheckPEM(text []byte) error {
	unread := len(blockStart.FindAllIndex(text, -1))
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		unread--
	}
	if unread <= 0 {
		return nil
	}
	if err := CheckLineEnds(text); err != nil {
		return err
	}
	return errors.New("a PEM block is damaged: it must be complete, and its BEGIN and END must each have a line of " +
		"their own, with no blank or byte order mark in front")
}
