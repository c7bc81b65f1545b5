// Package content reads what a key holds, in a form that does not depend on encodings or on the kind of server. It
// uses ordinary commands, and keeps only a checksum and a sample of each value.
package content

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/zeebo/xxh3"
)

const (
	samplePartsMax = 256 // parts of a value that are kept to describe it
	sampleBytesMax = 256 // of the name and of the text of such a part
	shownPartsMax  = 3
	shownBytesMax  = 40
)

// Value is the content of one key. The zero Value stands for an absent key.
type Value struct {
	Type     string // as TYPE reports it, or "" if the key is absent
	ExpireAt int64  // in milliseconds since 1970, or 0
	// Err says why the key could not be read. A server's refusal is a respclient.ReplyError.
	Err error

	estimate string // how ExpireAt was found, if the server tells only the time to live
	size     int    // in the unit of the type
	parts    int
	sum      xxh3.Uint128
	sample   []part
	fields   fieldDeadlines
	// bucketSum is the share of a series' open bucket in sum. hidesBucket is set if the server would not show that.
	bucketSum   xxh3.Uint128
	hidesBucket bool
}

// Caveat says how the server has kept the value from being read exactly, or is "".
func (v Value) Caveat() string {
	if v.hidesBucket {
		return "it does not show the open buckets of its series' rules, so those are not compared"
	}
	return v.estimate
}

// part is a field, member or property of a value. Its name is unique in the value.
type part struct {
	name, text string
	sum        uint64
}

// add includes a part, and returns its checksum. Those are added up, so the order of parts does not matter.
func (v *Value) add(name, text string) xxh3.Uint128 {
	sum := xxh3.HashString128Seed(text, xxh3.HashString(name))
	v.sum = plus(v.sum, sum)
	v.parts++
	if len(v.sample) < samplePartsMax {
		v.sample = append(v.sample, part{clip(name), clip(text), sum.Lo})
	}
	return sum
}

func plus(a, b xxh3.Uint128) xxh3.Uint128  { return xxh3.Uint128{Hi: a.Hi + b.Hi, Lo: a.Lo + b.Lo} }
func minus(a, b xxh3.Uint128) xxh3.Uint128 { return xxh3.Uint128{Hi: a.Hi - b.Hi, Lo: a.Lo - b.Lo} }

// sumBeside returns the checksum of what can be compared with another value.
func (v Value) sumBeside(o Value) xxh3.Uint128 {
	if o.hidesBucket {
		return minus(v.sum, v.bucketSum)
	}
	return v.sum
}

func (v Value) hasTypeOf(o Value) bool { return v.Err == nil && o.Err == nil && v.Type == o.Type }

// addElement includes a part that counts towards the size.
func (v *Value) addElement(name, text string) {
	v.add(name, text)
	v.size++
}

func clip(text string) string {
	if len(text) <= sampleBytesMax {
		return text
	}
	return text[:sampleBytesMax] + "…"
}

// WithoutSample returns a value that compares like v and takes little memory, but whose description lacks its parts.
func (v Value) WithoutSample() Value {
	v.sample, v.fields.byName = nil, nil
	return v
}

// Exists reports whether the key was found.
func (v Value) Exists() bool { return v.Type != "" }

// SameContent reports whether both keys were read and hold the same, whenever they expire.
func (v Value) SameContent(o Value) bool {
	return v.hasTypeOf(o) && v.sumBeside(o) == o.sumBeside(v)
}

// Equal reports whether both keys were read, hold the same and expire at the same time.
func (v Value) Equal(o Value) bool {
	return v.SameContent(o) && v.keyGap(o) == 0
}

// String describes the value in one short line that is safe to print.
func (v Value) String() string { return v.describe(v.sample) }

// Contrast describes two values by the parts in which they differ, as far as their samples have those.
func Contrast(a, b Value) (before, after string) {
	if !a.hasTypeOf(b) || a.SameContent(b) {
		return a.String(), b.String()
	}
	before, after = a.describe(a.partsNotIn(b)), b.describe(b.partsNotIn(a))
	if before == after {
		before += fmt.Sprintf(", checksum %016x", a.sum.Lo)
		after += fmt.Sprintf(", checksum %016x", b.sum.Lo)
	}
	return before, after
}

func (v Value) partsNotIn(o Value) (parts []part) {
	for _, p := range v.sample {
		i := slices.IndexFunc(o.sample, func(q part) bool { return q.name == p.name })
		switch {
		case i < 0 && len(o.sample) == o.parts:
			parts = append(parts, p)
		case i >= 0 && o.sample[i].sum != p.sum:
			p.text = fromDifference(p.text, o.sample[i].text)
			parts = append(parts, p)
		}
	}
	return parts
}

// fromDifference drops the beginning that two texts share, if it would hide their difference.
func fromDifference(text, other string) string {
	same := 0
	for same < min(len(text), len(other)) && text[same] == other[same] {
		same++
	}
	if same < shownBytesMax-utf8.UTFMax || text == other {
		return text
	}
	return "…" + text[runeStart(text, same-shownBytesMax/2):]
}

func runeStart(text string, at int) int {
	for i := at; i > at-utf8.UTFMax; i-- {
		if utf8.RuneStart(text[i]) {
			return i
		}
	}
	return at
}

func (v Value) describe(parts []part) string {
	if v.Err != nil {
		return "unreadable: " + strconv.Quote(v.Err.Error())
	}
	if !v.Exists() {
		return "absent"
	}
	t := types[v.Type]
	text := cmp.Or(t.title, v.Type)
	if v.size == 1 {
		text += " of 1 " + t.unit
	} else if t.unit != "" {
		text += fmt.Sprintf(" of %d %ss", v.size, t.unit)
	}
	if v.Type == "string" && v.parts == 1 && len(parts) == 1 && parts[0].name == firstBytes {
		text = "string " + strconv.Quote(shorten(parts[0].text))
	} else if len(parts) > 0 {
		text += " {" + v.list(parts) + "}"
	}
	if v.ExpireAt != 0 {
		text += ", expires " + formatTime(v.ExpireAt)
	}
	return text
}

func (v Value) list(parts []part) string {
	var shown []string
	for _, p := range parts[:min(len(parts), shownPartsMax)] {
		text := Quote(shorten(p.name))
		if v.Type != "set" {
			text += "=" + Quote(shorten(p.text))
		}
		shown = append(shown, text)
	}
	if len(shown) < v.parts {
		shown = append(shown, "…")
	}
	return strings.Join(shown, ", ")
}

func shorten(text string) string {
	if len(text) <= shownBytesMax {
		return text
	}
	return text[:runeStart(text, shownBytesMax)] + "…"
}

// Quote returns a key or another text as it is if that is unambiguous and safe to print, and otherwise in quotes.
func Quote(text string) string {
	special := func(r rune) bool {
		return !unicode.IsPrint(r) || r == utf8.RuneError || strings.ContainsRune(` ",=`, r)
	}
	if text == "" || strings.ContainsFunc(text, special) {
		return strconv.Quote(text)
	}
	return text
}

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }
