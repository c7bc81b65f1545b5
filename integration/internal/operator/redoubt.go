// Package operator runs the commands of redoubt, and other programs, as an operator would.
package operator

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// Run runs the binary and returns its combined output and exit status.
func Run(t *testing.T, args ...string) (output string, status int) {
	t.Helper()
	cmd := exec.Command(testcluster.Binary(t), args...)
	out, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	t.Logf("redoubt %q: %s", args, out)
	return string(out), cmd.ProcessState.ExitCode()
}

// MustRun runs a command that must succeed, and returns its output.
func MustRun(t *testing.T, args ...string) string {
	t.Helper()
	output, status := Run(t, args...)
	if status != 0 {
		t.Fatalf("redoubt %q: exit status %d", args, status)
	}
	return output
}

// MustFail runs a command that must exit with status 1 and print want.
func MustFail(t *testing.T, want string, args ...string) {
	t.Helper()
	if output, status := Run(t, args...); status != 1 || !strings.Contains(output, want) {
		t.Errorf("redoubt %q: exit status %d, without %q", args, status, want)
	}
}

// RunJSON runs a command with --output json, and decodes its standard output.
func RunJSON(t *testing.T, result any, args ...string) error {
	t.Helper()
	var errs strings.Builder
	cmd := exec.Command(testcluster.Binary(t), append(args, "--output", "json")...)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("redoubt %q: %w: %s", args, err, &errs)
	}
	return json.Unmarshal(out, result)
}

// Cluster runs "redoubt cluster ..." against a node, as an operator would.
func Cluster(t *testing.T, n *testcluster.Node, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	cmd := exec.Command(testcluster.Binary(t), append(append([]string{"cluster"}, args...), "--addr", n.RespAddr)...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// MustCluster runs a cluster command that must succeed, and returns its output.
func MustCluster(t *testing.T, n *testcluster.Node, args ...string) string {
	t.Helper()
	out, errs, code := Cluster(t, n, args...)
	if code != 0 || errs != "" {
		t.Fatalf("redoubt cluster %q at %s: exit status %d\n%s%s", args, n.ID, code, out, errs)
	}
	return out
}

// RefusedCluster runs a cluster command that must fail with a one-line error that contains why.
func RefusedCluster(t *testing.T, n *testcluster.Node, why string, args ...string) {
	t.Helper()
	out, errs, code := Cluster(t, n, args...)
	if code != 1 || out != "" || strings.Count(errs, "\n") != 1 || !strings.Contains(errs, why) {
		t.Errorf("redoubt cluster %q at %s: exit status %d, want 1 and a line with %q\n%s%s", args, n.ID, code, why, out, errs)
	}
}

// Cert runs redoubt cert.
func Cert(t *testing.T, args ...string) {
	t.Helper()
	MustRun(t, append([]string{"cert"}, args...)...)
}

// Import runs the command, and returns its output and exit status.
func Import(t *testing.T, args ...string) (output string, status int) {
	t.Helper()
	return Run(t, append([]string{"import"}, args...)...)
}

// FailedImport runs an import that must fail, and returns its output.
func FailedImport(t *testing.T, args ...string) string {
	t.Helper()
	output, status := Import(t, args...)
	if status != 1 {
		t.Fatalf("import %q: exit status %d: %s", args, status, output)
	}
	return output
}
