// Package allshards carries out commands on every shard (docs/adr/0053): Search for reads, and Definer for those
// that define indexes or change feeds. Requests and answers travel as JSON, and builds that lack a field ignore it. A
// refusal is the text of an error reply.
package allshards

import (
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Answer is what a shard has made of a Query or a Call.
type Answer struct {
	Share command.SearchShare `json:"share,omitzero"`
	// KeptBytes, unless it is 0, is the size of Share.Data, which the leader has kept because it exceeds a frame.
	KeptBytes int `json:"kept_bytes,omitempty"`
	// Refusal is in bytes, because it may quote some that are not UTF-8.
	Refusal []byte `json:"refusal,omitempty"`
	// Differs is set if FT.CREATE has met an index of that name with another definition. Unchanged is set if the shard
	// was equal to Call.Follow already.
	Differs   bool `json:"differs,omitempty"`
	Unchanged bool `json:"unchanged,omitempty"`
	// Count is the reply of a change that counts words. Vocabulary is always set in the answer to a check. Without
	// that flag, a node of 1.2.0 would refuse changes of synonyms, dictionaries and feeds.
	Count      int64 `json:"count,omitempty"`
	Vocabulary bool  `json:"vocabulary,omitempty"`
	// Position is where the shard has logged the command as the client sent it, for the audit trail.
	Position callnotes.Position `json:"position,omitzero"`
	// Peers are the other shards that the shard's log had when it answered a Call.
	Peers []string `json:"peers,omitempty"`
}

var errNoTable = errors.New("this node does not know the other shards yet")

const (
	// patience is how long a command is repeated, which rides out an election or a hand-over of slots.
	patience = 5 * time.Second
	pauseMin = 2 * time.Millisecond
	pauseMax = 100 * time.Millisecond
)

// retry repeats try until it returns nil, or until the pauses add up to patience.
func retry(ctx context.Context, try func() error) error {
	began := time.Now()
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		if err := try(); err == nil || time.Since(began) > patience || !tick.Sleep(ctx, pause) {
			return err
		}
	}
}
