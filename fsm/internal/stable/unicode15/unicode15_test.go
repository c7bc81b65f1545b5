package unicode15

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Logs depend on the tables, so a newer version of Unicode needs a package of its own and a level.
func TestTablesNeverChange(t *testing.T) {
	const want = "4fa4277b614edf0021ca3e1456efe8ec86a50978fbaa671194427b90a8772c6a"
	if got := fmt.Sprintf("%x", sha256.Sum256([]byte(tables))); got != want {
		t.Errorf("tables.txt has the checksum %s", got)
	}
}

// This package must return what Go 1.26's standard library returns, so the wanted checksum was computed with that library.
func TestEveryCharacterIsAsInGo126(t *testing.T) {
	const want = "a989a5f8affef6a8a0122c8a408ddcff5f4f1aee6ddeda30fa015820d74336df"
	sum := sha256.New()
	for r := range unicode.MaxRune + 1 {
		s := string(r)
		fmt.Fprintln(sum, ToLower(s), ToUpper(s), SimpleFold(r), IsSpace(r), Quote([]byte(s), 1))
	}
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != want {
		t.Errorf("the results have the checksum %s", got)
	}
}

// hasChanged reports whether the Unicode of this Go has added r, or has given r a partner in another case. The standard
// library is no reference for such a character, so only TestEveryCharacterIsAsInGo126 holds its results.
func hasChanged(r rune) bool {
	return isPrint(r) != (unicode.IsPrint(r) && r != ' ') || SimpleFold(r) != unicode.SimpleFold(r)
}

func TestUnchangedCharactersAsInGo(t *testing.T) {
	for r := rune(0); r <= unicode.MaxRune; r += 1 + testenv.Size(r>>12, 0) {
		compareWithGo(t, string(r), string(unicode.SimpleFold(r)))
	}
}

func FuzzAsInGo(f *testing.F) {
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
	if strings.ContainsFunc(a, hasChanged) {
		return
	}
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
