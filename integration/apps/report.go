package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

// These limit what -v prints of one count.
const (
	descriptionsMax     = 4
	descriptionBytesMax = 160
)

// rowNames returns the applications, and the row of the spared nodes.
func (o options) rowNames() (names []string) {
	for _, a := range o.apps {
		names = append(names, a.name)
	}
	return append(names, sparedNodes)
}

// printReport prints the cells in which anything has happened, and then the sums of each application. all has the
// results of o.systems, and nil for one that did not finish.
func printReport(out io.Writer, o options, all []results) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "fault\tapplication\t%s\n", strings.Join(o.systems, "\t"))
	for _, s := range o.faults {
		for _, app := range o.rowNames() {
			var texts []string
			for _, r := range all {
				texts = append(texts, r[s.name][app].String())
			}
			if slices.ContainsFunc(texts, func(text string) bool { return text != nothing && text != notRun }) {
				fmt.Fprintf(w, "%s\t%s\t%s\n", s.name, app, strings.Join(texts, "\t"))
			}
		}
	}
	for _, app := range o.rowNames() {
		fmt.Fprintf(w, "all\t%s", app)
		for _, r := range all {
			sum := r.sum(app)
			fmt.Fprintf(w, "\t%d calls: %s", sum.Calls, sum)
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush()
	for i, name := range o.systems {
		if o.verbose {
			printDetails(out, o, name, all[i])
		}
	}
	printExplanations(out, o, all)
	for _, what := range o.leftOut {
		fmt.Fprintln(out, "left out:", what)
	}
}

func (r results) sum(app string) *cell {
	sum := newCell()
	for _, cells := range r {
		sum.Calls += cells[app].Calls
		for m, seen := range cells[app].Seen {
			sum.add(m, seen...)
		}
	}
	return sum
}

// These stand for a cell without any count, and for one that is missing.
const (
	nothing = "-"
	notRun  = "not run"
)

func (c *cell) String() string {
	if c == nil {
		return notRun
	}
	var counts []string
	for _, m := range measures {
		if len(c.Seen[m]) > 0 {
			counts = append(counts, fmt.Sprintf("%s %d", m, len(c.Seen[m])))
		}
	}
	if len(counts) == 0 {
		return nothing
	}
	return strings.Join(counts, ", ")
}

func printDetails(out io.Writer, o options, system string, r results) {
	for _, s := range o.faults {
		for _, app := range o.rowNames() {
			c := r[s.name][app]
			if c == nil || c.String() == nothing {
				continue
			}
			fmt.Fprintf(out, "%s %s %s (slowest call %d ms)\n", system, s.name, app, c.SlowestMillis)
			for _, m := range measures {
				for _, line := range condense(c.Seen[m]) {
					fmt.Fprintf(out, "    %s: %s\n", m, line)
				}
			}
		}
	}
}

// condense returns each distinct description once, with its count.
func condense(descriptions []string) (lines []string) {
	counts := map[string]int{}
	for _, text := range descriptions {
		counts[text[:min(len(text), descriptionBytesMax)]]++
	}
	for _, text := range slices.Sorted(maps.Keys(counts)) {
		if len(lines) == descriptionsMax {
			return append(lines, "and more")
		}
		lines = append(lines, fmt.Sprintf("%d x %s", counts[text], text))
	}
	return lines
}
