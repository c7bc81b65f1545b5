package unicode15

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"regexp/syntax"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var printTables = flag.String("print-tables", "", "write the tables of this Go release to `file`")

// Logs depend on the tables, so a newer version of Unicode needs a package of its own and a level.
func TestTablesNeverChange(t *testing.T) {
	const want = "4fa4277b614edf0021ca3e1456efe8ec86a50978fbaa671194427b90a8772c6a"
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(tables))); got != want {
		t.Errorf("tables.txt has the checksum %s", got)
	}
}

// needGo126 skips a comparison with the standard library if that is not the one which the package stands for.
func needGo126(t testing.TB) {
	if !strings.HasPrefix(runtime.Version(), "go1.26") {
		t.Skip("needs Go 1.26; TestTablesNeverChange and fsm's TestRecordedLog hold the results on other releases")
	}
}

func TestTablesAreThoseOfGo(t *testing.T) {
	needGo126(t)
	want := tablesOfGo()
	if *printTables != "" {
		testenv.WriteFile(t, *printTables, want)
	}
	if tables != want {
		t.Error("tables.txt differs from what -print-tables writes")
	}
}

func tablesOfGo() string {
	var out strings.Builder
	fmt.Fprintf(&out, "# From the Unicode Character Database %s, © Unicode, Inc. (https://www.unicode.org/license.txt),\n", unicode.Version)
	fmt.Fprintln(&out, "# as Go 1.26 presents it. tables.go explains the lines. DO NOT EDIT.")
	for r := range unicode.MaxRune + 1 {
		if upper, lower, fold := unicode.ToUpper(r), unicode.ToLower(r), unicode.SimpleFold(r); upper != r || lower != r || fold != r {
			fmt.Fprintf(&out, "case %x %x %x %x\n", r, upper, lower, fold)
		}
	}
	names := slices.Concat([]string{"Any", "ASCII", "Assigned"},
		slices.Sorted(maps.Keys(unicode.Categories)), slices.Sorted(maps.Keys(unicode.Scripts)))
	for _, name := range names {
		plain, folded := boundsOf(`\p{`+name+`}`), boundsOf(`(?i)\p{`+name+`}`)
		if plain != "" {
			fmt.Fprintln(&out, "class", name, plain)
		}
		if folded != plain {
			fmt.Fprintln(&out, "folded", name, folded)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unicode.CategoryAliases)) {
		fmt.Fprintln(&out, "alias", name, unicode.CategoryAliases[name])
	}
	return out.String()
}

// boundsOf returns the ranges of a class in a regular expression, or "" if Go refuses it.
func boundsOf(class string) string {
	re, err := syntax.Parse(class, syntax.Perl)
	switch {
	case err != nil:
		return ""
	case re.Op == syntax.OpAnyChar:
		re.Rune = []rune{0, unicode.MaxRune}
	case re.Op == syntax.OpLiteral:
		re.Rune = []rune{re.Rune[0], re.Rune[0]}
	}
	return strings.Trim(fmt.Sprintf("%x", re.Rune), "[]")
}

func TestEveryCharacterAsInGo(t *testing.T) {
	needGo126(t)
	for r := rune(0); r <= unicode.MaxRune; r += 1 + testenv.Size(r>>12, 0) {
		compareWithGo(t, string(r), string(unicode.SimpleFold(r)))
	}
}

func FuzzAsInGo(f *testing.F) {
	needGo126(f)
	for _, pair := range [][2]string{
		{"", "a"}, {"Get", "gEt"}, {"@", "`"}, {"[", "{"}, {"ask", "A\u017f\u212a"}, {"\u212ak", "k"}, {"É", "éé"}, {"İ", "i"},
		{"A\xff\xc3", "a\xfe\ufffd"}, {" \u00a0a\u2003b\x85 \u0085", "x"}, {"\"\\\n\x7f\u0378é\xffand more", ""},
	} {
		f.Add(pair[0], pair[1])
		f.Add(pair[1], pair[0])
	}
	f.Fuzz(compareWithGo)
}

func compareWithGo(t *testing.T, a, b string) {
	for name, same := range map[string]bool{
		"ToLower":   ToLower(a) == strings.ToLower(a),
		"ToUpper":   ToUpper(a) == strings.ToUpper(a),
		"EqualFold": EqualFold(a, b) == strings.EqualFold(a, b),
		"Fields":    slices.Equal(Fields(a), strings.Fields(a)),
		"TrimSpace": TrimSpace(a) == strings.TrimSpace(a),
		"Quote":     Quote([]byte(a), 9) == fmt.Sprintf("%.9q", []byte(a)),
	} {
		if !same {
			t.Fatalf("%s differs for %+q and %+q", name, a, b)
		}
	}
}
