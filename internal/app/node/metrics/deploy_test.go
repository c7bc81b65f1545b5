package metrics

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/proxy"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var rewrite = flag.Bool("rewrite", false, "write the table of metrics in docs/reference/METRICS.md anew")

const (
	deploy     = "../../../../deploy"
	alertsPage = "../../../../docs/operate/ALERTS.md"
	tablePage  = "../../../../docs/reference/METRICS.md"
	tableBegin = "<!-- metrics: go test ./internal/app/node/metrics -rewrite -->\n"
	tableEnd   = "<!-- end of metrics -->\n"
)

// raftNames lists the hashicorp/raft metrics that the deploy files use. TestScrape checks that they are exported.
var raftNames = map[string]bool{"raft_commitTime": true}

var named = regexp.MustCompile(`\b(redoubt|raft)_[a-zA-Z_]+`)

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	b := testenv.ReadFile(t, filepath.Join(path...))
	return string(b)
}

func readRules(t *testing.T) string {
	t.Helper()
	return readFile(t, deploy, "prometheus/redoubt.rules.yml") + readFile(t, deploy, "prometheus/redoubt-proxy.rules.yml")
}

// A dashboard or alert that uses a nonexistent metric would silently show nothing.
func TestDeployFilesUseKnownMetrics(t *testing.T) {
	known := make(map[string]bool)
	for _, f := range allFamilies {
		known[f.Name] = true
		if f.Type == Histogram {
			known[f.Name+"_bucket"], known[f.Name+"_sum"], known[f.Name+"_count"] = true, true, true
		}
	}
	for _, m := range proxy.Metrics {
		known[m.Name] = true
	}
	for _, name := range []string{
		"grafana/redoubt.json", "prometheus/redoubt.rules.yml", "prometheus/redoubt.test.yml",
		"prometheus/redoubt-proxy.rules.yml", "prometheus/redoubt-proxy.test.yml",
	} {
		text := readFile(t, deploy, name)
		found := named.FindAllString(text, -1)
		if len(found) == 0 {
			t.Errorf("%s names no metric", name)
		}
		for _, m := range found {
			if !known[m] && !raftNames[strings.TrimSuffix(strings.TrimSuffix(m, "_sum"), "_count")] {
				t.Errorf("%s: there is no metric %s", name, m)
			}
		}
		if strings.HasSuffix(name, ".json") && !json.Valid([]byte(text)) {
			t.Errorf("%s is no JSON", name)
		}
	}
}

func TestAlertsAreExplained(t *testing.T) {
	rules, text := readRules(t), readFile(t, alertsPage)
	alerts := regexp.MustCompile(`(?s)alert: (\w+).*?severity: (\w+)`).FindAllStringSubmatch(rules, -1)
	if len(alerts) == 0 {
		t.Error("no alert found")
	}
	for _, a := range alerts {
		if !strings.Contains(text, "\n### "+a[1]+"\n") {
			t.Errorf("docs/operate/ALERTS.md does not say what to do at %s", a[1])
		}
		if marked := strings.Contains(text, "\n### "+a[1]+"\n\n**Critical.**"); marked != (a[2] == "critical") {
			t.Errorf("docs/operate/ALERTS.md does not give %s the severity %s", a[1], a[2])
		}
	}
}

func tableRow(name string, labels []string, help string) string {
	if len(labels) > 0 {
		name += "{" + strings.Join(labels, ", ") + "}"
	}
	return fmt.Sprintf("| %s | %s |\n", name, help)
}

func TestPageHasAllMetrics(t *testing.T) {
	const header = "\n\n| metric | what |\n| --- | --- |\n"
	var b strings.Builder
	b.WriteString("## Nodes" + header)
	for _, f := range allFamilies {
		if strings.HasSuffix(f.Name, "_total") != (f.Type == Counter) {
			t.Errorf("%s is a %s, but the page tells counters by their names", f.Name, f.Type)
		}
		help := f.Help
		if f.Type == Histogram {
			help += " (histogram)"
		}
		b.WriteString(tableRow(f.Name, f.Labels, help))
	}
	b.WriteString("\n## The proxy" + header)
	for _, m := range proxy.Metrics {
		b.WriteString(tableRow(m.Name, m.Labels, m.Help))
	}
	head, rest, found := strings.Cut(readFile(t, tablePage), tableBegin)
	there, tail, ended := strings.Cut(rest, tableEnd)
	switch {
	case !found || !ended:
		t.Fatal("docs/reference/METRICS.md has no place for the table of metrics")
	case there == b.String():
	case *rewrite:
		testenv.Must(t, os.WriteFile(tablePage, []byte(head+tableBegin+b.String()+tableEnd+tail), 0o644))
	default:
		t.Error("the table of metrics in docs/reference/METRICS.md is out of date: go test ./internal/app/node/metrics -rewrite")
	}
}
