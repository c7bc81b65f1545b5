package diff

import (
	"cmp"
	"slices"
	"sort"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/app/tools/content"
)

// Verdict is the result for a key, or for all keys.
type Verdict string

// The verdicts. A whole comparison is Equal, Different or Incomplete.
const (
	Equal       Verdict = "equal"
	Different   Verdict = "different"
	OtherExpiry Verdict = "other expiry"
	OnlyInA     Verdict = "only in A"
	OnlyInB     Verdict = "only in B"
	Changing    Verdict = "keeps changing"
	Unreadable  Verdict = "unreadable"
	Incomplete  Verdict = "incomplete"
)

// Report is the result of a comparison.
type Report struct {
	A      string  `json:"a"`
	B      string  `json:"b"`
	Result Verdict `json:"result"`
	Counts
	// OtherExpiry counts those of the Different keys that differ only in deadlines, and Tolerated those of the Equal
	// keys whose deadlines differ within the tolerance.
	OtherExpiry int `json:"other_expiry"`
	Tolerated   int `json:"tolerated"`
	// Keys has the differences of content, then the keys that were not compared, and then the differences of deadlines.
	Keys []Key `json:"keys"`
	// Problems say why there may be keys that are in none of the counts.
	Problems []string `json:"problems,omitempty"`
	// LeftOut names what a comparison never looks at, and Caveats say how else the sides were read than usual.
	LeftOut []string `json:"left_out"`
	Caveats []string `json:"caveats,omitempty"`
	// Warnings say why the keys may not be those that were meant. They do not change the result.
	Warnings []string `json:"warnings,omitempty"`
	// ExpiryGapMax is the largest distance in milliseconds between two deadlines of the keys with OtherExpiry.
	ExpiryGapMax int64 `json:"expiry_gap_max_ms,omitempty"`
}

// Counts has each key once.
type Counts struct {
	Equal       int `json:"equal"`
	Different   int `json:"different"`
	OnlyInA     int `json:"only_in_a"`
	OnlyInB     int `json:"only_in_b"`
	NotCompared int `json:"not_compared"`
}

// Differences returns the number of keys that were compared and are not equal.
func (c Counts) Differences() int { return c.Different + c.OnlyInA + c.OnlyInB }

// Key is a key that was not found equal, with a short description of each side.
type Key struct {
	DB   int    `json:"db"`
	Name string `json:"key"`
	// Bytes is set for a name that JSON cannot hold as text.
	Bytes   []byte  `json:"key_base64,omitempty"`
	Verdict Verdict `json:"verdict"`
	A       string  `json:"a"`
	B       string  `json:"b"`

	gap int64 // between the deadlines, for OtherExpiry
}

func (c *comparison) judge(a, b content.Value) Verdict {
	tolerance := c.ExpiryTolerance.Milliseconds()
	// The key may have expired on the other side already.
	isDue := func(v content.Value) bool { return tolerance > 0 && v.ExpireAt != 0 && v.ExpireAt-c.now <= tolerance }
	switch gap, sameOtherwise := a.ExpiryGap(b); {
	case a.Err != nil || b.Err != nil:
		return Unreadable
	case sameOtherwise && gap <= tolerance, !b.Exists() && isDue(a), !a.Exists() && isDue(b):
		return Equal
	case !b.Exists():
		return OnlyInA
	case !a.Exists():
		return OnlyInB
	case sameOtherwise:
		return OtherExpiry
	}
	return Different
}

func (c *comparison) record(key string, a, b content.Value, v Verdict) {
	r := c.report
	r.noteCaveat("A", a)
	r.noteCaveat("B", b)
	if !a.Exists() && !b.Exists() && v == Equal { // It has left both sides since the scan.
		return
	}
	c.matches.Note(c.db, key)
	k := Key{DB: c.db, Name: key, Verdict: v}
	list := &c.contents
	switch v {
	case Equal:
		r.Equal++
		if !a.Equal(b) {
			r.Tolerated++
		}
		return
	case OnlyInA:
		r.OnlyInA++
	case OnlyInB:
		r.OnlyInB++
	case Different:
		r.Different++
	case OtherExpiry:
		r.Different++
		r.OtherExpiry++
		list = &c.deadlines
		k.gap, _ = a.ExpiryGap(b)
		if k.gap != content.NoGap {
			r.ExpiryGapMax = max(r.ExpiryGapMax, k.gap)
		}
	default:
		r.NotCompared++
		list = &c.notCompared
	}
	// A lost deadline must not hide behind many that differ by a millisecond, so the list is kept in order of the gaps.
	place := sort.Search(len(*list), func(i int) bool { return (*list)[i].gap < k.gap })
	if c.Limit > 0 && place >= c.Limit {
		return
	}
	if !utf8.ValidString(key) {
		k.Bytes = []byte(key)
	}
	k.A, k.B = content.Contrast(a, b)
	if c.Limit == 0 {
		*list = append(*list, k)
	} else {
		*list = slices.Insert(*list, place, k)[:min(len(*list)+1, c.Limit)]
	}
}

func (r *Report) noteCaveat(side string, v content.Value) {
	if v.Caveat() == "" {
		return
	}
	if text := side + ": " + v.Caveat(); !slices.Contains(r.Caveats, text) {
		r.Caveats = append(r.Caveats, text)
	}
}

func (c *comparison) finish() {
	r := c.report
	if c.Limit > 0 {
		c.deadlines = c.deadlines[:min(len(c.deadlines), c.Limit-len(c.contents))]
	}
	for _, list := range [][]Key{c.contents, c.notCompared, c.deadlines} {
		slices.SortFunc(list, func(a, b Key) int {
			return cmp.Or(cmp.Compare(b.gap, a.gap), cmp.Compare(a.DB, b.DB), cmp.Compare(a.Name, b.Name))
		})
		r.Keys = append(r.Keys, list...)
	}
	switch {
	case r.NotCompared > 0 || len(r.Problems) > 0:
		r.Result = Incomplete
	case r.Differences() > 0:
		r.Result = Different
	default:
		r.Result = Equal
	}
}
