package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/integration/chaos/workload"
)

// mode is an optional server configuration that must keep the same consistency guarantees.
type mode struct {
	name  string
	flags []string // server flags
	drawn bool     // unless modes are named, half of the seeds have it; all have the others
}

const (
	modeForward    = "forward"
	modeFollowers  = "linearizable-followers"
	modeStandalone = "standalone"
	modeProxy      = "proxy"
	modeZones      = "zones"
	modeGuide      = "guide"
	modeTuned      = "tuned"
)

var modes = []mode{
	{name: modeForward, flags: []string{"--follower-writes", "forward"}},
	{name: modeFollowers, flags: []string{"--follower-read-consistency", "linearizable"}},
	{name: modeStandalone},         // Some clients use the standalone port, whose flag differs from node to node.
	{name: modeProxy},              // Some clients use "redoubt proxy".
	{name: modeGuide, drawn: true}, // TLS, users and a changing password; see locksmith and fault.Options.Secured.
	{name: "lease", flags: []string{"--read-consistency", "lease"}, drawn: true},
	{name: modeZones, flags: []string{"--leader-zones", "a,b"}, drawn: true},
	{name: "small-entries", drawn: true, flags: []string{
		"--raft-max-entry-bytes", strconv.Itoa(workload.SmallEntryBytes), "--batch-entry-bytes", strconv.Itoa(workload.SmallEntryBytes / 2),
	}},
	{name: "retention", flags: []string{"--archive-retention", "30s"}, drawn: true},
	{name: modeTuned, drawn: true}, // The settings keep changing; see tuner and fault.Options.Tuned.
}

// drawModes returns the modes of a seed. Any 64 seeds in a row have all combinations.
func drawModes(seed uint64) (names []string) {
	for _, m := range modes {
		if !m.drawn || seed%2 == 1 {
			names = append(names, m.name)
		}
		if m.drawn {
			seed /= 2
		}
	}
	return names
}

// zones returns the zones over which the nodes are spread.
func (o *options) zones() []string {
	if slices.Contains(o.modes, modeZones) {
		return []string{"a", "b", "c"}
	}
	return nil
}

func modeNames() (out []string) {
	for _, m := range modes {
		out = append(out, m.name)
	}
	return out
}

// modeFlags returns the server flags for the named modes.
func modeFlags(names []string) (flags []string, err error) {
	for _, name := range names {
		i := slices.IndexFunc(modes, func(m mode) bool { return m.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown mode %q; choose from: all, none, %s", name, strings.Join(modeNames(), ", "))
		}
		flags = append(flags, modes[i].flags...)
	}
	return flags, nil
}

// anyNode reports whether every node takes writes and answers reads linearizably.
func (o *options) anyNode() bool {
	return slices.Contains(o.modes, modeForward) && slices.Contains(o.modes, modeFollowers)
}

// standalone reports whether the nodes have standalone ports. Shards serve only the proxy there.
func (o *options) standalone() bool {
	return o.proxied() || (slices.Contains(o.modes, modeStandalone) && !o.sharded())
}

// proxied reports whether a proxy runs.
func (o *options) proxied() bool { return slices.Contains(o.modes, modeProxy) }

func (o *options) secured() bool { return slices.Contains(o.modes, modeGuide) }

func (o *options) tuned() bool { return slices.Contains(o.modes, modeTuned) }
