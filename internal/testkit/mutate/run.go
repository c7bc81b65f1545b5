package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// switches is the source of the functions that the mutated files call, without a package clause.
//
//go:embed switches.go.txt
var switches string

// hangLimit ends a run that waits for something that never comes. One that spins meets its limit of CPU time first.
const hangLimit = time.Minute

// quickTestMax is the CPU time above which a test runs only against the mutants that the others have left alive.
const quickTestMax = 50 * time.Millisecond

// testBinary holds a package's tests and all its mutants.
type testBinary struct {
	path, dir string
	cpu       time.Duration // what all tests take without a mutant
	slow      []string      // the tests that take more than quickTestMax of that
}

// addSwitches adds the file with the switches to the sources of a package.
func addSwitches(sources map[string][]byte, dir, packageName string) {
	sources[filepath.Join(dir, "mutant_switches.go")] = []byte("package " + packageName + "\n" + switches)
}

// build compiles the tests in dir, with sources in place of the files at their paths, into the directory work.
func build(dir string, sources map[string][]byte, work string) (*testBinary, error) {
	replace := make(map[string]string)
	for path, text := range sources {
		replace[path] = filepath.Join(work, fmt.Sprint(len(replace), "-", filepath.Base(path)))
		if err := os.WriteFile(replace[path], text, 0o600); err != nil {
			return nil, err
		}
	}
	overlay := filepath.Join(work, "overlay.json")
	text, _ := json.Marshal(map[string]any{"Replace": replace}) // Strings always encode.
	if err := os.WriteFile(overlay, text, 0o600); err != nil {
		return nil, err
	}
	b := &testBinary{path: filepath.Join(work, "mutants.test"), dir: dir}
	_, err := goCommand("test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay", overlay, "-o", b.path, dir)
	return b, err
}

// run runs the short tests that flag selects.
func (b *testBinary) run(flag string, env ...string) (output string, cpu time.Duration, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), hangLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, b.path, "-test.short", "-test.failfast", flag)
	cmd.Dir = b.dir
	// A test that crashes leaves its temporary files behind.
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "TMPDIR="+filepath.Dir(b.path))
	cmd.Env = append(cmd.Env, env...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState != nil {
		cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	return string(out), cpu, err
}

// try finds out which of the mutants are killed by the tests whose names match a regexp.
func (b *testBinary) try(mutants []*mutant, tests string) error {
	reachedBy, err := b.trace(tests)
	if err != nil {
		return err
	}
	errs := make([]error, len(mutants))
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	var runs sync.WaitGroup
	for i, m := range mutants {
		if m.killed || len(reachedBy[m.id]) == 0 {
			continue
		}
		m.reached = true
		slots <- struct{}{}
		runs.Go(func() {
			m.killed, errs[i] = b.kills(reachedBy[m.id], m)
			<-slots
		})
	}
	runs.Wait()
	return errors.Join(errs...)
}

// trace runs each test without a mutant, which it must pass. It returns the tests that reach each mutant, by its id.
func (b *testBinary) trace(tests string) (map[int][]string, error) {
	names, _, err := b.run("-test.list=" + tests)
	if err != nil {
		return nil, fmt.Errorf("list the tests: %w\n%s", err, names)
	}
	reachedBy := make(map[int][]string)
	var failures error
	for test := range strings.FieldsSeq(names) {
		out, cpu, err := b.run("-test.run=^"+test+"$", "MUTANT_TRACE=1")
		b.cpu += cpu
		if cpu > quickTestMax {
			b.slow = append(b.slow, test)
		}
		var rest strings.Builder
		for line := range strings.Lines(out) {
			var id int
			if _, err := fmt.Sscanf(line, "reached mutant %d", &id); err == nil {
				reachedBy[id] = append(reachedBy[id], test)
			} else if line != "\n" {
				rest.WriteString(line)
			}
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s fails without a mutant: %w\n%s", test, err, &rest))
		}
	}
	return reachedBy, failures
}

// kills reports whether the tests that reach a mutant fail, crash or hang with it.
func (b *testBinary) kills(tests []string, m *mutant) (bool, error) {
	var quick, slow []string
	for _, test := range tests {
		if slices.Contains(b.slow, test) {
			slow = append(slow, test)
		} else {
			quick = append(quick, test)
		}
	}
	if killed, err := b.fail(quick, m); killed || err != nil {
		return killed, err
	}
	return b.fail(slow, m)
}

func (b *testBinary) fail(tests []string, m *mutant) (bool, error) {
	if len(tests) == 0 {
		return false, nil
	}
	cpuSeconds := 1 + int(3*b.cpu.Seconds())
	_, _, err := b.run("-test.run=^("+strings.Join(tests, "|")+")$",
		fmt.Sprint("MUTANT=", m.id), fmt.Sprint("MUTANT_CPU_SECONDS=", cpuSeconds))
	if _, failed := errors.AsType[*exec.ExitError](err); failed {
		return true, nil
	}
	return false, err
}
