package clienttest

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestUpstash runs the libraries that speak only HTTP, and the program of the manual's page.
func TestUpstash(t *testing.T) {
	testenv.Must(t, installNodeModules("node", "--omit=optional"))
	c := testcluster.Start(t, testcluster.Options{Nodes: 2, HTTPAPIPorts: true, Password: "secret"})
	node := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "node", args...)
		cmd.Dir = "node"
		cmd.Env = append(os.Environ(), "UPSTASH_DISABLE_TELEMETRY=1", "UPSTASH_REDIS_REST_TOKEN=secret",
			"UPSTASH_REDIS_REST_URL=http://"+c.Followers()[0].HTTPAPIAddr)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return string(out)
	}
	node("upstash.js")

	_, program, _ := strings.Cut(testenv.ReadText(t, "../../docs/build/HTTP.md"), "```js\n")
	program, _, _ = strings.Cut(program, "```")
	if got := node("--input-type=module", "--eval", program); got != "true\ntrue\nfalse\n" {
		t.Errorf("the page's program prints %q", got)
	}
}
