//go:build linux

package budget

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
)

// These are the places in counts.
const (
	nodeAllocations = iota
	nodeCalls
	proxyAllocations
	proxyCalls
	logEntries
	logBytes
)

var countNames = [...]string{
	"allocations of the nodes", "system calls of the nodes", "allocations of the proxy", "system calls of the proxy",
	"log entries", "log bytes",
}

type counts [len(countNames)]float64

// limit is the most that passes for a budget. The half leaves room for noise in a small count, but not for one more.
func limit(budget float64) float64 { return max(budget*1.1, budget+0.5) }

// excesses describes each count that is clearly over its budget.
func (c counts) excesses(budget counts) (all []string) {
	for i, name := range countNames {
		if c[i] > limit(budget[i]) {
			all = append(all, fmt.Sprintf("%.1f %s, with a budget of %v", c[i], name, budget[i]))
		}
	}
	return all
}

// each returns the share of one among n operations.
func (c counts) each(n int) counts {
	for i := range c {
		c[i] /= float64(n)
	}
	return c
}

func (c counts) plus(other counts) counts {
	for i := range c {
		c[i] += other[i]
	}
	return c
}

// nthLowest returns the n-th lowest value of each count.
func nthLowest(readings []counts, n int) (c counts) {
	for i := range c {
		var column []float64
		for _, reading := range readings {
			column = append(column, reading[i])
		}
		slices.Sort(column)
		c[i] = column[n-1]
	}
	return c
}

// String returns Go's syntax, so that the text can be copied into the table.
func (c counts) String() string {
	var numbers []string
	for _, n := range c {
		if n >= 10 {
			n = math.Round(n)
		}
		numbers = append(numbers, fmt.Sprint(math.Round(n*10)/10))
	}
	return "counts{" + strings.Join(numbers, ", ") + "}"
}

func TestOnlyClearExcessesCount(t *testing.T) {
	budget := counts{100, 20, 0, 4, 1, 200}
	if got := (counts{108, 21, 0.3, 4.4, 1.1, 100}).excesses(budget); len(got) > 0 {
		t.Errorf("noise is reported: %q", got)
	}
	if got := (counts{120, 24, 1, 5, 2, 240}).excesses(budget); len(got) != len(budget) {
		t.Errorf("every count is over its budget, but got only %q", got)
	}
}
