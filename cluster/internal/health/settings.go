package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
)

// evaluateSettings lists the settings in which the members that may lead differ. A difference is no problem in itself,
// since every rolling change of a setting passes through one.
func evaluateSettings(out *api.ClusterStatus, answers []*api.NodeStatus) {
	var nodes []*api.NodeStatus
	names := map[string]bool{}
	for _, a := range answers {
		if a == nil {
			continue
		}
		if m, _ := out.Member(a.ID); !m.Witness {
			nodes = append(nodes, a)
			for name := range a.Settings {
				names[name] = true
			}
		}
	}
	slices.SortFunc(nodes, func(a, b *api.NodeStatus) int { return cmp.Compare(a.ID, b.ID) })
	for _, name := range slices.Sorted(maps.Keys(names)) {
		d := api.SettingDifference{Name: name, Values: valuesOf(name, nodes)}
		if len(d.Values) < 2 {
			continue
		}
		out.Differences = append(out.Differences, d)
		if (name == "archive-recipient" || name == "archive-retention") && out.Archive != nil &&
			out.Level < uint32(fsm.LevelArchiveSettings) {
			out.Problems = append(out.Problems, fmt.Sprintf(
				"the nodes differ in %s, and until the upgrade is final each leader follows its own", name))
		}
	}
}

// valuesOf groups the nodes by their value of a setting. It leaves out those whose build does not report it.
func valuesOf(name string, nodes []*api.NodeStatus) (out []api.SettingValue) {
	var seen []api.Setting
	for _, n := range nodes {
		s, reported := n.Settings[name]
		if !reported {
			continue
		}
		i := slices.Index(seen, s)
		if i < 0 {
			i, seen = len(seen), append(seen, s)
			if s.Secret && s.Value != "" {
				s.Value = fmt.Sprintf("(hidden value %d)", i+1)
			}
			out = append(out, api.SettingValue{Value: s.Value})
		}
		out[i].Nodes = append(out[i].Nodes, n.ID)
	}
	return out
}
