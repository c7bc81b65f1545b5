package pattern

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"regexp/syntax"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These results are those of Unicode 15.0 and Go 1.26, and must hold on every later release.
func TestMeaningIsFixed(t *testing.T) {
	for _, tc := range []struct {
		source, text string
		want         bool
	}{
		{`\p{L}`, "\U0001e4d0", true}, // assigned in 15.0
		{`\p{L}`, "\u1c89", false},    // assigned in 16.0
		{`\p{Cn}`, "\u1c89", true},
		{`\p{Mn}`, "\U0001171e", true}, // Mc from 16.0 on
		{`(?i)\x{264}`, "\ua7cb", false},
		{`(?i)[\x{250}-\x{2af}]`, "\ua7cb", false},
		{`(?i)k`, "\u212a", true},
	} {
		p, err := Compile(tc.source)
		testenv.Must(t, err)
		if p.MatchString(tc.text) != tc.want {
			t.Errorf("%s matches %+q: %t", tc.source, tc.text, !tc.want)
		}
	}
}

// Package regexp must not be the one that refuses what a later release may accept.
func TestNewerSyntaxIsNotPassedOn(t *testing.T) {
	for source := range strings.FieldsSeq(`\p{Garay} \p{Old_Italic} (?<=a)b (?<!a)b (?=a) (?x)a (?#c) \h \R \1 \Z [\e] [[:foo:]]`) {
		if tr := translate(source); !tr.failed {
			t.Errorf("%s becomes %s", source, tr.out.String())
		}
	}
}

var tokens = strings.Fields(`a A b k K s ſ ß σ ς İ ǅ 中 0 2 7 , - ^ $ . * + ? | ( ( ) ) [ [ [^ ] ] { } {2} {1,2} : _ < > \ \\ \. \- \] \_
	(?i) (?i) (?i: (?-i) (?-i: (?: (?s) (?m) (?U) (?i-i) (?) (?-) (?P<n> (?<n> (? \Q \E \A \z \b \B \d \D \s \S \w \W \n \t \C
	\x4b \x{212a} \x{d800} \x{110000} \x \0 \12 \101 \8 \pL \PN \p{Lu} \P{Ll} \p{^Greek} \p{Any} \P{Any} \p{ascii} \p{ \p
	[:alpha:] [:^upper:] [:punct:] [: :] a-z A-Z`)

var letters = strings.Split("aAbBkK\u212asSſßẞσςΣİiǅǆ中027,-^.[]{}:_\\ \n\t\v\xff", "")

func TestRandomPatternsAsInGo(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	join := func(parts []string, most int) (s string) {
		for range 1 + rng.IntN(most) {
			s += parts[rng.IntN(len(parts))]
		}
		return s
	}
	texts := slices.Clone(letters)
	for range 40 {
		texts = append(texts, join(letters, 4))
	}
	for i := range testenv.Size(3000, 100_000) {
		form := []string{"#", "(?i)#", "^[#]$", "(?i)^[#]$", "^(?:#)$", `(?:#)\pL`, `^\PL*(?:#)`}[i%7]
		compareWithGo(t, strings.Replace(form, "#", join(tokens, 6), 1), texts...)
	}
}

// The wanted checksum was computed with Go 1.26's parser, from the ranges of every class that this parser accepts. The
// test takes the names of the classes from the running Go, so accepting a newer name would also change the checksum.
func TestNamedClassesAreAsInGo126(t *testing.T) {
	const want = "f7e9cfb08bfdcf36603e6e2ae767beb384c913f1ddd7ad49016eb7029fab7b00"
	classes := strings.Fields(`\d \D \s \S \w \W \p{any} \P{Assigned} \p{A-scii} \p{_l_c} \p{} \p^ \p{^^L} \p{\x{212a}}`)
	for name := range posixClasses {
		classes = append(classes, "[[:"+name+":]]", "[[:^"+name+":]]")
	}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(unicode.Categories)),
		slices.Collect(maps.Keys(unicode.CategoryAliases)), slices.Collect(maps.Keys(unicode.Scripts))) {
		classes = append(classes, `\p{`+name+`}`, `\P{`+strings.ToUpper(name)+`}`)
	}
	slices.Sort(classes)
	sum := sha256.New()
	for _, class := range classes {
		for _, source := range []string{class, "(?i)" + class} {
			tr := translate(source)
			if tr.failed {
				continue
			}
			got, err := syntax.Parse(tr.out.String(), syntax.Perl)
			testenv.Must(t, err)
			insertClasses(got, tr.large)
			fmt.Fprintln(sum, source, got.Rune)
		}
	}
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != want {
		t.Errorf("the classes have the checksum %s", got)
	}
}

func TestLargeClassesAreShared(t *testing.T) {
	source := strings.Repeat(`\pL`, 5000)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	p, err := Compile(source)
	runtime.ReadMemStats(&after)
	testenv.Must(t, err)
	if bytes := after.TotalAlloc - before.TotalAlloc; bytes > 8<<20 || p.MatchString("too short") {
		t.Errorf("it has taken %d bytes, or matches too much", bytes)
	}
}

func FuzzAsInGo(f *testing.F) {
	for source := range strings.FieldsSeq(`a(?i)* a*(?i)* a*\Q\E* a{\x32} a{\Q2\E} ((?i)a)a (?i:a)|b a|(?i)b|c (?i)a.|Ab []a] [^]] [a-] [\d-a] (?i))`) {
		f.Add(source, "Aa{2}]B")
	}
	f.Fuzz(func(t *testing.T, source, text string) {
		if !namesUnknownClass(source) && !strings.ContainsFunc(text, hasChanged) {
			compareWithGo(t, source, text)
		}
	})
}

var className = regexp.MustCompile(`\\[pP]\{\^?([^}]*)\}`)

// namesUnknownClass reports whether source has a class such as \p{Garay}, which a Go after 1.26 may accept.
func namesUnknownClass(source string) bool {
	return slices.ContainsFunc(className.FindAllStringSubmatch(source, -1), func(match []string) bool {
		_, known := unicode15.Class(match[1], false)
		return !known
	})
}

// hasChanged reports whether the Unicode of this Go gives r another category or another partner in case than 15.0 does.
func hasChanged(r rune) bool {
	for name, table := range unicode.Categories {
		if len(name) == 2 && unicode.Is(table, r) {
			category, err := Compile(`\p{` + name + `}`)
			if err != nil || !category.MatchString(string(r)) {
				return true
			}
		}
	}
	return unicode15.SimpleFold(r) != unicode.SimpleFold(r)
}

func compareWithGo(t *testing.T, source string, texts ...string) {
	want, err := regexp.Compile(source)
	got, ourErr := Compile(source)
	if (err == nil) != (ourErr == nil) {
		t.Fatalf("%+q: error %v, want %v", source, ourErr, err)
	}
	if err != nil {
		return
	}
	for _, text := range texts {
		if got.MatchString(text) != want.MatchString(text) {
			t.Fatalf("%+q, translated to %.200q, matches %+q: %t", source, translate(source).out.String(), text, got.MatchString(text))
		}
	}
}
