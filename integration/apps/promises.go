package main

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// The promise is that every count of a cluster is zero. An exception says where it need not be, and why. The verdict
// does not depend on the control's counts, which vary from run to run. No exception applies to a sheltered system.
type exception struct {
	measures []measure
	// apps are the beginnings of the applications' names. None means all applications, but not the spared nodes.
	apps   []string
	faults func(scenario) bool
	// only, if set, is a pattern that the description of an occurrence must match.
	only string
	// proxied, if set, has those of the faults in which the exception also applies behind "redoubt proxy".
	proxied func(scenario) bool
	why     string
}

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

func (e exception) covers(system string, f finding, description string) bool {
	if isProxied(system) && (e.proxied == nil || !e.proxied(f.fault)) {
		return false
	}
	named := slices.ContainsFunc(e.apps, func(prefix string) bool { return strings.HasPrefix(f.app, prefix) })
	implied := len(e.apps) == 0 && f.app != sparedNodes
	inScope := (named || implied) && slices.Contains(e.measures, f.measure) && e.faults(f.fault)
	return inScope && regexp.MustCompile(e.only).MatchString(description)
}

// explain returns the indexes of the exceptions that cover the occurrences, and the occurrences that none covers.
func (f finding) explain(system string) (used []int, unexplained []string) {
	for _, description := range f.seen {
		i := slices.IndexFunc(exceptions, func(e exception) bool { return e.covers(system, f, description) })
		if i < 0 || isSheltered(system) {
			unexplained = append(unexplained, description)
		} else if !slices.Contains(used, i) {
			used = append(used, i)
		}
	}
	return used, unexplained
}

// brokenPromises returns an error for each finding that no exception covers.
func brokenPromises(o options, system string, r results) (errs []error) {
	for _, f := range r.findings(o) {
		if _, rest := f.explain(system); len(rest) > 0 {
			errs = append(errs, fmt.Errorf("%s %s %s: %s %d (%s)",
				system, f.fault.name, f.app, f.measure, len(rest), condense(rest)[0]))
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
			if c != nil && len(f.seen) <= len(c.Seen[f.measure]) {
				continue
			}
			used, _ := f.explain(system)
			for _, e := range used {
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
