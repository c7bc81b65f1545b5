package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestSurvivorsAreFound(t *testing.T) {
	testenv.FullOnly(t, "TestSurvivorNeedsAReason")
	var out strings.Builder
	err := check(&out, target{path: "./testdata/example"}, everything)
	const want = `example.go:9: survived: held: last <= end => right+1
example.go:15: survived: first: err => zero
example.go:20: not reached: sign: n == 0 => false
example.go:20: not reached: sign: n == 0 => true
example.go:26: not reached: rules: a || b => true
example.go:26: not reached: rules: a => false
example.go:26: not reached: rules: b => false
./testdata/example: 12 mutants, 4 killed, 1 explained, 7 unexplained
`
	if out.String() != want {
		t.Errorf("got:\n%swant:\n%s", &out, want)
	}
	for _, complaint := range []string{"kill each survivor", "no mutant: held: gone"} {
		if !strings.Contains(fmt.Sprint(err), complaint) {
			t.Errorf("%q is not in: %v", complaint, err)
		}
	}
}

func TestSurvivorNeedsAReason(t *testing.T) {
	path := filepath.Join(t.TempDir(), "survivors.txt")
	testenv.Must(t, os.WriteFile(path, []byte("# why\nf: a => true\n\nf: b => true\n"), 0o600))
	if _, err := readSurvivors(path); !strings.Contains(fmt.Sprint(err), "no reason for f: b") {
		t.Error(err)
	}
}
