// Command mutate shows whether a package's tests notice a one-line fault in its decisions:
//
//	mutate [-run REGEXP] PACKAGE...
//
// A mutant is the package with one such fault (mutants.go). A test that fails kills it. All mutants of a package are
// compiled into one test binary, where an environment variable switches one of them on, and each runs only against the
// short tests that reach it. So a mutant costs milliseconds, and the source files are never changed.
//
// A mutant that survives must be listed, below a comment that says why it changes nothing, in the package's
// testdata/survivors.txt. The command fails for one that is not, and for a line that names no mutant.
package main

import (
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
	run := flag.String("run", "", "try only the mutants whose file or name matches this `regexp`")
	flag.Parse()
	only, err := regexp.Compile(*run)
	if err != nil || flag.NArg() == 0 {
		flag.Usage()
		os.Exit(2)
	}
	status := 0
	for _, path := range flag.Args() {
		if err := check(os.Stdout, path, only); err != nil {
			fmt.Fprintf(os.Stderr, "mutate: %s: %v\n", path, err)
			status = 1
		}
	}
	os.Exit(status)
}

// check tries the mutants of one package, and prints the unexplained survivors and the counts.
func check(out io.Writer, path string, only *regexp.Regexp) error {
	p, err := load(path)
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
	tests, err := build(p, sources, work)
	if err != nil {
		return err
	}
	chosen := slices.DeleteFunc(slices.Clone(all), func(m *mutant) bool {
		return !only.MatchString(m.file) && !only.MatchString(m.name)
	})
	if err := tests.try(chosen); err != nil {
		return err
	}
	return errors.Join(report(out, path, chosen, explained), checkCurrent(explained, all))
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
		case len(m.tests) == 0:
			unexplained++
			fmt.Fprintf(out, "%s:%d: not reached: %s\n", m.file, m.line, m.name)
		default:
			unexplained++
			fmt.Fprintf(out, "%s:%d: survived: %s\n", m.file, m.line, m.name)
		}
	}
	fmt.Fprintf(out, "%s: %d mutants, %d killed, %d explained, %d unexplained\n", path, len(mutants), killed, harmless, unexplained)
	if unexplained > 0 {
		return fmt.Errorf("kill each survivor with a test, or say in %s why it changes nothing", survivorsFile)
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
