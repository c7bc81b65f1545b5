package main

import (
	"go/types"
	"strings"
	"testing"
)

func TestKnownBreaks(t *testing.T) {
	version := func(source string) module {
		return module{"m", map[string]*types.Package{"m/p": check(t, "m/p", "package p"+source, nil)}}
	}
	const stale = ": is listed as broken, but is not, so take it off the list"
	for _, c := range []struct{ removed, list, want string }{
		{"Term int;", "", "p.Status.Term: removed"},
		{"Term int;", "# why\n\np.Status.Term # Epoch\n", ""},
		{"ID string; Term int;", "p.Status.Term", "p.Status.ID: removed"},
		{"Term int;", "p.Status", "p.Status.Term: removed\np.Status" + stale},
		{"", "p.Status.Term", "p.Status.Term" + stale},
	} {
		breaks := compare(version(released), version(strings.Replace(released, c.removed, "", 1)))
		if got := strings.Join(checkBreaks(breaks, c.list), "\n"); got != c.want {
			t.Errorf("without %q, list %q: got %q, want %q", c.removed, c.list, got, c.want)
		}
	}
}
