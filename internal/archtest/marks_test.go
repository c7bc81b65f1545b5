package archtest

import (
	"go/ast"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const markPrefix = "//test:"

var explainedMark = regexp.MustCompile(`(?m)^# +` + markPrefix + `(\S+)`)

// A mark that is misspelled or misplaced would silently take its test out of a stage.
func TestMarksSelectTheirTests(t *testing.T) {
	marked := markedTests(t)
	for _, m := range explainedMark.FindAllStringSubmatch(readPage(t, "Makefile"), -1) {
		mark := m[1]
		pattern, err := exec.Command(filepath.Join(root, "scripts/marked-tests.sh"), mark).Output()
		testenv.Must(t, err)
		selected := slices.Sorted(strings.SplitSeq(strings.Trim(string(pattern), "^()$\n"), "|"))
		slices.Sort(marked[mark])
		if !slices.Equal(selected, marked[mark]) {
			t.Errorf("the mark %s selects %q, but is in the comments of %q", mark, selected, marked[mark])
		}
		delete(marked, mark)
	}
	for mark, tests := range marked {
		t.Errorf("the Makefile does not know the mark %q of %v", mark, tests)
	}
}

// markedTests maps each mark to the tests that have it in their comments.
func markedTests(t *testing.T) map[string][]string {
	marked := map[string][]string{}
	for _, f := range sourcesAndTests(t, ".") {
		for _, decl := range f.tree.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			if !ok || fn.Doc == nil || !strings.HasPrefix(fn.Name.Name, "Test") {
				continue
			}
			for _, line := range fn.Doc.List {
				if mark, ok := strings.CutPrefix(line.Text, markPrefix); ok {
					marked[mark] = append(marked[mark], fn.Name.Name)
				}
			}
		}
	}
	return marked
}
