package archtest

import (
	"strings"
	"testing"
	"unicode/utf8"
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
