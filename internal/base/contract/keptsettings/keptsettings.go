// Package keptsettings is the replicated state of the settings that a cluster keeps in its log, and the rules by which
// that state changes (ADR 93). The state machine applies the rules, so they are deterministic.
//
// A node's configuration is what its file, its flags and its config-dir say. Each node reports its configuration to the
// log. An edit is a value in which a report differs from the same node's previous report. An edit waits until a
// majority of the voters have made it, and then takes effect.
//
// An edit is closed when it takes effect, or when CONFIG SET cancels it. The nodes that have not made it yet may still
// get it from the same rollout, so their next report of that value does not count. For example:
//
//	n1 restarts with maxmemory 2gb   the edit waits, with one of three voters
//	CONFIG SET maxmemory 3gb         the edit is closed for n2 and n3
//	n2 and n3 restart with 2gb       maxmemory stays at 3gb
//
// If n1 goes back to its former value instead, it has taken the edit back, and a later rollout of 2gb counts.
//
// Nodes are known by their instance, the id of the data directory. So an emptied node has no previous report.
package keptsettings

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
)

// The settings that can be kept.
const (
	Retention = "archive-retention"
	LFUDecay  = "lfu-decay-time"
	LFUFactor = "lfu-log-factor"
	MaxMemory = "maxmemory"
	EvictKeys = cachekeys.Setting
	Policy    = "maxmemory-policy"
	Samples   = "maxmemory-samples"
	Events    = "notify-keyspace-events"
)

// Names has those settings in alphabetical order. The state machine depends on the list, so a new one needs a level.
var Names = []string{Retention, LFUDecay, LFUFactor, MaxMemory, EvictKeys, Policy, Samples, Events}

// Value is a parsed value of a setting.
type Value struct {
	// Text is a valid argument of CONFIG SET.
	Text string `json:"text"`
	// Number is the size in bytes, the time in milliseconds or the count that Text stands for, or 0.
	Number int64 `json:"number,omitempty"`
	// Hidden is only set in a Report. It has the Text of each earlier line that this value overrides, as a flag does with
	// the line of a file. A newline ends each.
	Hidden string `json:"hidden,omitempty"`
}

// Uncovers reports whether a configured value has replaced another only because lines were deleted.
func (v Value) Uncovers(was Value) bool {
	return strings.Count(v.Hidden, "\n") < strings.Count(was.Hidden, "\n") && strings.Contains("\n"+was.Hidden, "\n"+v.Text+"\n")
}

// Same reports whether two values of one setting mean the same, as 7d and 168h do.
func (v Value) Same(other Value) bool {
	return v.Text == other.Text || v.Number != 0 && v.Number == other.Number
}

// Values has values by the names of their settings.
type Values map[string]Value

// Same reports whether both have the same settings, and their values mean the same.
func (v Values) Same(other Values) bool { return maps.EqualFunc(v, other, Value.Same) }

// has reports whether a setting is there, and means the same as value.
func (v Values) has(name string, value Value) bool {
	own, ok := v[name]
	return ok && own.Same(value)
}

// Conflict returns why a cluster cannot have all these values at once, or "".
func (v Values) Conflict() string { return cachekeys.Conflict(v[EvictKeys].Text, v[Policy].Text) }

// State is what the log holds. It is nil while the cluster does not keep its settings. A State never changes.
type State struct {
	// Values and Origins have all Names.
	Values  Values            `json:"values"`
	Origins map[string]Origin `json:"origins"`
	// Reports has the last report of each member, by instance.
	Reports map[string]Report `json:"reports,omitempty"`
	// Waiting has the edits that wait, each with the instances that have made it.
	Waiting []Edit `json:"waiting,omitempty"`
	// Closed has the edits that are closed, oldest first, each with the instances that have not made it yet.
	Closed []Edit `json:"closed,omitempty"`
}

// Retention returns the value of that setting. s may be nil.
func (s *State) Retention() (_ time.Duration, kept bool) {
	if s == nil {
		return 0, false
	}
	return time.Duration(s.Values[Retention].Number) * time.Millisecond, true
}

// Origin says where a value came from.
type Origin struct {
	Op Op `json:"op"`
	// By is the user who made the change, or the nodes whose configuration had the value.
	By string `json:"by,omitempty"`
	// TimeMillis is the log time of the change.
	TimeMillis int64 `json:"time_ms"`
}

// Report is a node's configuration.
type Report struct {
	// Given has the settings for which the configuration has a line or a flag.
	Given Values `json:"given,omitempty"`
	// Rewritten has what CONFIG REWRITE may have put into the node's file, and Given has not shown yet. A flag can hide
	// such a line for long.
	Rewritten Values `json:"rewritten,omitempty"`
	// Former has the values from before the changes that the cluster has not adopted from this node: edits that wait or
	// were cancelled, and what CONFIG REWRITE has written. To go back to such a value is no edit.
	Former Values `json:"former,omitempty"`
}

// Edit is a value that some nodes have got in their configuration.
type Edit struct {
	Name      string   `json:"name"`
	Value     Value    `json:"value"`
	Instances []string `json:"instances"`
}

// Votes counts the voters that have made a waiting edit.
func (e Edit) Votes(voters []string) (votes int) {
	for _, instance := range e.Instances {
		if slices.Contains(voters, instance) {
			votes++
		}
	}
	return votes
}

// Due returns the waiting edits that a majority of the voters have made. If the values would conflict, it leaves out
// the edits that cause that, and returns why.
func (s *State) Due(voters []string) (due []Edit, conflict string) {
	after := maps.Clone(s.Values)
	for _, e := range s.Waiting {
		if e.Votes(voters) > len(voters)/2 {
			due = append(due, e)
			after[e.Name] = e.Value
		}
	}
	if conflict = after.Conflict(); conflict != "" {
		due = slices.DeleteFunc(due, func(e Edit) bool { return e.Name == EvictKeys || e.Name == Policy })
	}
	return due, conflict
}
