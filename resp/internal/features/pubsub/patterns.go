package pubsub

import (
	"iter"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

// patternIndex finds the patterns that match a channel without trying them all. A pattern can match only a channel that
// begins with the pattern's stem, which is its text up to the first special character. Applications that have many
// patterns, such as one for each tenant, differ in their stems. The zero value is empty.
type patternIndex struct {
	byStem map[string]map[string]struct{}
	// stems counts the stems of each length.
	stems []int
}

// stemBytesMax bounds the lookups for one channel.
const stemBytesMax = 128

func stemOf(pattern string) string {
	stem := pattern[:min(len(pattern), stemBytesMax)]
	if at := strings.IndexAny(stem, `*?[\`); at >= 0 {
		return stem[:at]
	}
	return stem
}

func (x *patternIndex) add(pattern string) {
	stem := stemOf(pattern)
	if x.byStem == nil {
		x.byStem = map[string]map[string]struct{}{}
	}
	if x.byStem[stem] == nil {
		x.byStem[strings.Clone(stem)] = map[string]struct{}{} // The stem may outlast its first pattern, which may be huge.
		x.stems = append(x.stems, slices.Repeat([]int{0}, max(0, len(stem)+1-len(x.stems)))...)
		x.stems[len(stem)]++
	}
	x.byStem[stem][pattern] = struct{}{}
}

// remove takes a pattern that was added.
func (x *patternIndex) remove(pattern string) {
	stem := stemOf(pattern)
	delete(x.byStem[stem], pattern)
	if len(x.byStem[stem]) == 0 {
		delete(x.byStem, stem)
		x.stems[len(stem)]--
	}
}

// matching yields each pattern that matches a channel.
func (x *patternIndex) matching(channel string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for length, count := range x.stems[:min(len(x.stems), len(channel)+1)] {
			if count == 0 {
				continue
			}
			for pattern := range x.byStem[channel[:length]] {
				if glob.Match(pattern, channel, false) && !yield(pattern) {
					return
				}
			}
		}
	}
}
