package bootstrap

import "github.com/hashicorp/raft"

// MayBeAlone reports whether Raft may start on these stores with a single voter. In doubt it returns true. It reads the
// log back to the last configuration, or to the newest snapshot.
func MayBeAlone(log raft.LogStore, snapshots raft.SnapshotStore) bool {
	all, err := snapshots.List()
	if err != nil {
		return true
	}
	var newest raft.SnapshotMeta
	if len(all) > 0 {
		newest = *all[0]
	}
	index, err := log.LastIndex()
	for ; err == nil && index > newest.Index; index-- {
		var e raft.Log
		if err = log.GetLog(index, &e); err == nil && e.Type == raft.LogConfiguration {
			return !hasSeveralVoters(raft.DecodeConfiguration(e.Data))
		}
	}
	return err != nil || !hasSeveralVoters(newest.Configuration)
}

func hasSeveralVoters(c raft.Configuration) bool {
	voters := 0
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	return voters > 1
}
