package join

import (
	"bytes"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/archive"
)

// hasUnsharedWrites reports whether the quarantined data may have writes that the cluster lacks. They have none if
// the last write in their log, or a later entry, is also in the cluster's.
func (m *Member) hasUnsharedWrites() bool {
	unshared := true // A snapshot cannot be compared.
	err := storage.WithView(storage.QuarantinePath(m.dir.Path()), func(v *storage.View) error {
		return v.Log(0, func(old storage.LogEntry) bool {
			var own raft.Log
			if old.Type != raft.LogCommand { // Raft's own entries are too much alike.
				return true
			}
			if m.dir.Log().GetLog(old.Index, &own) == nil && own.Term == old.Term && bytes.Equal(own.Data, old.Data) {
				unshared = false
			} else if len(archive.Entry{Data: old.Data}.Units()) > 0 {
				unshared = true
			}
			return true
		})
	})
	return unshared || err != nil
}
