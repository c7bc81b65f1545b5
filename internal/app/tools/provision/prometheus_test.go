package provision

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestPrometheusConfigNamesNoNode(t *testing.T) {
	dir := filepath.Join(t.TempDir(), `a "folder": #1 ü`)
	testenv.Must(t, os.MkdirAll(filepath.Join(dir, "secrets"), 0o700))
	text := (&plan{Hosts: []string{"10.0.0.1"}}).prometheusConfig(dir)
	if strings.Contains(text, "10.0.0.1") {
		t.Errorf("the file would go stale with its node:\n%s", text)
	}
	if _, err := exec.LookPath("promtool"); err != nil {
		testenv.Skipf(t, "promtool is not installed")
	}
	path := testenv.WriteFile(t, filepath.Join(dir, "prometheus.yml"), text)
	if out, err := exec.Command("promtool", "check", "config", path).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
