package clusteradmin

import "fmt"

// FormerData returns a warning for each folder of former data that a node of any shard keeps.
func (o *Overview) FormerData() (warnings []string) {
	shards := o.Shards
	if len(shards) == 0 {
		shards = []ShardOverview{{Status: o.ClusterStatus}}
	}
	for _, s := range shards {
		if s.Status == nil {
			continue
		}
		for _, m := range s.Status.Members {
			for _, k := range m.Kept {
				warnings = append(warnings, fmt.Sprintf("node %s at %s keeps former data in %s, because %s; see docs/operate/DISASTER.md",
					m.ID, m.RespAddr, k.Path, k.Why))
			}
		}
	}
	return warnings
}
