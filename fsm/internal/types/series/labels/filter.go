package labels

import (
	"slices"
	"strings"
)

// Matcher is one condition of a filter. It asks for a label with one of some values, or with any.
//
//	name=value   name=(value,...)   name!=      the series has such a label
//	name!=value  name!=(value,...)  name=       it has none
type Matcher struct {
	Name     string
	Values   []string // sorted
	anyValue bool
	negated  bool
}

// ParseMatcher returns a matcher that aliases text.
func ParseMatcher(text string) (m Matcher, ok bool) {
	name, value, found := strings.Cut(text, "=")
	m.Name, m.negated = strings.CutSuffix(name, "!")
	if !found || m.Name == "" {
		return m, false
	}
	value = strings.TrimLeft(value, "=") // Redis takes == for =.
	switch {
	case value == "":
		m.anyValue, m.negated = true, !m.negated
	case value[0] != '(':
		m.Values = []string{value}
	case !strings.HasSuffix(value, ")"):
		return m, false
	case value != "()":
		m.Values = strings.Split(value[1:len(value)-1], ",")
		slices.Sort(m.Values)
		m.Values = slices.Compact(m.Values)
	}
	return m, !slices.Contains(m.Values, "")
}

// Selective reports whether the index can list the keys that the matcher accepts.
func (m Matcher) Selective() bool { return !m.anyValue && !m.negated }

func (m Matcher) asksFor(l Label) bool {
	if l.Name != m.Name {
		return false
	}
	_, listed := slices.BinarySearch(m.Values, l.Value)
	return listed || m.anyValue
}

// Filter accepts the series that all its matchers do.
type Filter []Matcher

// Accepts applies the filter to the labels of a series.
func (f Filter) Accepts(s Set) bool {
	for _, m := range f {
		if slices.ContainsFunc(s, m.asksFor) == m.negated {
			return false
		}
	}
	return true
}
