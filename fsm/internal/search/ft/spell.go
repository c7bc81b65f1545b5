package ft

import (
	"cmp"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/search/catalog"
	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/index"
	"github.com/redoubtdb/redoubt/fsm/internal/search/query"
	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/fsm/internal/search/text"
)

// This file parses, runs and answers FT.SPELLCHECK.
//
// It runs in two halves, as a search does. Collect asks one shard's index and dictionaries about each word of the
// query, and Write adds up the parts of all shards. A word is misspelled if no shard knows it. Its corrections are
// ranked by the share of all documents that have them.
//
// Functions report a bad request by a panic with a cmdargs.Error.

// The limits of a request.
const (
	DistanceMax = 4
	paramsMax   = 4096
)

// spellRequest is a parsed FT.SPELLCHECK.
type spellRequest struct {
	meter    index.Meter
	distance int
	// include names the dictionaries that add corrections, and exclude those whose words are taken to be right.
	include, exclude []string
	// words has each plain word of the query once.
	words []*query.Node
}

// parseSpellCheck parses the arguments that follow the name of the index.
func parseSpellCheck(def *schema.Definition, args cmdargs.Reader, meter index.Meter) *spellRequest {
	r := &spellRequest{meter: meter, distance: 1}
	source := args.Next("FT.SPELLCHECK")
	o := query.Options{Dialect: 1, In: query.AllFields, Slop: -1, Language: def.Language}
	for args.More() {
		switch {
		case args.Take("DISTANCE"):
			r.distance = args.Int("DISTANCE", 1, DistanceMax)
		case args.Take("DIALECT"):
			o.Dialect = args.Int("DIALECT", 1, 4)
		case args.Take("PARAMS"):
			o.Params = args.List("PARAMS", 2*paramsMax)
		case !args.Take("TERMS"):
			panic(cmdargs.Errorf("Unknown argument `%.100s`", args[0]))
		case args.Take("INCLUDE"):
			r.include = append(r.include, args.Next("TERMS"))
		case args.Take("EXCLUDE"):
			r.exclude = append(r.exclude, args.Next("TERMS"))
		default:
			panic(cmdargs.Bad("TERMS", "expected INCLUDE or EXCLUDE"))
		}
	}
	q, seen := query.Parse(source, def, o), map[string]bool{}
	for n := range q.Words {
		if p := n.Patterns[0]; p.Shape == query.Exact && p.Text != "" && !seen[p.Text] {
			seen[p.Text], r.words = true, append(r.words, n)
		}
	}
	return r
}

// spellPart is what one shard contributes. It travels between nodes.
type spellPart struct {
	Docs int64
	// Words follow the order of the query.
	Words []spellWord
}

// spellWord is what a shard knows of one word of the query.
type spellWord struct {
	Known bool
	// Corrections has the number of documents for each.
	Corrections map[string]int
}

// Collect runs the first half of the request, on an index with a number of documents.
func (r *spellRequest) Collect(terms index.Terms, docs int64, all *catalog.Catalog) *spellPart {
	for _, name := range slices.Concat(r.include, r.exclude) {
		if all.Dictionary(name) == nil {
			panic(cmdargs.Errorf("Dict does not exist: %.100s", name))
		}
	}
	p := &spellPart{Docs: docs, Words: make([]spellWord, len(r.words))}
	for i, n := range r.words {
		word, w := n.Patterns[0].Text, &p.Words[i]
		w.Known = terms.HasWord(word) || len(r.near(all, r.exclude, word, 0)) > 0
		if w.Known || len(word) > query.PatternBytesMax {
			continue
		}
		w.Corrections = terms.Words(query.Pattern{Shape: query.Fuzzy, Text: word, Edits: r.distance}, n.In)
		delete(w.Corrections, "") // It stands for an empty field.
		for _, listed := range r.near(all, r.include, word, r.distance) {
			w.Corrections[listed] += 0
		}
	}
	return p
}

// near returns the words of some dictionaries that are within a distance of a word, in any case.
func (r *spellRequest) near(all *catalog.Catalog, dictionaries []string, word string, distance int) (found []string) {
	runes := []rune(word)
	for _, name := range dictionaries {
		for listed := range all.Dictionary(name).Words {
			r.meter.Spend(8 + len(listed)*min(len(runes), len(listed)+distance)/16)
			if text.Near(runes, text.Fold(listed), distance) {
				r.meter.Hold(128 + len(listed))
				found = append(found, listed)
			}
		}
	}
	return found
}

// misspelling is a word of the query that no shard knows.
type misspelling struct {
	word        string
	corrections []string // the best first
	counts      map[string]int
}

func (r *spellRequest) merge(parts []*spellPart) (all []misspelling, docs int64) {
	for _, p := range parts {
		if p == nil || len(p.Words) != len(r.words) {
			panic(cmdargs.Error("ERR the shards read the query differently; try again when all are upgraded"))
		}
		docs += p.Docs
	}
	for i, n := range r.words {
		if slices.ContainsFunc(parts, func(p *spellPart) bool { return p.Words[i].Known }) {
			continue
		}
		m := misspelling{word: n.Patterns[0].Text, counts: map[string]int{}}
		for _, p := range parts {
			r.meter.Spend(100 * len(p.Words[i].Corrections))
			for correction, count := range p.Words[i].Corrections {
				m.counts[correction] += count
			}
		}
		m.corrections = slices.Sorted(maps.Keys(m.counts))
		slices.SortStableFunc(m.corrections, func(a, b string) int { return cmp.Compare(m.counts[b], m.counts[a]) })
		all = append(all, m)
	}
	return all, max(docs, 1)
}

// Write runs the second half, and writes the reply.
func (r *spellRequest) Write(parts []*spellPart, w command.Reply) {
	all, docs := r.merge(parts)
	resp3 := command.IsRESP3(w)
	if resp3 {
		w.Map(1)
		w.Simple("results")
		w.Map(len(all))
	} else {
		w.Array(len(all))
	}
	for _, m := range all {
		if !resp3 {
			w.Array(3)
			w.Simple("TERM")
		}
		w.BulkString(m.word)
		w.Array(len(m.corrections))
		for _, correction := range m.corrections {
			writeCorrection(w, correction, float64(m.counts[correction])/float64(docs), resp3)
		}
	}
}

func writeCorrection(w command.Reply, word string, score float64, resp3 bool) {
	if resp3 {
		w.Map(1)
		w.BulkString(word)
		w.Double(score)
		return
	}
	w.Array(2)
	w.Double(score)
	w.BulkString(word)
}
