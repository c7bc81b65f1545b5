package operator

import (
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// LookPath returns the path of a program that the test cannot do without.
func LookPath(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		t.Fatalf("%s is needed: scripts/test-deps.sh installs it", program)
	}
	return path
}

// RedisCLI runs redis-cli against a node and returns its output.
func RedisCLI(t *testing.T, n *testcluster.Node, input string, args ...string) string {
	t.Helper()
	host, port := talk.SplitAddr(t, n.RespAddr)
	cmd := exec.Command("redis-cli", append([]string{"-h", host, "-p", port}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("redis-cli %q: %v\n%s", args, err, out)
	}
	return string(out)
}

// RedisCLITLS runs GET k with redis-cli over TLS.
func RedisCLITLS(addr, ca, cert, key string) (string, error) {
	host, port, _ := net.SplitHostPort(addr)
	args := []string{"-h", host, "-p", port, "--tls", "--cacert", ca}
	if cert != "" {
		args = append(args, "--cert", cert, "--key", key)
	}
	out, err := exec.Command("redis-cli", append(args, "GET", "k")...).Output()
	return strings.TrimSpace(string(out)), err
}
