// Package testenv has the helpers that the tests of all packages share. It also fits tests to the run: make test passes
// -short and counts the tests that the machine does not allow, and make test-full runs everything at full size.
// Functions that can end a test must be called on its goroutine.
package testenv

import (
	"fmt"
	"os"
	"testing"
)

// FullOnly leaves a test to make test-full. It is for tests of the harness itself, and for slow variants of behaviour
// that make test covers by the test named in coveredBy.
func FullOnly(t testing.TB, coveredBy string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("runs in make test-full; make test has %s", coveredBy)
	}
}

// Size returns short in make test and full in make test-full.
func Size[T any](short, full T) T {
	if testing.Short() {
		return short
	}
	return full
}

// Skipf skips a test that needs root, namespaces or a program that is missing. It adds the test's name to the file that
// REDOUBT_SKIPPED names, if that is set.
func Skipf(t testing.TB, format string, args ...any) {
	t.Helper()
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
