// Package userdata takes keys and arguments out of messages, for readers who may not see them. Such data are binary, so
// every message that names some puts them in quotes: in Go's double ones, or in the single ones of Redis's errors.
package userdata

import "regexp"

const redacted = "(redacted)"

var (
	// A message that was cut short may end within the quotes.
	doubleQuoted = regexp.MustCompile(`(?s)"(?:[^"\\]|\\.)*(?:"|\\?$)`)
	// Redis escapes no single quote, so the data reach to the last one. A quote within a word is an apostrophe.
	singleQuoted = regexp.MustCompile(`(?s)(^|[^\pL\pN])'(?:.*'|[^']*$)`)
)

// Hide replaces all quoted parts of a message.
func Hide(message string) string {
	return singleQuoted.ReplaceAllString(doubleQuoted.ReplaceAllString(message, redacted), "${1}"+redacted)
}
