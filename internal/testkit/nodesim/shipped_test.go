package nodesim

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The beginnings must follow when the settings change with which we tell users to form a cluster.
func TestSettingsAreTheShippedOnes(t *testing.T) {
	confLine := regexp.MustCompile(`(?m)^ *((?:bootstrap|join|rejoin|follower-writes)\b.*)$`)
	flag := regexp.MustCompile(`--((?:bootstrap[\w-]*|rejoin|cluster-size|join)(?:, "[^"]*")?)`)
	guide := []string{"join 10.0.0.1:6379 10.0.0.2:6379 10.0.0.3:6379"}
	compose := []string{`join, "n1:6379,n2:6379,n3:6379"`}
	for name, value := range composeSettings {
		compose = append(compose, fmt.Sprintf("%s, %q", name, value))
		guide = append(guide, name+" "+value)
	}
	chart := []string{"join redoubt-nodes.default.svc.cluster.local:6379"}
	for name, value := range chartSettings {
		chart = append(chart, name+" "+value)
	}
	for _, file := range []struct {
		path    string
		pattern *regexp.Regexp
		want    []string
	}{
		{"deploy/package/redoubt.conf", confLine, nil}, // Without any, a node bootstraps.
		{"docs/operate/BY_HAND.md", confLine, guide},
		{"deploy/docker/compose.yaml", flag, slices.Repeat(compose, 3)},
		{"deploy/kubernetes/redoubt.yaml", confLine, chart},
	} {
		text, err := os.ReadFile("../../../" + file.path)
		testenv.Must(t, err)
		var got []string
		for _, match := range file.pattern.FindAllStringSubmatch(string(text), -1) {
			got = append(got, match[1])
		}
		slices.Sort(got)
		slices.Sort(file.want)
		if !slices.Equal(got, file.want) {
			t.Errorf("%s has the settings %q, but the simulation runs %q", file.path, got, file.want)
		}
	}
}
