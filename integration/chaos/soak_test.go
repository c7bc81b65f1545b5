package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/chaos/workload"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestSoakTable gives scripts/soak.sh a stand-in for make, whose targets print the summaries of runs.
func TestSoakTable(t *testing.T) {
	summary := func(violations ...string) string {
		r := &run{outcome: outcome{reports: []workload.Report{{Operations: 70, Violations: violations}}, windows: make([]window, 4)}}
		return "echo '" + r.summary(false) + "'"
	}
	script := "case $1 in\ngood) " + summary() + ";" + summary() + ";;\nviolated) " + summary("lost") + ";;\n" +
		"broken) " + summary() + "; exit 2;;\nesac\n"
	dir := t.TempDir()
	testenv.Must(t, os.WriteFile(filepath.Join(dir, "make"), []byte(script), 0o600))
	for first, want := range map[string]string{
		"good": "2 0 140 8 0 passed", "violated": "1 0 70 4 1 FAILED", "broken": "1 0 70 4 0 FAILED", "silent": "0 0 0 0 0 FAILED",
	} {
		cmd := exec.Command("../../scripts/soak.sh", first, "good")
		cmd.Env = append(os.Environ(), "MAKE=sh "+filepath.Join(dir, "make"), "SOAK_LOGS="+dir)
		out, err := cmd.CombinedOutput()
		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		row := strings.Fields(lines[len(lines)-2])
		if len(row) != 8 || strings.Join(append(row[1:6:6], row[7]), " ") != want || (err == nil) != (first == "good") {
			t.Errorf("%s: %v\n%s", first, err, out)
		}
	}
}
