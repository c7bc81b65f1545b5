package command

const (
	// CallKeyspaceEvents is the internal command "keyspaceevents LETTERS", which sets notify-keyspace-events for the
	// whole cluster. Entries may have it from release.LevelKeyspaceEvents on.
	CallKeyspaceEvents = "keyspaceevents"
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
