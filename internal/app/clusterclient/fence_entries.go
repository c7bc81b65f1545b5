package clusterclient

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// FenceRecovery continues the entries of a recovery, of which the first is the recover entry, so that the new cluster
// is fenced even if its log ends before it became a shard. table is the survivor's saved routing table, or nil.
//
// The added entries observe a report that only names the table's shards, and then fence. The report claims nothing and
// answers no fence, and a log that has seen a real one from that shard ignores it.
func FenceRecovery(entries []*raft.Log, table []byte) ([]*raft.Log, error) {
	header, body, err := fsm.DecodeEntry(entries[0].Data)
	if err != nil {
		return nil, err
	}
	var recovery fsm.Recovery
	if err := json.Unmarshal(body, &recovery); err != nil {
		return nil, err
	}
	report, err := reportOfTable(table, slots.ShardID(recovery.ClusterID))
	if err != nil || report == nil {
		return entries, err
	}
	for _, step := range []slots.Step{
		{Op: slots.OpObserve, Report: report},
		{Op: slots.OpFence, Incarnation: recovery.Incarnation},
	} {
		data, err := fsm.AppendSlots(fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntrySlots, Time: header.Time}), step)
		if err != nil {
			return nil, err
		}
		last := entries[len(entries)-1]
		entries = append(entries, &raft.Log{Index: last.Index + 1, Term: last.Term, Type: raft.LogCommand, Data: data})
	}
	return entries, nil
}

// reportOfTable returns a report in the name of another shard that lists self and the rest, or nil if there is none.
func reportOfTable(table []byte, self string) (*slots.Report, error) {
	if len(table) == 0 {
		return nil, nil
	}
	var saved struct { // See cluster/shard/save.go.
		Cluster string            `json:"cluster"`
		Infos   []slots.ShardInfo `json:"pages"`
	}
	if err := json.Unmarshal(table, &saved); err != nil {
		return nil, fmt.Errorf("read the saved routing table: %w", err)
	}
	var others []string
	for _, info := range saved.Infos {
		if info.Shard != self && !info.Removed {
			others = append(others, info.Shard)
		}
	}
	if len(others) == 0 {
		return nil, nil
	}
	slices.Sort(others)
	report := &slots.Report{Cluster: saved.Cluster, Shard: others[0], Peers: map[string]slots.Peer{self: {}}}
	for _, id := range others[1:] {
		report.Peers[id] = slots.Peer{}
	}
	return report, nil
}
