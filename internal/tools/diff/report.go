package diff

import (
	"cmp"
	"slices"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/tools/content"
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
	Keys []Key `json:"keys"`
	// Problems say why there may be keys that are in none of the counts.
	Problems []string `json:"problems,omitempty"`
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
}

func judge(a, b content.Value) Verdict {
	switch {
	case a.Err != nil || b.Err != nil:
		return Unreadable
	case a.Equal(b):
		return Equal
	case !b.Exists():
		return OnlyInA
	case !a.Exists():
		return OnlyInB
	case a.SameContent(b):
		return OtherExpiry
	}
	return Different
}

func (c *comparison) record(key string, a, b content.Value, v Verdict) {
	r := c.report
	earlier := r.Differences()
	switch v {
	case Equal:
		if a.Exists() { // Otherwise it has left both sides since the scan.
			r.Equal++
		}
		return
	case OnlyInA:
		r.OnlyInA++
	case OnlyInB:
		r.OnlyInB++
	case Different, OtherExpiry:
		r.Different++
	default:
		earlier = r.NotCompared
		r.NotCompared++
	}
	if c.Limit > 0 && earlier >= c.Limit {
		return
	}
	k := Key{DB: c.db, Name: key, Verdict: v}
	if !utf8.ValidString(key) {
		k.Bytes = []byte(key)
	}
	k.A, k.B = content.Contrast(a, b)
	r.Keys = append(r.Keys, k)
}

func (r *Report) finish() {
	slices.SortFunc(r.Keys, func(a, b Key) int { return cmp.Or(cmp.Compare(a.DB, b.DB), cmp.Compare(a.Name, b.Name)) })
	switch {
	case r.NotCompared > 0 || len(r.Problems) > 0:
		r.Result = Incomplete
	case r.Differences() > 0:
		r.Result = Different
	default:
		r.Result = Equal
	}
}
