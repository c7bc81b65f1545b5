package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var everything = selection{regexp.MustCompile(""), part{1, 1}}

// keptSlips changes to the root of the module, and reads the slips.
func keptSlips(t *testing.T) []slip {
	t.Chdir("../../..")
	slips, err := readSlips(slipsFile)
	testenv.Must(t, err)
	return slips
}

func TestEverySlipApplies(t *testing.T) {
	for _, s := range keptSlips(t) {
		if _, err := plantAll([]slip{s}); err != nil {
			t.Errorf("%s: %v", slipsFile, err)
		}
		test, err := findFunction(s.testDir, s.test)
		if err != nil {
			t.Errorf("%s: %s: %v", slipsFile, s, err)
		} else if strings.Contains(test.source(test.Body), "\n\ttestenv.FullOnly(") {
			t.Errorf("%s: make test does not run %s", s, s.test)
		}
	}
}

// invariantRow matches a row of SAFETY.md: the name of the invariant, its package and function, and its test.
var invariantRow = regexp.MustCompile("^\\| \\*\\*(.+?)\\.\\*\\* .* \\| (\\S+) `(\\S+)` \\| `(Test\\w+)` \\|\n")

// Since the names in each slip exist, so do those on the page.
func TestSafetyPageAgreesWithTheSlips(t *testing.T) {
	const page = "docs/internals/SAFETY.md"
	slips := keptSlips(t)
	stated := make(map[string]bool)
	for line := range strings.Lines(testenv.ReadText(t, page)) {
		row := invariantRow.FindStringSubmatch(line)
		if row == nil {
			if strings.HasPrefix(line, "| **") || strings.Contains(line, "`Test") {
				t.Errorf("%s: cannot check the names in %s", page, line)
			}
			continue
		}
		stated[row[1]] = true
		proves := func(s slip) bool { return slices.Equal(row[1:], []string{s.invariant, s.dir, s.function, s.test}) }
		if !slices.ContainsFunc(slips, proves) {
			t.Errorf("%s: %q has no slip in %s %s that %s catches", page, row[1], row[2], row[3], row[4])
		}
	}
	for _, s := range slips {
		if !stated[s.invariant] {
			t.Errorf("%s lacks the invariant of the slip %q", page, s)
		}
	}
}

func TestEveryPromiseHasInvariants(t *testing.T) {
	t.Chdir("../../../docs")
	promises := regexp.MustCompile(`(?m)^(\d+\.) \*\*`).FindAllStringSubmatch(testenv.ReadText(t, "start/GUARANTEES.md"), -1)
	if promises == nil {
		t.Fatal("found no promise")
	}
	for _, promise := range promises {
		_, section, _ := strings.Cut(testenv.ReadText(t, "internals/SAFETY.md"), "\n## "+promise[1])
		section, _, _ = strings.Cut(section, "\n## ")
		if !strings.Contains(section, "\n| **") {
			t.Errorf("promise %s rests on no invariant", promise[1])
		}
	}
}

func TestTargetsExist(t *testing.T) {
	for _, target := range targets {
		dir := filepath.Join("../../..", target.path)
		for name := range strings.FieldsSeq(". " + target.only) {
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				continue
			}
			if _, err := findFunction(dir, name); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestSlipMustBeCaughtWithItsMessage(t *testing.T) {
	testenv.FullOnly(t, "TestEverySlipApplies")
	slips, err := readSlips("testdata/example/testdata/slips.txt")
	testenv.Must(t, err)
	var out strings.Builder
	if checkSlips(&out, slips, everything) == nil {
		t.Error("missed slips are no failure")
	}
	testenv.Contains(t, out.String(), "passes in run 1", `does not say "another message"`, "3 slips, 1 caught")
}

func TestPartsShareAllWork(t *testing.T) {
	var taken [10]int
	for _, text := range []string{"1/3", "2/3", "3/3", "0/3", "4/3", "3"} {
		var p part
		if p.Set(text) != nil {
			continue
		}
		for i := range taken {
			if p.has(i) {
				taken[i]++
			}
		}
	}
	if slices.Min(taken[:]) != 1 || slices.Max(taken[:]) != 1 {
		t.Errorf("the faults are tried %v times", taken)
	}
}
