// Package suggest has the dictionaries of FT.SUGADD, which complete what a user has begun to type. They are values of
// keys (ADR 50), and have nothing to do with indexes.
//
// A dictionary is a B-tree in the order of its suggestions in lower case, so those with one prefix stand together.
// Scripts that write may ask for completions, so their scores and their order are the same on every node.
package suggest

import (
	"cmp"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/tree"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
)

const kind store.Kind = 8

// The limits of a suggestion. Those of its text are what Redis can hold.
const (
	textRunesMax    = 255
	textBytesMax    = 512
	payloadBytesMax = 1 << 20
)

func fits(s string) bool { return len(s) <= textBytesMax && utf8.RuneCountInString(s) <= textRunesMax }

// entry is one suggestion, in one allocation.
type entry struct {
	// data has the text in lower case up to foldedEnd, the text as it was written up to textEnd unless that is the
	// same, and then the payload.
	data               string
	foldedEnd, textEnd uint16
	score              float32
}

// newEntry copies a text that fits, and its payload.
func newEntry(s, payload string, score float32) entry {
	folded := text.Fold(s)
	if folded == s {
		s = ""
	}
	var data strings.Builder
	data.Grow(len(folded) + len(s) + len(payload))
	for _, part := range [...]string{folded, s, payload} {
		data.WriteString(part)
	}
	return entry{data.String(), uint16(len(folded)), uint16(len(folded) + len(s)), score}
}

func (e entry) folded() string  { return e.data[:e.foldedEnd] }
func (e entry) text() string    { return cmp.Or(e.data[e.foldedEnd:e.textEnd], e.folded()) }
func (e entry) payload() string { return e.data[e.textEnd:] }

// bytes counts the place in a tree whose nodes are half full, and the rounding of the allocation.
func (e entry) bytes() int { return 64 + len(e.data) + len(e.data)/8 }

// narrow rounds a score as Redis does. Go leaves the conversion of one that is too large to the processor.
func narrow(score float64) float32 {
	if math.Abs(score) > math.MaxFloat32 {
		return float32(math.Copysign(math.Inf(1), score))
	}
	return float32(score)
}

type dictionary struct {
	entries *tree.Tree[entry]
	// bytes is the sum of entry.bytes.
	bytes int
	gen   uint32
}

//go:noinline
func newDictionary(gen uint32) *dictionary {
	return &dictionary{gen: gen, entries: tree.New(func(a, b entry) bool {
		if c := strings.Compare(a.folded(), b.folded()); c != 0 {
			return c < 0
		}
		return a.data[a.foldedEnd:a.textEnd] < b.data[b.foldedEnd:b.textEnd]
	})}
}

// find takes a nil dictionary for an empty one.
func (d *dictionary) find(s string) (_ entry, found bool) {
	if d == nil || !fits(s) {
		return entry{}, false
	}
	return d.entries.Get(newEntry(s, "", 0))
}

// put reports whether the suggestion is new.
func (d *dictionary) put(e entry) bool {
	old, replaced := d.entries.Set(e)
	d.bytes += e.bytes()
	if replaced {
		d.bytes -= old.bytes()
	}
	return !replaced
}

func (d *dictionary) remove(e entry) {
	d.entries.Delete(e)
	d.bytes -= e.bytes()
}

// Size counts the suggestions. The dictionary may be nil.
func (d *dictionary) Size() int {
	if d == nil {
		return 0
	}
	return d.entries.Len()
}

func (d *dictionary) Kind() store.Kind   { return kind }
func (d *dictionary) Encoding() string   { return "raw" }
func (d *dictionary) Generation() uint32 { return d.gen }
func (d *dictionary) RDBType() rdb.Type  { return rdb.Module }

func (d *dictionary) MemUsage() int {
	const headerBytes = 256
	return headerBytes + d.bytes
}

func (d *dictionary) Clone(gen uint32) store.Collection {
	return &dictionary{entries: d.entries.Copy(), bytes: d.bytes, gen: gen}
}
