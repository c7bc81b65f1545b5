package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/unconfirmed"
)

// A node says in its backup whether a leader has confirmed that its data are current, and its word counts, because it
// needs no permission of the user's. The tool seeks that proof too, before the copy. This waits through an election,
// and is the only proof for an export, and for the backup of a node before 1.0.0.

// briefPatience is how long a copy waits for proof if it can do without. After a disaster none will come.
const briefPatience = 2 * time.Second

// proof is the result of Admin.CurrentIndex.
type proof struct {
	index uint64
	err   error
}

// seekProof must precede the copy.
func seekProof(ctx context.Context, a *clusterclient.Admin, addr string, o Options) proof {
	patience := briefPatience
	if o.RequireLeader {
		patience = clusterclient.LeaderTimeout
	}
	index, err := a.CurrentIndex(ctx, addr, patience)
	return proof{index, err}
}

// doubt returns why a copy at a log index is not known to be current, or nil.
func (p proof) doubt(index uint64) error {
	if p.err == nil && index < p.index {
		return fmt.Errorf("the copy is of log index %d, and the leader was at %d", index, p.index)
	}
	return p.err
}

// needsMark reports whether a backup is in doubt, and comes from a node that is too old to say anything about that.
func needsMark(m *backup.Meta, doubt error) bool {
	return doubt != nil && !m.Confirmed && m.Unconfirmed == ""
}

// markUnconfirmed notes the doubt in the metadata of a BackupReader, and dates them by the data.
func markUnconfirmed(m *backup.Meta, doubt error) {
	m.Unconfirmed, m.TimeMilli = doubt.Error(), min(m.TimeMilli, m.LogTimeMilli)
}

// checkConfirmed enforces RequireLeader for the backup of one node.
func (o Options) checkConfirmed(m *backup.Meta) error {
	if o.RequireLeader && m.Unconfirmed != "" {
		return errUnconfirmed(unconfirmed.Origin(m), m.Unconfirmed)
	}
	return nil
}

func errUnconfirmed(node, why string) error {
	return fmt.Errorf("--require-leader: no leader has confirmed that %s is current (%s)", node, why)
}

func warnIfUnconfirmed(ui *terminal.UI, m *backup.Meta) {
	for _, text := range unconfirmed.Warnings(m) {
		ui.Warnf("%s", text)
	}
}
