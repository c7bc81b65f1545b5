// Package importstate has the replicated record of an import from Redis, and the steps that advance it. Both are stored
// as JSON. Package fsm applies the steps, and exports the types under the same names.
package importstate

import (
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Import describes the running import.
type Import struct {
	ImportSource
	ImportPosition
	// ID is the log index at which the import began, Step counts its entries, and By identifies the proposer of the
	// last one.
	ID   uint64 `json:"id"`
	Step uint64 `json:"step"`
	By   uint64 `json:"by"`
	// Failed counts the commands that returned an error here, and Failure describes the first. After a failure the data
	// may differ from the source's.
	Failed  uint64 `json:"failed,omitempty"`
	Failure string `json:"failure,omitempty"`
	// FailedKeys names the keys of the first failures, for people. GuessedTimes has the time series to which the source
	// has added a sample without sending its time. Both need level 15.
	FailedKeys   string    `json:"failed_keys,omitempty"`
	GuessedTimes keyFilter `json:"guessed_times,omitempty"`
}

// ImportSource says how to reach the source.
type ImportSource struct {
	Host string `json:"host"`
	Port int    `json:"port"`
	// User and Password are optional. The leader falls back to its masteruser and masterauth.
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	// TLS requires an encrypted connection to the source.
	TLS bool `json:"tls,omitempty"`
	// SkipUnsupported skips values of unsupported types, such as those of modules. It needs LevelSkips.
	SkipUnsupported bool `json:"skip_unsupported,omitempty"`
}

// ImportPosition is the progress of an import.
type ImportPosition struct {
	// ReplID and Offset are the applied position in the source's replication stream. ReplID is empty at first.
	ReplID string `json:"replid,omitempty"`
	Offset int64  `json:"offset,omitempty"`
	// DB is the database that the stream has selected.
	DB int `json:"db,omitempty"`
	// Synced is set once the full synchronization is complete. The data are not usable before that.
	Synced bool `json:"synced,omitempty"`
	// Skipped counts the skipped keys and writes, and FirstSkipped describes the first.
	Skipped      uint64 `json:"skipped,omitempty"`
	FirstSkipped string `json:"first_skipped,omitempty"`
	// Obstacle says why the writes that the source has sent after Offset cannot be applied. It needs level 16.
	Obstacle string `json:"obstacle,omitempty"`
}

// Skip records a skipped key or write.
func (p *ImportPosition) Skip(db int, key []byte, what string) {
	if p.Skipped++; p.Skipped == 1 {
		p.FirstSkipped = fmt.Sprintf("database %d, key %s: %s", db, unicode15.Quote(key, 100), what)
	}
}

// ImportStep is the header of an EntryImport's body. A step that does not match the current state is ignored.
type ImportStep struct {
	// Begin starts an import, provided that none is running, the cluster is not a shard, and the dataset is empty or
	// Replace is set. Every later step must carry the import's current ID and Step.
	Begin    *ImportSource  `json:"begin,omitempty"`
	Replace  bool           `json:"replace,omitempty"`
	ID       uint64         `json:"id,omitempty"`
	Step     uint64         `json:"step,omitempty"`
	By       uint64         `json:"by"`
	Position ImportPosition `json:"position"`
	// Source switches to a new source, such as a promoted replica of the old one. It needs LevelImports.
	Source *ImportSource `json:"source,omitempty"`
	// Flush removes all data before the commands run. End ends the import after them.
	Flush bool `json:"flush,omitempty"`
	End   bool `json:"end,omitempty"`
}
