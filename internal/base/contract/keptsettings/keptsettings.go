// Package keptsettings is the replicated state of the settings and the password that a cluster keeps in its log, and
// the rules by which that state changes (ADR 93). The state machine applies the rules, so they are deterministic.
//
// A node's configuration is what its file, its flags and its config-dir say. Each node reports its configuration to the
// log. A value becomes the cluster's in one of four ways:
//
//   - The node that creates the cluster has it.
//   - An operator sets it.
//   - The cluster has no value yet, as after an upgrade, and all members use the same.
//   - A voter's report changes to it, and a majority of the voters have it. That is an edit.
//
// CONFIG SET overrules the values that the nodes' configurations have at that moment, for as long as any node has them.
// So the rest of a rollout cannot undo it:
//
//	n1 restarts with maxmemory 2gb   the edit waits, with one of three voters
//	CONFIG SET maxmemory 3gb         2gb is overruled
//	n2 and n3 restart with 2gb       maxmemory stays at 3gb
//
// Nodes are known by their instance, the id of the data directory. So an emptied node has no previous report, and makes
// no edit.
package keptsettings

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
)

// The settings that other packages read from the log.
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

// Names has the settings that a cluster keeps, in alphabetical order. The state machine depends on the list, so a new
// one needs a level.
var Names = []string{
	"acl-pubsub-default", "active-expire-enabled", Retention, "busy-reply-threshold", "client-output-buffer-limit",
	"client-query-buffer-limit", "cluster-enforce-slots", LFUDecay, LFUFactor, MaxMemory, "maxmemory-clients", EvictKeys,
	Policy, Samples, "min-replicas-max-lag", "min-replicas-to-write", Events, "proto-max-bulk-len", "redis-version",
	"script-max-steps", "sentinel-master-name", "tcp-keepalive", "timeout", "tracking-table-max-keys",
}

// Two more values follow the same rules. The Text of each is a hash, or "" if there is nothing to hash.
const (
	// Password is requirepass.
	Password = "requirepass"
	// Users stands for the "user" lines or the aclfile. It says whose users the log may take while it has none.
	Users = "users"
)

// All has Names, Password and Users.
var All = append(slices.Clip(Names), Password, Users)

// Value is a parsed value of a setting.
type Value struct {
	// Text is a valid argument of CONFIG SET.
	Text string `json:"text"`
	// Number is the size in bytes, the time in milliseconds or the count that Text stands for, or 0.
	Number int64 `json:"number,omitempty"`
	// Hidden is only set in a Report. It has the Text of each earlier line that this value overrides, as a flag does with
	// the line of a file. A newline ends each.
	Hidden string `json:"hidden,omitempty"`
	// Default is only set in a Report, for a setting that has no line and no flag.
	Default bool `json:"default,omitempty"`
}

// Uncovers reports whether a configured value has replaced another only because lines were deleted.
func (v Value) Uncovers(was Value) bool {
	return strings.Count(v.Hidden, "\n") < strings.Count(was.Hidden, "\n") && strings.Contains("\n"+was.Hidden, "\n"+v.Text+"\n")
}

// Same reports whether two values of one setting mean the same, as 7d and 168h do.
func (v Value) Same(other Value) bool {
	return v.Text == other.Text || v.Number != 0 && v.Number == other.Number
}

// SameLine is Same for configured values. A line that spells out the default differs from no line, so that adding it is
// an edit. Two defaults do not differ, so that no upgrade is one.
func (v Value) SameLine(other Value) bool {
	return v.Default == other.Default && (v.Default || v.Same(other))
}

func (v Value) plain() Value { return Value{Text: v.Text, Number: v.Number} }

// Values has values by the names of their settings.
type Values map[string]Value

// Same reports whether both have the same settings, and their values mean the same.
func (v Values) Same(other Values) bool { return maps.EqualFunc(v, other, Value.Same) }

// has reports whether a setting is there, and means the same as value.
func (v Values) has(name string, value Value) bool {
	own, ok := v[name]
	return ok && own.Same(value)
}

func (v Values) areAmong(names []string) bool {
	for name := range v {
		if !slices.Contains(names, name) {
			return false
		}
	}
	return true
}

// Only returns those of the values that are named.
func (v Values) Only(names ...string) Values {
	some := Values{}
	for _, name := range names {
		if value, ok := v[name]; ok {
			some[name] = value
		}
	}
	return some
}

// Conflict returns why a cluster cannot have all these values at once, or "".
func (v Values) Conflict() string {
	if policy, ok := v[Policy]; ok {
		return cachekeys.Conflict(v[EvictKeys].Text, policy.Text)
	}
	return ""
}

// State is what the log holds. It is nil only below level 19. A State never changes.
type State struct {
	// Always is set from level 19 on, where the cluster has no choice.
	Always bool `json:"always,omitempty"`
	// Values and Origins lack the settings on which the members have not agreed yet. Each node uses its own value of
	// those.
	Values  Values            `json:"values"`
	Origins map[string]Origin `json:"origins"`
	// Reports has the last report of each member, by instance.
	Reports map[string]Report `json:"reports,omitempty"`
	// Overruled has the configured values to which no edit leads, because CONFIG SET has come after them.
	Overruled map[string][]Value `json:"overruled,omitempty"`
	Access    Access             `json:"access,omitzero"`

	// Waiting and Closed belong to level 18. Waiting has the edits that wait, each with the instances that have made it.
	Waiting []Edit `json:"waiting,omitempty"`
	// Closed has the edits that are closed, oldest first, each with the instances that have not made it yet.
	Closed []Edit `json:"closed,omitempty"`
}

// Kept returns the cluster's value of a setting, if it has one. s may be nil.
func (s *State) Kept(name string) (_ Value, kept bool) {
	if s == nil {
		return Value{}, false
	}
	value, kept := s.Values[name]
	return value, kept
}

// Retention returns the value of that setting. s may be nil.
func (s *State) Retention() (_ time.Duration, kept bool) {
	value, kept := s.Kept(Retention)
	return time.Duration(value.Number) * time.Millisecond, kept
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
	// Given has the configured value of each setting. A report of level 18 lacks those that have no line and no flag.
	Given Values `json:"given,omitempty"`
	// Own has the values that the node uses of the settings that the cluster does not keep yet.
	Own Values `json:"own,omitempty"`
	// Replica is set if the node has replicaof. Its password and its users are then its own affair.
	Replica bool `json:"replica,omitempty"`
	// Edits has the settings whose value in Given is an edit that has not taken effect.
	Edits map[string]EditKind `json:"edits,omitempty"`
	// Rewritten has what CONFIG REWRITE may have put into the node's file, and Given has not shown yet. A flag can hide
	// such a line for long.
	Rewritten Values `json:"rewritten,omitempty"`
	// Former has the values that CONFIG REWRITE has replaced. Ansible puts those back, so they stay overruled.
	Former Values `json:"former,omitempty"`
}

// Configured returns the node's configured value of a setting.
func (r Report) Configured(name string) Value {
	value, given := r.Given[name]
	value.Default = value.Default || !given
	return value
}

// Complete reports whether the node has reported at level 19.
func (r Report) Complete() bool { return len(r.Given) == len(All) }

// EditKind says how a node has got a value.
type EditKind string

// A value is Written in a line, or is what is left after a line was Deleted.
const (
	Written EditKind = "written"
	Deleted EditKind = "deleted"
)

// Edit is a value that some nodes have got in their configuration.
type Edit struct {
	Name      string   `json:"name"`
	Value     Value    `json:"value"`
	Instances []string `json:"instances"`
}

// Votes counts the voters that have the value of an edit.
func (e Edit) Votes(voters []string) (votes int) {
	for _, instance := range e.Instances {
		if slices.Contains(voters, instance) {
			votes++
		}
	}
	return votes
}

// Nodes lists the node ids of the edit's instances, given those of the members.
func (e Edit) Nodes(members map[string]string) string {
	var ids []string
	for _, instance := range e.Instances {
		ids = append(ids, cmp.Or(members[instance], "a former member"))
	}
	slices.Sort(ids)
	return strings.Join(ids, ", ")
}
