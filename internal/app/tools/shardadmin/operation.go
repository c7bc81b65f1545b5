package shardadmin

import (
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Operation is one change to the shards. Its exported methods print a plan, ask for confirmation and carry the plan
// out. They return a sentence that describes the result. They take a shard's name as Find does.
type Operation struct {
	*clusterclient.Admin
	UI          *terminal.UI
	Yes, DryRun bool
	// IgnoreDifferences lets slots move to a shard that lacks users or functions of their source.
	IgnoreDifferences bool
	// ProtectClients refuses to add a shard if that would break a client, or if a node does not tell.
	ProtectClients bool
	// LoseFeedRecords removes a shard although consumer groups have not acknowledged all records of its feeds.
	LoseFeedRecords bool
	// LoseEvictedKeys lets slots move to a shard that must evict keys to take them.
	LoseEvictedKeys bool
	// RiskSeriesRules adds the second shard although the rules of time series that it would end cannot be looked for.
	RiskSeriesRules bool
	// Patience is how long to wait for a shard that is unavailable or makes no progress.
	Patience time.Duration
	// Plan is filled in by the operation.
	Plan Plan
	// reached is set once a failure to connect is more likely a failover than a wrong address.
	reached bool
	// feedsForbidden is set once the operator has been told that they may not list the feeds.
	feedsForbidden bool
}

// Plan has the ids of the shards to add, remove, fence or unfence, and what is to be moved or canceled.
type Plan struct {
	Shards []string `json:"shards"`
	Moves  []Move   `json:"moves"`
}

// ErrDryRun ends an operation where it would ask for confirmation.
var ErrDryRun = errors.New("dry run")

// printf prints a line above the progress bar.
func (o *Operation) printf(format string, args ...any) {
	o.UI.Progress.Clear()
	o.UI.Printf(format, args...)
}

// confirm returns nil if the plan that was just printed may be carried out. The operator must type answer.
func (o *Operation) confirm(answer string) error {
	o.printf("")
	switch {
	case o.DryRun:
		return ErrDryRun
	case o.Yes:
		return nil
	case !o.UI.Interactive():
		return errors.New("nothing was changed, because there is no terminal to confirm in; add --yes")
	case !o.UI.Confirm(answer):
		return errors.New("not confirmed; nothing was changed")
	}
	return nil
}
