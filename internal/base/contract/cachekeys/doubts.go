package cachekeys

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// misreading is a spelling of a prefix by which people usually mean something else.
type misreading struct {
	// form matches the word without its wrapper. The escaped form of its group "mark" leaves no doubt.
	form *regexp.Regexp
	// meant is a template for Regexp.Expand that says how to get the other meaning. WORD( and ) stand for the wrapper.
	meant string
}

var misreadings = []misreading{
	{
		regexp.MustCompile(`^(?P<mark>[!\x{2010}-\x{2015}\x{2212}-])(?P<rest>.+\*)$`),
		"to protect keys, write except(${rest})",
	},
	{
		regexp.MustCompile(`^(?P<mark>[eEnN])(?i:xcept|xclude|ot)[(:=](?P<rest>[^()]+)\)?\*$`),
		"to protect keys, write except(${rest}*)",
	},
	{
		regexp.MustCompile(`^(?P<mark>[vV])(?i:olatile)[(:=](?P<rest>[^()]+)\)?\*$`),
		"for the keys with a TTL, write volatile(${rest}*)",
	},
	{
		regexp.MustCompile(`^(?P<mark>[#;]|//).*\*$`),
		"a remark needs a line of its own, because all words behind the setting's name count",
	},
	{regexp.MustCompile(`^(?P<mark>[\^~+])(?P<rest>.+\*)$`), "a prefix has no mark in front, so write WORD(${rest})"},
	{regexp.MustCompile(`^(?P<mark>[dD])[bB](?P<db>[0-9]+)[:./]?\*$`), "for that database, write WORD(db${db})"},
	{
		regexp.MustCompile(`^(?P<mark>[dD])[bB][0-9]+[:./](?P<rest>.+\*)$`),
		"a prefix holds in every database, so write WORD(${rest})",
	},
	{
		regexp.MustCompile(`^(?P<rest>.*[:_/}-])(?P<mark>\.)\*$`),
		"a rule has no regular expressions, so write WORD(${rest}*)",
	},
	{regexp.MustCompile(`^(?P<mark>\.)\*$`), "to evict any key, use maxmemory-policy allkeys-lru"},
}

// Doubts describes the words that probably do not mean what their author has meant, in a cluster with that many
// databases. Each text names the spellings of both meanings.
func (r *Rule) Doubts(databases int) (doubts []string) {
	if r == nil {
		return nil
	}
	for _, w := range r.words {
		if text := r.doubt(w, databases); text != "" {
			doubts = append(doubts, fmt.Sprintf("in %s, the word %s %s", Setting, w, text))
		}
	}
	return doubts
}

func (r *Rule) doubt(w word, databases int) string {
	if w.prefix == "" && w.db >= databases {
		asPrefix := word{effect: w.effect, inner: `\x64` + w.inner[1:] + "*"}
		return fmt.Sprintf("names no database, because the %d databases are db0 to db%d; for the keys that begin with %s, write %s",
			databases, databases-1, w.inner, asPrefix)
	}
	for _, m := range misreadings {
		if match := m.form.FindStringSubmatchIndex(w.inner); match != nil {
			return m.explain(w, match)
		}
	}
	if w.effect == except && !slices.ContainsFunc(r.words, w.protectsFrom) {
		return "protects nothing, because no other word names such keys; give it the whole prefix, as in " +
			"cache:* except(cache:lock:*), or leave it out"
	}
	return ""
}

// protectsFrom reports whether another word names some of the keys of an exception.
func (w word) protectsFrom(other word) bool {
	if w.prefix == "" && other.prefix == "" && w.db != other.db {
		return false
	}
	return other.effect != except && (strings.HasPrefix(w.prefix, other.prefix) || strings.HasPrefix(other.prefix, w.prefix))
}

var wrapperPlace = regexp.MustCompile(`WORD\((.*)\)$`)

func (m misreading) explain(w word, match []int) string {
	mark := 2 * m.form.SubexpIndex("mark")
	from, to := match[mark], match[mark+1]
	literal := word{effect: w.effect, inner: w.inner[:from]}
	for _, b := range []byte(w.inner[from:to]) {
		literal.inner += fmt.Sprintf(`\x%02x`, b)
	}
	literal.inner += w.inner[to:]
	template := wrapperPlace.ReplaceAllStringFunc(m.meant, func(place string) string {
		return word{effect: w.effect, inner: wrapperPlace.FindStringSubmatch(place)[1]}.String()
	})
	meant := m.form.ExpandString(nil, template, w.inner, match)
	return fmt.Sprintf("stands for the keys that begin with %q; if you mean those, write %s; %s", w.prefix, literal, meant)
}
