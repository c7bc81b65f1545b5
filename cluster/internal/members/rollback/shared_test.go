package rollback

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// The tests in this file show what a node keeps for a member that stays away for more terms than an outline has.

// indexes has how far each member's committed entries are known to be the node's.
type indexes = map[string]uint64

// shortTerms outlines count terms of one entry each. The first is term 100, and its entry is 1000.
func shortTerms(count uint64) (outline []Mark) {
	for i := range count {
		outline = append(outline, mark(100+i, 1000+i, 0))
	}
	return outline
}

func TestWhichTermsAnOutlineHasForgotten(t *testing.T) {
	for name, c := range map[string]struct {
		marks uint64
		entry Mark
		want  bool
	}{
		"nothing is committed":       {marksMax, Mark{}, false},
		"the first entry of all":     {marksMax, mark(1, 1, 0), true},
		"the term before its oldest": {marksMax, mark(99, 999, 0), true},
		"its oldest term":            {marksMax, mark(100, 1000, 0), false},
		"it has never been full":     {marksMax - 1, mark(99, 999, 0), false},
	} {
		if forgets(shortTerms(c.marks), c.entry) != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
}

func TestOutlineHasALimit(t *testing.T) {
	var h History
	all := shortTerms(marksMax + 1)
	h.Note(all[marksMax].Index, all...)
	if got := h.Marks(); !slices.Equal(got, all[1:]) {
		t.Errorf("it has %d marks, from %v on", len(got), got[0])
	}
}

// There are 100 terms, of which the newest 64 begin with term 37. Term 5 has the entries 50 to 59, and so on.
func TestWhichOldTermsAreKeptForAMember(t *testing.T) {
	var all []Mark
	for term := uint64(1); term <= 100; term++ {
		first := 10 * term
		all = append(all, mark(term, first, 0), mark(term, first+1, 7), mark(term, first+9, 0))
	}
	for name, c := range map[string]struct {
		shared indexes
		want   []uint64
	}{
		"seen at the start of a term": {indexes{"b": 50}, []uint64{5, 6, 7, 8}},
		"seen at its end":             {indexes{"b": 59}, []uint64{5, 6, 7, 8}},
		"two members are away":        {indexes{"b": 55, "c": 205}, []uint64{5, 6, 7, 8, 20, 21, 22, 23}},
		"seen in the newest term":     {indexes{"b": 1005}, nil},
		"seen after the last mark":    {indexes{"b": 1010}, nil},
		"seen without an entry":       {indexes{"b": 0}, nil},
	} {
		// A node notes the terms one by one as they end, or all at once when it takes over its leader's outline.
		for _, atOnce := range []int{3, len(all)} {
			var h History
			h.NoteShared(c.shared)
			for marks := range slices.Chunk(all, atOnce) {
				h.Note(marks[len(marks)-1].Index, marks...)
			}
			want := slices.DeleteFunc(slices.Clone(all), func(m Mark) bool {
				return m.Term < 37 && !slices.Contains(c.want, m.Term)
			})
			if got := h.Marks(); !slices.Equal(got, want) {
				t.Errorf("%s, with %d marks at once: it keeps %v", name, atOnce, got)
			}
		}
	}
}

func TestSharedIndexesOnlyGrow(t *testing.T) {
	var h History
	h.NoteShared(indexes{"b": 5, "c": 5, "d": 5})
	h.NoteShared(indexes{"b": 4, "c": 6, "e": 1})
	if got, want := h.Shared(), (indexes{"b": 5, "c": 6, "d": 5, "e": 1}); !maps.Equal(got, want) {
		t.Errorf("it has %v, want %v", got, want)
	}
}

func TestSharedIndexesAreLimited(t *testing.T) {
	var h History
	h.NoteShared(indexes{"b": 1})
	for i := range peersMax {
		h.NoteShared(indexes{fmt.Sprint(i): 1})
	}
	h.NoteShared(indexes{"b": 2})
	if got := h.Shared(); len(got) != peersMax || got["b"] != 2 {
		t.Errorf("it knows of %d nodes, and has b at %d", len(got), got["b"])
	}
}

func TestSharedIndexesOfFormerMembersAreDropped(t *testing.T) {
	for name, c := range map[string]struct {
		members []string
		want    indexes
	}{
		"one was removed":           {three, indexes{"b": 5}},
		"only one is left":          {[]string{"b"}, indexes{"b": 5}},
		"no configuration is known": {nil, indexes{"b": 5, "gone": 6}},
	} {
		s := newServer(t, nil)
		s.history.NoteShared(indexes{"b": 5, "gone": 6})
		s.forgetOthers(c.members)
		if got := s.history.Shared(); !maps.Equal(got, c.want) {
			t.Errorf("%s: it has %v", name, got)
		}
	}
}

// A shared index later stands in for a comparison, so only a comparison may raise it. In each case b says that it has
// seen c up to entry 7.
func TestOnlyComparedEntriesCountAsShared(t *testing.T) {
	ways := map[string]func(*server, Report){
		"a response": func(s *server, r Report) {
			s.reportOf = func(string) (Report, error) { return r, nil }
			testenv.Must(t, s.exchange("b", s.report()))
		},
		"a request": func(s *server, r Report) {
			request, err := json.Marshal(r)
			testenv.Must(t, err)
			_, err = s.HandleReport(transport.Identity{NodeID: "b"}, request)
			testenv.Must(t, err)
		},
	}
	for name, c := range map[string]struct {
		prepare   func(*server, *MonitorConfig)
		committed Mark // by b
		want      indexes
	}{
		"b has committed less":          {nil, mark(4, 8, 0), indexes{"b": 8, "c": 7}},
		"b has committed more":          {nil, mark(4, 20, 0), indexes{"b": 10, "c": 7}},
		"b is across a fork":            {nil, mark(5, 8, 0), nil},
		"a power cut may undo entries":  {func(s *server, _ *MonitorConfig) { s.unsynced = true }, mark(4, 8, 0), nil},
		"the outline has lost b's term": {pastAnOutline(t), mark(4, 8, 0), nil},
	} {
		for way, deliver := range ways {
			s := newServer(t, c.prepare)
			deliver(s, Report{Committed: c.committed, Shared: indexes{"c": 7}})
			if got := s.report().Shared; !maps.Equal(got, c.want) {
				t.Errorf("%s: after %s the node reports %v", name, way, got)
			}
		}
	}
}

// pastAnOutline gives a server a full outline of shortTerms, and a snapshot in place of its log.
func pastAnOutline(t *testing.T) func(*server, *MonitorConfig) {
	outline := shortTerms(marksMax)
	last := outline[marksMax-1]
	progress, err := json.Marshal(savedProgress{History: outline})
	testenv.Must(t, err)
	return func(s *server, _ *MonitorConfig) {
		s.progress, s.Term, s.LastTerm, s.Last, s.snapshot = progress, last.Term, last.Term, last.Index, last.Index
		s.applied.Store(last.Index)
	}
}
