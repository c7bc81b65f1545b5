// Package unconfirmed words and finds the warning that a backup or an export keeps if no leader had confirmed that its
// node was current. Every tool that reads such a file repeats it.
package unconfirmed

import (
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// ArchiveNode takes the place of the node in a backup that a tool has made from an archive or a data directory.
const ArchiveNode = "archive"

// Origin names the node that has written a backup.
func Origin(m *backup.Meta) string {
	if m.NodeID == ArchiveNode {
		return "its source"
	}
	if m.Cluster != "" {
		return fmt.Sprintf("node %s of shard %s", m.NodeID, slots.ShardID(m.ClusterID))
	}
	return "node " + m.NodeID
}

// Warnings returns a warning for each part of a backup that is not known to have been current.
func Warnings(m *backup.Meta) (warnings []string) {
	if m.Unconfirmed != "" {
		warnings = append(warnings, Text(Origin(m), m.Unconfirmed, m.TimeMilli))
	}
	for i := range m.Shards {
		warnings = append(warnings, Warnings(&m.Shards[i])...)
	}
	return warnings
}

// Text returns the warning for a copy of one node.
func Text(node, why string, dataMilli int64) string {
	return fmt.Sprintf("the file may lack acknowledged writes after %s, because no leader had confirmed that %s was current (%s)",
		FormatTime(dataMilli), node, why)
}

// FormatTime formats the date of a file, which is given in Unix milliseconds.
func FormatTime(milli int64) string {
	return time.UnixMilli(milli).UTC().Format("2006-01-02 15:04:05Z")
}
