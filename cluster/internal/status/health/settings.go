package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// peerSettings are those with which nodes accept each other. They are the only ones that matter on a witness.
var peerSettings = []string{"masterauth", "masterauth-alternate", "tls-ca-cert-file"}

// offers are the settings that give clients a port or a protection. The nodes that lack one are at fault even if they
// are the majority, as they are after two careless replacements.
var offers = []string{
	"archive-url", "archive-recipient", "maxmemory", "requirepass", "tls-port", "standalone-port", "tls-standalone-port",
	"http-api-port", "tls-http-api-port", "sentinel-port", "http-port",
}

// difference is a setting of which the nodes have several values.
type difference struct {
	name   string
	groups []group
	// dataBytes is the largest size of the data that a node has told, for maxmemory.
	dataBytes int64
}

// group is the nodes that have one value.
type group struct {
	api.Setting
	nodes []string
	// replicas counts the nodes that have Setting.OfReplica.
	replicas int
}

func (g group) isOff() bool { return g.Value == "" || g.Value == "0" }

// differences compares the settings of nodes, which it sorts by id.
func differences(nodes []*api.NodeStatus) (all []difference) {
	slices.SortFunc(nodes, func(a, b *api.NodeStatus) int { return cmp.Compare(a.ID, b.ID) })
	byName, dataBytes := map[string][]group{}, map[string]int64{}
	for _, n := range nodes {
		for name, s := range n.Settings { // An older build reports fewer.
			if n.Witness && !slices.Contains(peerSettings, name) {
				continue
			}
			if s.Secret && catchesUp(*n) { // It may lack the users, or the cluster's id, on which the hashes depend.
				continue
			}
			dataBytes[name] = max(dataBytes[name], s.DataBytes)
			groups := byName[name]
			i := slices.IndexFunc(groups, func(g group) bool { return g.Value == s.Value })
			if i < 0 {
				i, groups = len(groups), append(groups, group{Setting: s})
			}
			groups[i].nodes = append(groups[i].nodes, n.ID)
			if s.OfReplica {
				groups[i].replicas++
			}
			byName[name] = groups
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if len(byName[name]) > 1 {
			all = append(all, difference{name, byName[name], dataBytes[name]})
		}
	}
	return all
}

// isTooLow reports whether a group has a limit that the data exceed. A full cache hovers around its limit, so a small
// excess does not count.
func (d difference) isTooLow(g group) bool {
	limit, _ := strconv.ParseInt(g.Value, 10, 64) // What is no number is no limit.
	return limit > 0 && limit < d.dataBytes-d.dataBytes/100
}

// norm returns the group that the others should follow: the largest that has room for the data, or the leader's among
// equals. In Redis's usual setup the replicas' files lack most settings, so they do not outvote the master's.
func (d difference) norm(leader string) group {
	weight := func(g group) int {
		switch {
		case d.isTooLow(g):
			return -1
		case g.isOff() && slices.Contains(offers, d.name):
			return 0
		case g.replicas == len(g.nodes):
			return 1
		case slices.Contains(g.nodes, leader):
			return 2*len(g.nodes) + 1
		}
		return 2 * len(g.nodes)
	}
	return slices.MaxFunc(d.groups, func(a, b group) int { return weight(a) - weight(b) })
}

// describe returns the finding for the nodes of a group that departs from the norm.
func (d difference) describe(g, norm group) finding.Finding {
	others := strings.Join(norm.nodes, ", ")
	text := fmt.Sprintf("it differs from %s in %s", others, d.name)
	if g.isOff() {
		text = fmt.Sprintf("it has no %s, unlike %s", d.name, others)
	}
	if d.name == "auto-finalize-upgrade" && g.Value == "no" { // An operator may have set it a moment ago, on our advice.
		text = fmt.Sprintf("it has %s no, unlike %s, which holds an upgrade back. Leave that while you need a rollback. "+
			"Afterwards", d.name, others)
		return finding.Finding{Topic: finding.Settings, Text: text + " " + d.remedy(norm)}
	}
	return finding.Finding{Topic: finding.Settings, Text: text + ": " + d.remedy(norm)}
}

func (d difference) remedy(norm group) string {
	value := cmp.Or(norm.FileText, norm.Value, `""`)
	switch {
	case d.name == keptsettings.Password && norm.Lasts:
		return fmt.Sprintf("run `%s` with the password that is to hold for the cluster", config.SetCommand(d.name, "PASSWORD"))
	case d.name == keptsettings.Users:
		return "give all nodes the same user lines or aclfile, and the same requirepass"
	case norm.Secret: // In the middle of a rotation, the majority may have the secret that is being retired.
		return "give all nodes the current value"
	case !config.IsMutable(d.name):
		return fmt.Sprintf("put `%s %s` into its file, and restart it", d.name, value)
	case d.isTooLow(norm):
		return fmt.Sprintf("the data take %s, which is more than any node's limit, so set a higher one with `redoubt cluster config set`",
			terminal.FormatBytes(d.dataBytes))
	}
	argument := value
	if norm.Value == "" {
		argument = ""
	}
	advice := fmt.Sprintf("run `%s`", config.SetCommand(d.name, argument))
	if !norm.Lasts {
		advice += fmt.Sprintf("; to make that last, put `%s %s` into the nodes' files", d.name, value)
	}
	return advice
}

// evaluateSettings lists the settings in which the members differ.
func evaluateSettings(out *api.ClusterStatus, nodes []*api.NodeStatus) {
	for _, d := range differences(nodes) {
		listed := api.SettingDifference{Name: d.name}
		for i, g := range d.groups {
			if g.Secret && g.Value != "" {
				g.Value = fmt.Sprintf("(hidden value %d)", i+1)
			}
			listed.Values = append(listed.Values, api.SettingValue{Value: g.Value, Nodes: g.nodes})
		}
		out.Differences = append(out.Differences, listed)
	}
}
