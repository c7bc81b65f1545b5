package cachekeys

import (
	"fmt"
	"strings"
	"testing"
)

func TestWordsThatCouldMeanSomethingElseAreRefused(t *testing.T) {
	for _, word := range []string{
		"", "*", "**", "1", "db", "db01", "db-1", "db:1", "DB1", "cache:", "*:cache", "a*b*", "a?*", "[ab]*", `"a*"`, `""*`, "'a'*",
		"db1,a*", "my cache*", "my\u00a0cache*", `a\*`, `\x2*`, "a\n*", "a*\n", "\xff*",
		"except()", "volatile(*)", "except(a)", "Except(a*)", "except(volatile(a*))", "except(a*,b*)", "except", "#",
	} {
		if _, err := Parse("db1", word); err == nil {
			t.Errorf("%q is accepted", word)
		}
	}
}

func TestRuleNamesItsKeys(t *testing.T) {
	r, err := Parse("db1", "db2*", "3*", `my\x20\x2a\xff*`, "{é}:*")
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]bool{
		"db2": true, "30": true, "my *\xffx": true, "{é}:1": true, "": false, "db1": false, "DB2": false, "x3": false, "my x\xff": false,
	} {
		for db := range 4 {
			if got := r.Covers(db, key, db%2 == 0); got != (want || db == 1) {
				t.Errorf("%q in database %d is cache: %t", key, db, got)
			}
		}
	}
}

func parse(t *testing.T, text string) *Rule {
	t.Helper()
	r, err := Parse(strings.Fields(text)...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestOnlyAnEmptyPrefixIsToldOfThePolicies(t *testing.T) {
	for word, want := range map[string]bool{"*": true, "": true, "volatile()": true, "cache:": false} {
		if _, err := Parse(word); strings.Contains(fmt.Sprint(err), "allkeys-lru") != want {
			t.Errorf("%q: %v", word, err)
		}
	}
}

func TestNumberOfWordsIsLimited(t *testing.T) {
	var words []string
	for db := range wordsMax + 1 {
		words = append(words, fmt.Sprint("db", db))
		if _, err := Parse(words...); (err == nil) != (len(words) <= wordsMax) {
			t.Errorf("%d words: %v", len(words), err)
		}
	}
}

func TestNoWordsAreNoRule(t *testing.T) {
	if r := parse(t, ""); r != nil || r.Covers(0, "a", true) || r.Reaches(0) || r.String() != "" {
		t.Errorf("got the rule %q", r)
	}
	if text := parse(t, "db1 a* db1").String(); text != "a* db1" {
		t.Errorf("got the text %q", text)
	}
}

func TestRuleConflictsWithAPolicyThatEvicts(t *testing.T) {
	if Conflict("db1", "allkeys-lru") == "" || Conflict("db1", "noeviction") != "" || Conflict("", "allkeys-lru") != "" {
		t.Error("the conflicts are wrong")
	}
}

func TestProtectionWins(t *testing.T) {
	r := parse(t, "db1 volatile(c:*) c:page:* except(c:lock:*) except(db2) volatile(db3)")
	const never, withTTL, always = 0, 1, 2
	for _, c := range []struct {
		db   int
		key  string
		want int
	}{
		{0, "job", never}, {0, "c:tag", withTTL}, {0, "c:page:1", withTTL}, {0, "c:lock:1", never},
		{1, "job", always}, {1, "c:tag", withTTL}, {1, "c:lock:1", never},
		{2, "c:tag", never}, {3, "job", withTTL}, {3, "c:lock:1", never}, {1, "redoubt:import:part{a}", never},
	} {
		if with, without := r.Covers(c.db, c.key, true), r.Has(c.db, c.key); with != (c.want > never) || without != (c.want == always) {
			t.Errorf("%s in db%d: %t with a TTL, %t without", c.key, c.db, with, without)
		}
	}
	if only := parse(t, "db1 except(a*)"); only.Reaches(0) || !only.Reaches(1) {
		t.Error("an exception reaches a database")
	}
}

func TestMayLack(t *testing.T) {
	for change, want := range map[string]bool{
		"> a*": false, "a* >": true, "a* > a* b*": false, "a* b* > a*": true, "a* > volatile(a*)": true,
		"a* > a* except(ab*)": true, "a* except(ab*) > a*": false, "db1 > db1 volatile(a*)": true,
		"a* except(ab*) > a* b* except(ab*)": false,
	} {
		old, rule, _ := strings.Cut(change, ">")
		if got := parse(t, rule).MayLack(parse(t, old)); got != want {
			t.Errorf("%s: %t", change, got)
		}
	}
}

// Each doubt names two spellings. The first must mean what the doubtful word does, and neither may be doubtful.
func TestDoubts(t *testing.T) {
	for word, c := range map[string]struct{ literal, other string }{
		"!c:lock:*":         {`\x21c:lock:*`, "except(c:lock:*)"},
		"-c:lock:*":         {`\x2dc:lock:*`, "except(c:lock:*)"},
		"–c:lock:*":         {`\xe2\x80\x93c:lock:*`, "except(c:lock:*)"},
		"except(c:lock:*":   {`\x65xcept(c:lock:*`, "except(c:lock:*)"},
		"except(c:lock:)*":  {`\x65xcept(c:lock:)*`, "except(c:lock:*)"},
		"NOT:c:lock:*":      {`\x4eOT:c:lock:*`, "except(c:lock:*)"},
		"volatile:c:*":      {`\x76olatile:c:*`, "volatile(c:*)"},
		"#old:*":            {`\x23old:*`, ""},
		"//*":               {`\x2f\x2f*`, ""},
		"~d:*":              {`\x7ed:*`, "d:*"},
		"db1:*":             {`\x64b1:*`, "db1"},
		"volatile(DB1*)":    {`volatile(\x44B1*)`, "volatile(db1)"},
		"db1:d:*":           {`\x64b1:d:*`, "d:*"},
		"d:.*":              {`d:\x2e*`, "d:*"},
		"except(c:lock:.*)": {`except(c:lock:\x2e*)`, "except(c:lock:*)"},
		".*":                {`\x2e*`, ""},
		"db16":              {"", `\x64b16*`},
		"except(lock:*)":    {},
	} {
		r := parse(t, "c:* "+word)
		doubts := r.Doubts(16)
		if len(doubts) != 1 {
			t.Fatalf("%s: %q", word, doubts)
		}
		for _, spelling := range []string{c.literal, c.other} {
			if spelling != "" && (!strings.Contains(doubts[0]+";", "write "+spelling+";") || parse(t, "c:* "+spelling).Doubts(16) != nil) {
				t.Errorf("%s: %s is doubtful, or not in: %s", word, spelling, doubts[0])
			}
		}
		if c.literal != "" && parse(t, c.literal).words[0].prefix != parse(t, word).words[0].prefix {
			t.Errorf("%s does not mean %s", c.literal, word)
		}
	}
	for _, rule := range []string{
		"", "db15 db0", "app.cache.* /pages/* :1:* {c}:* dbx:* db10x* note:* volatile:*", "db1 except(lock:*)", "c:* except(db1)",
		"volatile(c:page:*) except(c:*)",
	} {
		if doubts := parse(t, rule).Doubts(16); doubts != nil {
			t.Errorf("%s: %q", rule, doubts)
		}
	}
	if parse(t, "db1 except(db2)").Doubts(16) == nil {
		t.Error("an exception for another database is not doubtful")
	}
}
