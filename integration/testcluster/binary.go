package testcluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

const (
	binaryEnv  = "REDOUBT_BIN"
	binaryName = "redoubt-under-test"
)

// build puts the binary next to the test executable, in a directory that go test removes.
var build = sync.OnceValues(func() (string, error) {
	if path := os.Getenv(binaryEnv); path != "" {
		return filepath.Abs(path)
	}
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	path := filepath.Join(filepath.Dir(self), binaryName)
	// Leaving out the debug information shortens the link, and the build cache is still shared with the tests.
	out, err := exec.Command("go", "build", "-ldflags=-w", "-o", path, "github.com/redoubtdb/redoubt/cmd/redoubt").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return path, nil
})

// Binary returns the path of the program under test. It is built once per test process.
func Binary(t T) string {
	t.Helper()
	path, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Long reports whether REDOUBT_LONG=1 requests the soak versions of the tests.
func Long() bool { return os.Getenv("REDOUBT_LONG") == "1" }

// FreeAddr returns an unused loopback address. No two calls return the same address.
func FreeAddr(t T) string {
	t.Helper()
	return testport.Addr(t)
}
