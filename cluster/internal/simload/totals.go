package simload

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// Faults counts faults by name. It is safe for concurrent use.
type Faults struct {
	mu     sync.Mutex
	counts map[string]int
}

// Add counts one fault.
func (f *Faults) Add(name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.counts == nil {
		f.counts = map[string]int{}
	}
	f.counts[name]++
}

func (f *Faults) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var each []string
	total := 0
	for _, name := range slices.Sorted(maps.Keys(f.counts)) {
		each = append(each, fmt.Sprintf("%s %d", name, f.counts[name]))
		total += f.counts[name]
	}
	return fmt.Sprintf("%d faults: %s", total, strings.Join(each, ", "))
}

// Totals sums up all seeds of a simulation. It is safe for concurrent use.
type Totals struct {
	Name   string
	Faults Faults

	mu                                    sync.Mutex
	seeds, failed, operations, violations int
}

// Add counts one seed.
func (t *Totals) Add(operations, violations int, failed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seeds++
	if failed {
		t.failed++
	}
	t.operations += operations
	t.violations += violations
}

// String returns the summary line, which scripts/soak.sh reads.
func (t *Totals) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return fmt.Sprintf("%s: %d seeds, %d failed, %d violations; %d operations; %s",
		t.Name, t.seeds, t.failed, t.violations, t.operations, &t.Faults)
}
