package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/app/tools/unconfirmed"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// A node says in its backup whether a leader has confirmed that its data are current, and its word counts, because it
// needs no permission of the user's. The tool seeks that proof too, before the copy. This waits through an election,
// and is the only proof for an export.

// briefPatience is how long a copy waits for proof if it can do without. After a disaster none will come.
const briefPatience = 2 * time.Second

// proof is the result of Admin.CurrentIndex.
type proof struct {
	index uint64
	err   error
}

// seekProof must precede the copy.
func seekProof(ctx context.Context, a *clusterclient.Admin, addr string, o Options) proof {
	patience := clusterclient.LeaderTimeout
	if o.Accepted[safeguard.RecentWrites] {
		patience = briefPatience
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

// checkConfirmed refuses the backup of a node that may be behind, before a byte of it replaces a better file.
func (o Options) checkConfirmed(m *backup.Meta) error {
	if !m.Confirmed && m.Unconfirmed == "" { // Only an old release says neither.
		return fmt.Errorf("%s: %s", unconfirmed.Origin(m), release.AdviceOlder)
	}
	if !o.Accepted[safeguard.RecentWrites] && m.Unconfirmed != "" {
		return errUnconfirmed(unconfirmed.Origin(m), m.Unconfirmed)
	}
	return nil
}

func errUnconfirmed(node, why string) error {
	return safeguard.RecentWrites.Refusal(
		fmt.Sprintf("no leader has confirmed that %s is current (%s), so its copy may lack acknowledged writes", node, why))
}

func warnIfUnconfirmed(ui *terminal.UI, m *backup.Meta) {
	for _, text := range unconfirmed.Warnings(m) {
		ui.Warnf("%s", text)
	}
}
