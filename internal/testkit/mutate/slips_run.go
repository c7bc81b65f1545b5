package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
)

// slipRuns is how often each slip must be caught, so that a test which depends on luck is likely to show.
const slipRuns = 5

// checkSlips tries slips, with one test binary for each package of tests, and prints those that need attention.
func checkSlips(out io.Writer, slips []slip, only selection) error {
	byTestDir := make(map[string][]slip)
	for _, s := range slips {
		byTestDir[s.testDir] = append(byTestDir[s.testDir], s)
	}
	var failures error
	for i, dir := range slices.Sorted(maps.Keys(byTestDir)) {
		if only.part.has(i) && slices.ContainsFunc(byTestDir[dir], only.hasSlip) {
			failures = errors.Join(failures, checkSlipsOf(out, dir, byTestDir[dir], only))
		}
	}
	return failures
}

func checkSlipsOf(out io.Writer, testDir string, slips []slip, only selection) error {
	sources, err := plantAll(slips)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	tests, err := build("./"+testDir, sources, work)
	if err != nil {
		return err
	}
	var tried, missed int
	for i, s := range slips {
		if !only.hasSlip(s) {
			continue
		}
		tried++
		if err := tests.catch(s, i+1); err != nil {
			missed++
			fmt.Fprintf(out, "%s\n\t%v\n", s, err)
		}
	}
	fmt.Fprintf(out, "./%s: %d slips, %d caught\n", testDir, tried, tried-missed)
	if missed > 0 {
		return fmt.Errorf("the tests of %s miss a slip", testDir)
	}
	return nil
}

// catch returns nil if the slip's test passes without it, and fails with the expected message in each run with it.
func (b *testBinary) catch(s slip, id int) error {
	flag := "-test.run=^" + s.test + "$"
	if output, _, err := b.run(flag); err != nil {
		return fmt.Errorf("%s fails without the slip: %w\n%.2000s", s.test, err, output)
	}
	for run := range slipRuns {
		output, _, err := b.run(flag, fmt.Sprint("MUTANT=", id))
		if err == nil {
			return fmt.Errorf("%s passes in run %d", s.test, run+1)
		}
		if !strings.Contains(output, s.says) {
			return fmt.Errorf("%s fails in run %d, but does not say %q:\n%.2000s", s.test, run+1, s.says, output)
		}
	}
	return nil
}
