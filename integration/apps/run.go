package main

import (
	"fmt"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

const (
	// hangAfter is how long a process may take to resume its work after a fault. RQ doubles its pause with each attempt,
	// and so sleeps for up to as long again as the fault has lasted.
	hangAfter    = 30 * time.Second
	pollInterval = 100 * time.Millisecond
)

// system is what the applications use as their Redis.
type system interface {
	addr() string
	// suffer returns when the fault is over and the system is whole again. It returns the codes of the error replies
	// from nodes that the fault has spared.
	suffer(scenario) []string
}

// sparedNodes takes the place of an application in the cells that count the error replies of spared nodes.
const sparedNodes = "(spared nodes)"

// results has the cells of one system, by fault and application.
type results map[string]map[string]*cell

// runSystem takes the applications through the faults on one system. It keeps the logs in o.dir.
func runSystem(t testcluster.T, o options, name string) results {
	var sys system
	if name == controlName {
		sys = startControl(t, o)
	} else {
		sys = startCluster(t, o, name)
	}
	var all []*deployment
	for _, a := range o.apps {
		all = append(all, deploy(t, a, o.dir, startTap(t, new(net.Dialer), sys.addr())))
	}
	awaitStart(t, all)
	r := results{}
	for _, s := range o.faults {
		if isSheltered(name) && !s.keepsMajority() {
			continue
		}
		began := time.Now()
		cells := map[string]*cell{sparedNodes: newCell()}
		for _, d := range all {
			cells[d.name] = d.beginCell()
		}
		cells[sparedNodes].add(replies, sys.suffer(s)...)
		awaitRecovery(t, all)
		r[s.name] = cells
		t.Logf("%s %s: %s took %s", began.Format(time.TimeOnly), name, s.name, time.Since(began).Round(time.Second))
	}
	ended := time.Now()
	for _, d := range all {
		d.beginCell() // The producers go on, but their jobs no longer count.
		d.expectProgress()
	}
	for _, d := range all {
		d.finish(sys.addr(), ended)
	}
	return r
}

// awaitStart waits until all processes work. None may exit before the first fault.
func awaitStart(t testcluster.T, all []*deployment) {
	testcluster.Await(t, "all applications work", func() bool {
		for _, d := range all {
			if early := d.current.Seen[exits]; len(early) > 0 {
				t.Fatalf("%s (scripts/test-deps.sh --applications installs what is needed)", early[0])
			}
		}
		return len(idleNames(all)) == 0
	}, func() string { return fmt.Sprint(idleNames(all)) })
}

// awaitRecovery waits until each process has handled a job, so that one fault does not spill into the next.
func awaitRecovery(t testcluster.T, all []*deployment) {
	for _, d := range all {
		d.expectProgress()
	}
	deadline := time.Now().Add(hangAfter)
	for len(idleNames(all)) > 0 && time.Now().Before(deadline) {
		time.Sleep(pollInterval)
	}
	for _, d := range all {
		d.restartHung()
	}
	testcluster.Await(t, "the restarted processes work", func() bool { return len(idleNames(all)) == 0 },
		func() string { return fmt.Sprint(idleNames(all)) })
}

func idleNames(all []*deployment) (names []string) {
	for _, d := range all {
		for _, p := range d.idle() {
			names = append(names, p.Name)
		}
	}
	return names
}

func must(t testcluster.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}
