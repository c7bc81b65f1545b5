// Package info describes a node in Redis's terms: the replies of INFO, ROLE and MEMORY, and the same numbers for
// metrics and the console. The server collects the values, and this package formats them. It knows no connections and
// starts no goroutine. Any goroutine may use a Sampler or a History.
//
// This package stays public only for compatibility, and is not meant for use by other programs.
package info

import (
	"fmt"
	"strconv"
	"strings"
)

// Text builds the reply of INFO.
type Text struct {
	strings.Builder
	// Modern adds what newer versions of Redis have appended to old lines. See command.IsModern.
	Modern bool
}

// oneLine keeps untrusted text, such as a node id or a script's error, from injecting further fields.
var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

// Section starts a section.
func (t *Text) Section(title string) {
	if t.Len() > 0 {
		t.WriteString("\r\n")
	}
	t.WriteString("# " + title + "\r\n")
}

// Field writes "name:value".
func (t *Text) Field(name string, value any) {
	fmt.Fprintf(t, "%s:%s\r\n", oneLine.Replace(name), oneLine.Replace(fmt.Sprint(value)))
}

// flag writes a boolean field as 0 or 1.
func (t *Text) flag(name string, is bool) { t.Field(name, bit(is)) }

func bit(is bool) int {
	if is {
		return 1
	}
	return 0
}

// zeros writes fields of Redis that do not apply to this server.
func (t *Text) zeros(names ...string) {
	for _, n := range names {
		t.Field(n, 0)
	}
}

// humanBytes formats a size as Redis does, with two decimals and a unit.
func humanBytes(n int64) string {
	const units = "BKMGTPE"
	if n < 1024 {
		return strconv.FormatInt(n, 10) + "B"
	}
	f, u := float64(n), 0
	for f >= 1024 && u < len(units)-1 {
		f /= 1024
		u++
	}
	return strconv.FormatFloat(f, 'f', 2, 64) + units[u:u+1]
}

// quotient returns a/b, or 0 unless b is positive.
func quotient(a, b int64) float64 {
	if b <= 0 {
		return 0
	}
	return float64(a) / float64(b)
}

func ratio(a, b int64) string { return strconv.FormatFloat(quotient(a, b), 'f', 2, 64) }

func percent(a, b int64) string { return ratio(100*a, b) + "%" }
