// Package info describes a node in Redis's terms: the replies of INFO, ROLE and MEMORY, and the same numbers for
// metrics and the console. The server collects the values, and this package formats them. It knows no connections and
// starts no goroutine. Any goroutine may use a Sampler or a History.
package info

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
)

// Text builds the reply of INFO.
type Text struct {
	strings.Builder
	// Modern adds what newer versions of Redis have appended to old lines. See command.IsModern.
	Modern bool
	// HidesKeys leaves the names of keys out.
	HidesKeys bool
}

// Section starts a section.
func (t *Text) Section(title string) {
	if t.Len() > 0 {
		t.WriteString("\r\n")
	}
	t.WriteString("# " + title + "\r\n")
}

// Field writes "name:value". Line ends become spaces, so that untrusted text, such as a node id or a script's error,
// cannot inject further fields.
func (t *Text) Field(name string, value any) {
	var scratch [128]byte
	line := append(scratch[:0], name...)
	line = append(line, ':')
	switch v := value.(type) { // INFO has hundreds of fields, and package fmt would take most of its time.
	case string:
		line = append(line, v...)
	case int:
		line = strconv.AppendInt(line, int64(v), 10)
	case int64:
		line = strconv.AppendInt(line, v, 10)
	case uint64:
		line = strconv.AppendUint(line, v, 10)
	default:
		line = append(line, fmt.Sprint(value)...)
	}
	blankOut(line, '\r')
	blankOut(line, '\n')
	t.Write(append(line, '\r', '\n'))
}

// blankOut replaces each c in line by a space.
func blankOut(line []byte, c byte) {
	for i := bytes.IndexByte(line, c); i >= 0; i = bytes.IndexByte(line, c) {
		line[i] = ' '
		line = line[i+1:]
	}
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
		t.WriteString(n)
		t.WriteString(":0\r\n")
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
