//go:build linux

package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestSummaryOfCosts(t *testing.T) {
	costs := table{ratios: 1, columns: []string{"CPU µs"}}
	for i, what := range []string{"GET", "SET", "INFO"} {
		costs.add(what, redoubt, float64(10*(i+1)))
		costs.add(what, "baseline", 1)
		costs.add(what, valkeyTrio, 10)
	}
	costs.summary = summarizeCosts(&costs)
	const want = "|\n\nThe median ratio is 2.00. Rows above 2.0: 1 of 3.\n- INFO: 3.00\n"
	if got := costs.String(); !strings.HasSuffix(got, want) {
		t.Error(got)
	}
}

func TestFeatures(t *testing.T) {
	testenv.FullOnly(t, "TestFeaturesHaveTheirPeers of package cmdload")
	b := testBench(t, "-mode", "features", "-nodes", "1", "-keys", "200", "-valkey", "redis-server")
	b.features()
	b.checkComplete(2)
}

// Every row runs without an error reply on Redoubt, and on Redis in Valkey's place.
func TestCostByCommand(t *testing.T) {
	testenv.FullOnly(t, "TestSummaryOfCosts")
	b := testBench(t, "-mode", "cost-by-command", "-nodes", "1", "-valkey", "redis-server")
	b.costByCommand()
	b.checkComplete(2)
}
