package archtest

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const commentColumnsMax = 120

func TestCommentsFitTheLine(t *testing.T) {
	for _, f := range sources(t, ".") {
		for _, group := range f.tree.Comments {
			for _, c := range group.List {
				first, _, _ := strings.Cut(c.Text, "\n")
				if end := f.set.Position(c.Pos()).Column - 1 + utf8.RuneCountInString(first); end > commentColumnsMax {
					t.Errorf("%s: the comment ends in column %d", f.position(c), end)
				}
			}
		}
	}
}

var sourcePath = regexp.MustCompile("[ (`]((?:fsm|resp|cluster|transport|cmd|internal|integration)/[a-z0-9_/*.-]*[a-z0-9*])")

func TestDocsNameFilesThatExist(t *testing.T) {
	for _, dir := range []string{".", "docs", "docs/adr"} {
		pages, _ := filepath.Glob(filepath.Join(root, dir, "*.md"))
		for _, page := range pages {
			text := testenv.ReadFile(t, page)
			for _, m := range sourcePath.FindAllStringSubmatch(string(text), -1) {
				if found, _ := filepath.Glob(filepath.Join(root, m[1])); found == nil {
					t.Errorf("%s names %s, which does not exist", page, m[1])
				}
			}
		}
	}
}
