package pubsub

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

func TestIndexFindsWhatGlobMatches(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	text := func(letters string) string {
		text := strings.Repeat("a", []int{0, 0, stemBytesMax - 2}[random.IntN(3)])
		for range random.IntN(5) {
			text += string(letters[random.IntN(len(letters))])
		}
		return text
	}
	var index patternIndex
	var all []string
	for range 3000 {
		pattern := text(`aab*?[]\`)
		if at := slices.Index(all, pattern); at >= 0 {
			index.remove(pattern)
			all = slices.Delete(all, at, at+1)
		} else {
			index.add(pattern)
			all = append(all, pattern)
		}
		channel := text(`aab*\`)
		want := slices.DeleteFunc(slices.Clone(all), func(p string) bool { return !glob.Match(p, channel, false) })
		slices.Sort(want)
		if got := slices.Sorted(index.matching(channel)); !slices.Equal(got, want) {
			t.Fatalf("%q: got %q, want %q", channel, got, want)
		}
	}
	for _, pattern := range all {
		index.remove(pattern)
	}
	if len(index.byStem) > 0 || slices.Max(index.stems) > 0 {
		t.Errorf("an empty index has %+v", index)
	}
}
