package command

import "github.com/redoubtdb/redoubt/internal/base/release"

const (
	// CallKeyspaceEvents is the internal command "keyspaceevents LETTERS", which sets notify-keyspace-events for the
	// whole cluster. LevelKeyspaceEvents is the cluster level from which entries may have it.
	CallKeyspaceEvents  = "keyspaceevents"
	LevelKeyspaceEvents = release.Level050
	// OwnKeyspaceEvents stands for the letters if every node is to use its own setting again.
	OwnKeyspaceEvents = "default"
)

// KeyspaceEvents is the cluster's value of notify-keyspace-events. It is zero if that was never set. Snapshots hold it
// as JSON.
type KeyspaceEvents struct {
	Letters string `json:"letters"`
	// Index is that of the entry that set it.
	Index uint64 `json:"index"`
}
