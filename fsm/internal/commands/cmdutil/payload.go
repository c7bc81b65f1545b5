package cmdutil

import (
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// OpenPayload resets in to read the output of DUMP or FUNCTION DUMP. It returns false if the checksum is wrong, or if
// the cluster's level does not know the version.
func OpenPayload(tx *engine.Tx, in *rdb.Reader, payload []byte) bool {
	if tx.HasLevel(release.Level130) {
		return in.OpenPayloadV17(payload)
	}
	if tx.HasLevel(release.Level070) {
		return in.OpenPayloadV15(payload)
	}
	if tx.HasLevel(release.LevelNewerPayloads) {
		return in.OpenNewerPayload(payload)
	}
	return in.OpenPayload(payload)
}
