// Package clusterconfig compares and changes the settings of all nodes with CONFIG GET and CONFIG SET. It stores
// nothing: the nodes' files hold the values, or the cluster's log (ADR 93). No result or error has the value of a
// secret, nor its hash.
package clusterconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/text/glob"
)

type node struct {
	name, addr, shard string
	member            cluster.MemberStatus
	status            *cluster.ClusterStatus // of its shard
	// refusesLogin is set by Change. Until a cluster keeps its password, each node may have another.
	refusesLogin bool
}

// listNodes returns the members of all shards, with the leader of each after its followers. It leaves out the shards
// that refuse the login, and names them in refusals.
func listNodes(ctx context.Context, a *clusterclient.Admin) (nodes []node, refusals, err error) {
	o, err := clusteradmin.FetchOverview(ctx, a)
	switch {
	case err != nil:
		return nil, nil, err
	case len(o.Members) == 0:
		return nil, nil, fmt.Errorf("the node at %s is not in a cluster", a.Addr)
	case !o.Sharded:
		clusterclient.KeepReaching(o.ClusterStatus, a.Addr)
		o.Shards = []clusteradmin.ShardOverview{{Status: o.ClusterStatus}}
	case len(o.Shards) == 0:
		return nil, nil, errors.New(strings.Join(o.ShardProblems, "; "))
	}
	for _, s := range o.Shards {
		if s.Status == nil {
			failure := fmt.Errorf("shard %.8s: %s", s.Shard, s.Error)
			if !s.RefusesLogin {
				return nil, nil, failure
			}
			refusals = errors.Join(refusals, failure)
			continue
		}
		add := func(m cluster.MemberStatus) {
			nodes = append(nodes, node{name: clusteradmin.NodeName(s.Shard, m.ID), addr: m.RespAddr, shard: s.Shard, member: m, status: s.Status})
		}
		for _, m := range s.Status.Members {
			if m.ID != s.Status.LeaderID {
				add(m)
			}
		}
		if m, ok := s.Status.Leader(); ok {
			add(m)
		}
	}
	return nodes, refusals, nil
}

// Report has the values of some settings, each with the nodes that have it.
type Report struct {
	Nodes    []string                    `json:"nodes"`
	Settings []cluster.SettingDifference `json:"settings"`
	// Failures names each node that is not among Nodes, with the reason.
	Failures []string `json:"failures,omitempty"`
	// Kept has the values that the logs keep, and Waiting describes the edits of them that wait.
	Kept    []Kept   `json:"kept,omitempty"`
	Waiting []string `json:"waiting,omitempty"`
	// Unagreed names the settings that some log does not keep yet, because the nodes have not agreed on them.
	Unagreed []string `json:"unagreed,omitempty"`

	shardOf map[string]string // by node
}

// individual are the settings that tell a node from the others.
var individual = []string{
	"node-id", "bind", "resp-addr", "resp-advertise", "raft-addr", "raft-advertise", "replica-announce-ip",
	"cluster-announce-ip", "cluster-announce-hostname", "cluster-announce-human-nodename", "replicaof", "http-bind",
	"bind-source-addr",
}

// IsIndividual reports whether a setting is a name or an address of one node.
func IsIndividual(name string) bool { return slices.Contains(individual, name) }

// Differences returns the settings on which the nodes differ, apart from their names and addresses. Of the kept values
// it leaves out the defaults that nobody has chosen.
func Differences(ctx context.Context, a *clusterclient.Admin) (*Report, error) {
	r, err := Get(ctx, a, []string{"*"})
	if err != nil {
		return nil, err
	}
	r.Settings = slices.DeleteFunc(r.Settings, func(s cluster.SettingDifference) bool {
		return len(s.Values) < 2 || IsIndividual(s.Name) || s.Name == "join" && !r.splitsAShard(s)
	})
	r.Kept = slices.DeleteFunc(r.Kept, func(k Kept) bool { return k.isUntouched })
	return r, nil
}

// splitsAShard reports whether the nodes of one shard differ in a setting.
func (r *Report) splitsAShard(s cluster.SettingDifference) bool {
	valueOf := map[string]string{}
	for _, v := range s.Values {
		for _, node := range v.Nodes {
			shard := r.shardOf[node]
			if other, seen := valueOf[shard]; seen && other != v.Value {
				return true
			}
			valueOf[shard] = v.Value
		}
	}
	return false
}

// Get returns the settings that match any of the patterns.
func Get(ctx context.Context, a *clusterclient.Admin, patterns []string) (*Report, error) {
	names := matchingNames(patterns)
	if len(names) == 0 {
		return nil, fmt.Errorf("no setting matches %s", strings.Join(patterns, " or "))
	}
	nodes, refusals, err := listNodes(ctx, a)
	if err = cmp.Or(err, refusals); err != nil {
		return nil, err
	}
	r, settingsOf := &Report{shardOf: map[string]string{}}, map[string]map[string]string{}
	keepsPassword := map[string]bool{} // by shard
	for _, shard := range byShard(nodes) {
		// A shard that does not answer here has its nodes among the failures below.
		if view, _ := viewOf(ctx, a, shard); view != nil && view.State != nil {
			r.addKept(shard, view, names)
			_, keepsPassword[shard[0].shard] = view.State.Kept(keptsettings.Password)
		}
	}
	slices.SortFunc(nodes, func(a, b node) int { return strings.Compare(a.name, b.name) })
	for _, n := range nodes {
		settings, err := n.settings(ctx, a, names)
		if err != nil {
			r.Failures = append(r.Failures, n.name+": "+err.Error())
			continue
		}
		if password, asked := settings[keptsettings.Password]; asked {
			settings[keptsettings.Password] = hashOfShown(password, keepsPassword[n.shard])
		}
		r.Nodes = append(r.Nodes, n.name)
		r.shardOf[n.name] = n.shard
		settingsOf[n.name] = settings
	}
	for _, name := range names {
		r.add(name, settingsOf)
	}
	return r, nil
}

func (n node) settings(ctx context.Context, a *clusterclient.Admin, names []string) (map[string]string, error) {
	if err := a.VerifyMember(ctx, n.status, n.member); err != nil {
		return nil, err
	}
	reply, err := a.Inspect(ctx, n.addr, append([]string{"CONFIG", "GET"}, names...)...)
	return reply.Fields(), err
}

// matchingNames leaves out aliases, and the settings without effect unless they are named.
func matchingNames(patterns []string) (names []string) {
	for _, pattern := range patterns {
		for _, pair := range config.New().Get(pattern) {
			if s, _ := config.Lookup(pair[0]); s.NoEffect == "" || !glob.HasMeta(pattern) {
				names = append(names, s.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// add groups the nodes by their value of a setting. A node whose build lacks it behaves as with the default.
func (r *Report) add(name string, settingsOf map[string]map[string]string) {
	setting, _ := config.Lookup(name)
	var groups []cluster.SettingValue
	for _, node := range r.Nodes {
		value, known := settingsOf[node][name]
		if !known {
			value = setting.Default
		}
		i := slices.IndexFunc(groups, func(g cluster.SettingValue) bool { return g.Value == value })
		if i < 0 {
			i = len(groups)
			groups = append(groups, cluster.SettingValue{Value: value})
		}
		groups[i].Nodes = append(groups[i].Nodes, node)
	}
	for i := range groups {
		if setting.Sensitive && groups[i].Value != "" {
			groups[i].Value = fmt.Sprintf("(hidden value %d)", i+1)
		}
	}
	r.Settings = append(r.Settings, cluster.SettingDifference{Name: name, Values: groups})
}
