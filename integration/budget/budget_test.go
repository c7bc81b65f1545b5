//go:build linux

package budget

import (
	"flag"
	"fmt"
	"regexp"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// budgets has what one operation costs today. A commit that raises a number says why, and one that saves work lowers
// it. On a quiet machine, "make budget WRITE=1" writes the new numbers. They are, in this order:
//
//	the allocations and the system calls of all nodes together,
//	the allocations and the system calls of the proxy,
//	the entries and the bytes that are added to one copy of the log.
var budgets = []struct {
	name    string
	measure measurement
	budget  counts
}{
	{"SET", direct(set), counts{127, 16, 0, 0, 1, 160}},
	{"GET", direct(get), counts{23, 6, 0, 0, 0, 0}},
	{"pipeline of 100 SET", direct(setPipeline), counts{331, 16, 0, 0, 1, 7976}},
	{"pipeline of 100 GET", direct(getPipeline), counts{53, 6, 0, 0, 0, 0}},
	{"TS.MADD of 100 samples", direct(addSamples), counts{127, 16, 0, 0, 1, 2688}},
	{"GET on a new connection", direct(connectAndGet), counts{69, 14, 0, 0, 0, 0}},

	{"proxy: SET", proxied(set), counts{128, 16, 7, 4, 1, 176}},
	{"proxy: GET", proxied(get), counts{23, 4, 12, 6, 0, 0}},
	{"proxy: GET on a new connection", proxied(connectAndGet), counts{90, 7, 82, 21, 0, 0}},
	{"proxy: the life of a job", proxied(job), counts{734, 67, 38, 17, 4, 664}},
	{"proxy: pipeline of 100 SET over shards", sharded(setPipeline), counts{232, 15, 456, 9, 3, 10136}},

	{"restart from the log, for each key", restartFromLog, counts{1.1, 0, 0, 0, 0, 0}},
	{"restart from a snapshot, for each key", restartFromSnapshot, counts{0.5, 0, 0, 0, 0, 0}},
}

var rewrite = flag.Bool("rewrite", false, "write the measured counts into the table of budgets")

func TestBudgets(t *testing.T) {
	needTracing(t)
	useCountingProgram(t)
	all := startSystems(t)
	report := fmt.Sprintf("measured %q:", countNames)
	for _, row := range budgets {
		t.Run(row.name, func(t *testing.T) {
			got := row.measure(t, all, row.budget)
			report += fmt.Sprintf("\n%-40s %v", row.name, got)
			if *rewrite {
				writeBudget(t, row.name, got)
				return
			}
			for _, excess := range got.excesses(row.budget) {
				t.Errorf("%s: save the work, or raise the budget and say why in the commit", excess)
			}
		})
	}
	t.Log(report)
}

// writeBudget replaces the numbers of one row in this file.
func writeBudget(t *testing.T, name string, budget counts) {
	const path = "budget_test.go"
	row := regexp.MustCompile(`(\{"` + regexp.QuoteMeta(name) + `", .*)counts\{.*?\}`)
	testenv.WriteFile(t, path, row.ReplaceAllString(testenv.ReadText(t, path), "${1}"+budget.String()))
}
