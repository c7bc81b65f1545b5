package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload"
)

// control is a negative control: a run with a deliberate defect in the cluster or clients that must be detected.
type control struct {
	name  string
	flags []string // server flags
	// minutes, faults and workloads are defaults that the command line can override.
	minutes           float64
	faults, workloads []string
	// delay is the delay before the first fault.
	delay    time.Duration
	sabotage func(*workload.Options)
}

var controls = []control{
	{
		name:  "stale-reads", // Clients read from any node, and nodes answer from local state.
		flags: []string{"--read-consistency", "stale", "--follower-read-consistency", "local"}, minutes: 0.5,
		faults: []string{"pause", "kill9-leader"}, workloads: []string{"register"},
		sabotage: func(o *workload.Options) { o.StaleReads = true },
	},
	{
		name:  "no-fsync", // writes are acknowledged before they are on disk
		flags: []string{"--lose-acknowledged-writes", "--appendfsync", "no"}, minutes: 0.7,
		faults: []string{"power-cut-all"}, workloads: []string{"register", "counter", "append"},
		delay: 15 * time.Second, // Wait for snapshots, which are always synced. Without one, everything is lost.
	},
	{
		name: "retry-unknown", minutes: 0.7, // Clients treat an unknown outcome as a refusal.
		faults: []string{"partition-clients", "kill9-leader", "pause-leader"}, workloads: []string{"counter", "append"},
		sabotage: func(o *workload.Options) { o.RetryUnknown = true },
	},
	{
		name: "drop-record", minutes: 0.3, // The consumers of the feed miss one record without an error.
		faults: []string{"transfer"}, workloads: []string{"feed", "counter"},
		sabotage: func(o *workload.Options) { o.DropRecord = true },
	},
}

func controlNames() []string {
	var out []string
	for _, c := range controls {
		out = append(out, c.name)
	}
	return out
}

func (o *options) selectedControl() *control {
	i := slices.IndexFunc(controls, func(c control) bool { return c.name == o.control })
	if i < 0 {
		return nil
	}
	return &controls[i]
}

// applyControl applies the control's defaults to the flags that were not set.
func (o *options) applyControl(set map[string]bool) error {
	if o.control == "" {
		return nil
	}
	c := o.selectedControl()
	if c == nil {
		return fmt.Errorf("unknown control %q; choose from: %s", o.control, strings.Join(controlNames(), ", "))
	}
	o.flags = c.flags
	if !set["minutes"] {
		o.minutes = c.minutes
	}
	if !set["faults"] {
		o.faults = c.faults
	}
	if !set["workloads"] {
		o.workloads = c.workloads
	}
	return nil
}
