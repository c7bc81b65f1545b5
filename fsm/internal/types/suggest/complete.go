package suggest

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// completion is a suggestion with its score for one prefix.
type completion struct {
	entry
	rank float32
}

// search finds the best completions of a prefix.
type search struct {
	prefix string // in lower case
	runes  []rune
	// edits is how many characters of the prefix may be wrong, missing or too many: 0 or 1.
	edits, keep int
	// afford is told of work, and ends the search by returning false.
	afford func(steps int) bool

	best []completion
	// full is set once best[keep-1] is known to have keep-1 better ones before it.
	full bool
	row  []int // the working memory of distance
}

// The work of looking at a suggestion, of finding a place in the tree, and of sorting, for each element.
const (
	entrySteps = 4
	seekSteps  = 40
	sortSteps  = 30
)

// run returns the completions, the best first. Equal ones keep the order of the dictionary.
func (s *search) run(d *dictionary) []completion {
	s.runes = []rune(s.prefix)
	if s.edits == 0 {
		d.entries.Ascend(startOf(s.prefix), func(e entry) bool {
			return strings.HasPrefix(e.folded(), s.prefix) && s.offer(e, 0)
		})
	} else {
		s.walkNear(d)
	}
	s.cut()
	return s.best
}

// startOf returns an entry that precedes all whose text in lower case begins with a prefix.
func startOf(prefix string) entry {
	return entry{data: prefix, foldedEnd: uint16(len(prefix)), textEnd: uint16(len(prefix))}
}

// walkNear treats the tree as a trie. Once the beginning of a suggestion is too far from the prefix, it jumps over all
// others that begin the same way.
func (s *search) walkNear(d *dictionary) {
	for from, more := "", true; more && s.afford(seekSteps); {
		more = false
		d.entries.Ascend(startOf(from), func(e entry) bool {
			edits, hopeless := s.distance(e.folded())
			switch {
			case !s.afford(len(s.runes) * len(s.runes) / 4):
				return false
			case edits <= s.edits:
				return s.offer(e, edits)
			case hopeless == "" || !utf8.ValidString(hopeless): // Other bytes could complete a broken character.
				return s.afford(entrySteps)
			}
			last := len(hopeless) - 1
			from, more = hopeless[:last]+string([]byte{hopeless[last] + 1}), true // UTF-8 has no byte 0xff.
			return false
		})
	}
}

// distance returns the fewest edits that turn the prefix into a beginning of a text. hopeless, unless it is empty, is a
// beginning after which no continuation could come within s.edits.
func (s *search) distance(text string) (edits int, hopeless string) {
	s.row = s.row[:0]
	for i := range len(s.runes) + 1 {
		s.row = append(s.row, i)
	}
	row, edits := s.row, len(s.runes)
	for at := 0; at < len(text); {
		c, size := utf8.DecodeRuneInString(text[at:])
		at += size
		diagonal := row[0]
		row[0]++
		for i, want := range s.runes {
			if want != c {
				diagonal++
			}
			diagonal, row[i+1] = row[i+1], min(diagonal, row[i]+1, row[i+1]+1)
		}
		edits = min(edits, row[len(s.runes)])
		if slices.Min(row) > s.edits {
			return edits, text[:at]
		}
	}
	return edits, ""
}

// editPenalty is e to the power of -2.
const editPenalty = 0.1353352832366127

// rank follows Redis: the prefix itself comes first, an edit costs much, and so does a long rest.
func (s *search) rank(e entry, edits int) float32 {
	rank := e.score
	if e.text() == s.prefix {
		rank = math.MaxInt32
	}
	if edits > 0 {
		rank = float32(float64(rank) * editPenalty)
	}
	rest := utf8.RuneCountInString(e.folded()) - len(s.runes)
	return float32(float64(rank) / math.Sqrt(float64(1+max(rest, -rest))))
}

// offer reports whether the search may go on.
func (s *search) offer(e entry, edits int) bool {
	steps := entrySteps + int(e.foldedEnd)/16
	if rank := s.rank(e, edits); !s.full || rank > s.best[s.keep-1].rank {
		s.best, steps = append(s.best, completion{e, rank}), steps+sortSteps
	}
	if len(s.best) >= 2*s.keep {
		s.cut()
	}
	return s.afford(steps)
}

func (s *search) cut() {
	slices.SortStableFunc(s.best, func(a, b completion) int { return cmp.Compare(b.rank, a.rank) })
	if len(s.best) >= s.keep {
		s.best, s.full = s.best[:s.keep], true
	}
}

// trim drops the completions that have less than a tenth of the best one's score.
func trim(all []completion) []completion {
	for i, c := range all {
		if all[0].rank > 0 && c.rank < all[0].rank/10 {
			return all[:i]
		}
	}
	return all
}
