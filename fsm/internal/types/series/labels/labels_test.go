package labels

import (
	"slices"
	"strings"
	"testing"
)

// The index must list exactly the keys that a matcher accepts.
func FuzzMatcher(f *testing.F) {
	for text := range strings.FieldsSeq("a=1 a!=1 a= a!= a=(1,2) a!=(2) a=() a=(1, a=(,) =1 b=x=y a==2 a=(") {
		f.Add(text)
	}
	sets := map[string]Set{"one": {{"a", "1"}}, "both": {{"a", "2"}, {"a", "1"}}, "other": {{"b", "x=y"}}, "none": nil}
	var index Index
	for key, set := range sets {
		former := Set{{"a", "2"}}
		index.Update(key, nil, former)
		index.Update(key, former, set)
	}
	f.Fuzz(func(t *testing.T, text string) {
		m, ok := ParseMatcher(text)
		if !ok || !m.Selective() {
			return
		}
		keys := index.Keys(m, 100)
		for key, set := range sets {
			if slices.Contains(keys, key) != (Filter{m}).Accepts(set) {
				t.Errorf("the index has %q, and the filter disagrees on %s", keys, key)
			}
		}
	})
}
