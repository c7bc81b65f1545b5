package rollback

import (
	"fmt"
	"slices"
	"testing"
)

func mark(term, index uint64, sum uint32) Mark { return Mark{Position{term, index}, sum} }

func TestUnknownEntryConflictsWithNone(t *testing.T) {
	if unknown := mark(9, 0, 0); unknown.Conflicts(mark(1, 1, 0)) || mark(1, 1, 0).Conflicts(unknown) {
		t.Error("it conflicts")
	}
}

func TestHistoryNotesCommittedEntriesOnce(t *testing.T) {
	var h History
	h.Note(5, mark(1, 5, 1), Mark{}, mark(1, 6, 1), mark(1, 1, 0), mark(1, 5, 2))
	if want := []Mark{mark(1, 1, 0), mark(1, 5, 1)}; !slices.Equal(h.Marks(), want) || !h.has(5) || h.has(6) {
		t.Errorf("it has %v", h.Marks())
	}
}

func TestExtend(t *testing.T) {
	// Term 1 has the entries 1 to 4, and term 2 those from 5 on. Each begins with an entry that is no command.
	entry := func(index uint64) Mark {
		m := mark(1, index, uint32(index))
		if index >= 5 {
			m.Term = 2
		}
		if index == 1 || index == 5 {
			m.Sum = 0
		}
		return m
	}
	for name, c := range map[string]struct {
		noted          []uint64
		snapshot, gone uint64
		last           Mark
		want           string // a star is a mark with a sum
	}{
		"from the start":             {nil, 0, 0, entry(9), "1 2* 4 5 6*"},
		"by one entry":               {[]uint64{5}, 0, 0, entry(6), "5 6*"},
		"after a snapshot of term 1": {[]uint64{2}, 3, 0, entry(9), "2* 4 5 6*"},
		"after one of term 2":        {[]uint64{2}, 7, 0, entry(9), "2* 7 8*"},
		"one that follows a mark":    {[]uint64{4}, 5, 0, mark(2, 5, 0), "4* 5"},
		"one that ends term 1":       {[]uint64{1}, 3, 0, entry(4), "1 4*"},
		"an entry has gone":          {[]uint64{5}, 0, 6, entry(9), "5"},
		"no command yet":             {[]uint64{5}, 7, 0, mark(2, 7, 0), "5"},
		"nothing but the same entry": {[]uint64{5}, 0, 0, mark(2, 5, 7), "5"},
		"an earlier entry":           {[]uint64{5}, 0, 0, entry(4), "5"},
	} {
		var h History
		for _, index := range c.noted {
			h.Note(index, entry(index))
		}
		snapshot := func() (p Position) {
			if c.snapshot > 0 {
				p = entry(c.snapshot).Position
			}
			return p
		}
		h.Extend(c.last, snapshot, func(index uint64) Mark {
			if index <= c.snapshot || index == c.gone {
				return Mark{}
			}
			return entry(index)
		})
		var got []string
		for _, m := range h.Marks() {
			got = append(got, fmt.Sprint(m.Index)+map[bool]string{true: "*"}[m.Sum != 0])
			if m.Conflicts(entry(m.Index)) {
				t.Errorf("%s: the log has no entry %v", name, m)
			}
		}
		if fmt.Sprint(got) != "["+c.want+"]" {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// A term may have millions of entries.
func TestExtendSearchesForTheEndOfATerm(t *testing.T) {
	var h History
	h.Note(1, mark(1, 1, 1))
	reads := 0
	h.Extend(mark(2, 1024, 1), func() Position { return Position{} }, func(index uint64) Mark {
		reads++
		return mark(1, index, 1)
	})
	if reads > 10 || h.newest().Index != 1024 {
		t.Errorf("it has read %d entries for %v", reads, h.Marks())
	}
}

func TestForkedMembers(t *testing.T) {
	var h History
	for i, c := range []struct{ forked, news bool }{{false, false}, {true, true}, {true, false}, {false, true}} {
		if news := h.SetForked("b", c.forked); news != c.news || h.Forked("b") != c.forked {
			t.Errorf("step %d: news is %t", i, news)
		}
	}
	for i := range 2 * peersMax {
		h.SetForked(fmt.Sprint(i), true)
	}
	if len(h.forked) != peersMax {
		t.Errorf("it lists %d members", len(h.forked))
	}
}
