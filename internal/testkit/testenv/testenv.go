// Package testenv has the helpers that the tests of all packages share. It also fits tests to the run: make test and
// make check pass -short and count the tests that the machine does not allow, and make test-full runs all at full size.
// Functions that can end a test must be called on its goroutine.
package testenv

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// FullOnly leaves a test to make test-full. It is for tests of the harness itself, and for slow variants of behaviour
// that make check covers by the test named in coveredBy.
func FullOnly(t testing.TB, coveredBy string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("runs in make test-full; make check has %s", coveredBy)
	}
}

// Size returns short in make test and make check, and full in make test-full.
func Size[T any](short, full T) T {
	if testing.Short() {
		return short
	}
	return full
}

// Skipf skips a test that needs root, namespaces or a program that is missing. It adds the test's name to the file that
// REDOUBT_SKIPPED names, if that is set. For a program that scripts/test-deps.sh installs, one of args must be an
// error that wraps exec.ErrNotFound. The test then fails instead if REDOUBT_NEED_TOOLS is set, as it is in CI.
func Skipf(t testing.TB, format string, args ...any) {
	t.Helper()
	for _, arg := range args {
		if err, _ := arg.(error); errors.Is(err, exec.ErrNotFound) && os.Getenv("REDOUBT_NEED_TOOLS") != "" {
			t.Fatalf(format, args...)
		}
	}
	if path := os.Getenv("REDOUBT_SKIPPED"); path != "" {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if _, err := fmt.Fprintln(f, t.Name()); err != nil {
			t.Fatal(err)
		}
	}
	t.Skipf(format, args...)
}
