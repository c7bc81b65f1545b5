package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// The promise is that every count of a cluster is zero. An exception says where it need not be, and why. The verdict
// does not depend on the control's counts, which vary from run to run.
type exception struct {
	measures []measure
	// apps are the beginnings of the applications' names. None means all applications, but not the spared nodes.
	apps   []string
	faults func(scenario) bool
	why    string
}

var exceptions = []exception{}

// finding is a count above zero.
type finding struct {
	fault   scenario
	app     string
	measure measure
	seen    []string
}

func (r results) findings(o options) (all []finding) {
	for _, s := range o.faults {
		for _, app := range o.rowNames() {
			for _, m := range measures {
				if c := r[s.name][app]; c != nil && len(c.Seen[m]) > 0 {
					all = append(all, finding{s, app, m, c.Seen[m]})
				}
			}
		}
	}
	return all
}

func (e exception) covers(f finding) bool {
	named := slices.ContainsFunc(e.apps, func(prefix string) bool { return strings.HasPrefix(f.app, prefix) })
	implied := len(e.apps) == 0 && f.app != sparedNodes
	return (named || implied) && slices.Contains(e.measures, f.measure) && e.faults(f.fault)
}

// explanation returns the index of the first exception that covers the finding, or -1.
func (f finding) explanation() int {
	return slices.IndexFunc(exceptions, func(e exception) bool { return e.covers(f) })
}

// brokenPromises returns an error for each finding that no exception covers.
func brokenPromises(o options, system string, r results) (errs []error) {
	for _, f := range r.findings(o) {
		if f.explanation() < 0 {
			errs = append(errs, fmt.Errorf("%s %s %s: %s %d (%s)",
				system, f.fault.name, f.app, f.measure, len(f.seen), condense(f.seen)[0]))
		}
	}
	return errs
}

// printExplanations prints each exception that has applied, with its cells that are worse than the control's.
func printExplanations(out io.Writer, o options, all []results) {
	var control results
	if i := slices.Index(o.systems, controlName); i >= 0 {
		control = all[i]
	}
	worse := make([][]string, len(exceptions))
	for i, system := range o.systems {
		for _, f := range all[i].findings(o) {
			c := control[f.fault.name][f.app]
			asOnRedis := c != nil && len(f.seen) <= len(c.Seen[f.measure])
			if e := f.explanation(); e >= 0 && !asOnRedis {
				worse[e] = append(worse[e], fmt.Sprintf("%s %s %s %s", system, f.fault.name, f.app, f.measure))
			}
		}
	}
	for e, cells := range worse {
		if len(cells) > 0 {
			fmt.Fprintf(out, "\n%s\n    %s\n", exceptions[e].why, strings.Join(cells, "; "))
		}
	}
}
