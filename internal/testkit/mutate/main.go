// Command mutate shows whether a package's tests notice a one-line fault in its decisions:
//
//	mutate [-run REGEXP] [-part N/OF] [slips] [PACKAGE...]
//
// It runs in the root of the module. Without arguments it tries the slips and all packages of targets.go.
//
// A slip is a fault that someone has written to break an invariant of docs/internals/SAFETY.md. It names the short test
// that must catch it in every run, and the message (slips.go).
//
// A mutant is the package with one such fault (mutants.go). A test that fails kills it. All mutants of a package are
// compiled into one test binary, where an environment variable switches one of them on, and each runs only against the
// short tests that reach it. So a mutant costs milliseconds, and the source files are never changed.
//
// A mutant that survives must be listed, below a comment that says why it breaks no promise, in the package's
// testdata/survivors.txt. The command fails for one that is not, and for a line that names no mutant.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

func main() {
	only := selection{names: new(regexp.Regexp), part: part{1, 1}}
	flag.TextVar(only.names, "run", regexp.MustCompile(""), "try only the faults whose place or name matches this `regexp`")
	flag.Var(&only.part, "part", "try only this `share` of the faults")
	flag.Parse()
	pieces := flag.Args()
	if len(pieces) == 0 {
		pieces = []string{"slips"}
		for _, t := range targets {
			pieces = append(pieces, t.path)
		}
	}
	status := 0
	for _, piece := range pieces {
		if err := checkPiece(piece, only); err != nil {
			fmt.Fprintf(os.Stderr, "mutate: %s: %v\n", piece, err)
			status = 1
		}
	}
	os.Exit(status)
}

func checkPiece(piece string, only selection) error {
	if piece != "slips" {
		return check(os.Stdout, targetAt(piece), only)
	}
	slips, err := readSlips(slipsFile)
	if err != nil {
		return err
	}
	return checkSlips(os.Stdout, slips, only)
}

// check tries the mutants of one package, and prints the unexplained survivors and the counts.
func check(out io.Writer, t target, only selection) error {
	p, err := load(t.path)
	if err != nil {
		return err
	}
	explained, err := readSurvivors(filepath.Join(p.dir, survivorsFile))
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	all, sources := mutate(p)
	addSwitches(sources, p.dir, p.name)
	chosen := slices.DeleteFunc(slices.Clone(all), func(m *mutant) bool { return !t.covers(m) || !only.hasMutant(m) })
	for path := range strings.FieldsSeq(cmp.Or(t.testPaths, t.path)) {
		tests, err := build(path, sources, work)
		if err != nil {
			return err
		}
		if err := tests.try(chosen, cmp.Or(t.tests, "^Test")); err != nil {
			return err
		}
	}
	return errors.Join(report(out, t.path, chosen, explained), checkCurrent(explained, all))
}

// report prints what needs attention, and the counts. It fails if a survivor is not explained.
func report(out io.Writer, path string, mutants []*mutant, explained []string) error {
	var killed, harmless, unexplained int
	for _, m := range mutants {
		listed := slices.Contains(explained, m.name)
		switch {
		case m.killed && listed:
			killed++
			fmt.Fprintf(out, "%s:%d: killed, though listed: %s\n", m.file, m.line, m.name)
		case m.killed:
			killed++
		case listed:
			harmless++
		case !m.reached:
			unexplained++
			fmt.Fprintf(out, "%s:%d: not reached: %s\n", m.file, m.line, m.name)
		default:
			unexplained++
			fmt.Fprintf(out, "%s:%d: survived: %s\n", m.file, m.line, m.name)
		}
	}
	fmt.Fprintf(out, "%s: %d mutants, %d killed, %d explained, %d unexplained\n", path, len(mutants), killed, harmless, unexplained)
	if unexplained > 0 {
		return fmt.Errorf("kill each survivor with a test, or say in %s why it breaks no promise", survivorsFile)
	}
	return nil
}

const survivorsFile = "testdata/survivors.txt"

// readSurvivors returns the names in a list, which may be missing. Each of its paragraphs must begin with a comment.
func readSurvivors(path string) (names []string, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	hasReason := false
	for line := range strings.SplitSeq(string(text), "\n") {
		switch {
		case line == "":
			hasReason = false
		case strings.HasPrefix(line, "#"):
			hasReason = true
		case hasReason:
			names = append(names, line)
		default:
			return nil, fmt.Errorf("%s gives no reason for %s", survivorsFile, line)
		}
	}
	return names, nil
}

// checkCurrent fails for explanations whose code has changed or gone.
func checkCurrent(explained []string, all []*mutant) (err error) {
	for _, name := range explained {
		if !slices.ContainsFunc(all, func(m *mutant) bool { return m.name == name }) {
			err = errors.Join(err, fmt.Errorf("%s lists what is no mutant: %s", survivorsFile, name))
		}
	}
	return err
}
