package recovery

import (
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/tools/clusteradmin"
)

// CheckLosses refuses plans that are known to lose more than the writes which only the lost nodes had, unless the
// options give that up.
func (o Options) CheckLosses(plans ...*Plan) error {
	var errs []error
	for _, p := range plans {
		if p.TakesOver() && p.Archive != nil && p.Archive.Beyond != nil && !o.LoseWritesBehindGap {
			errs = append(errs, clusteradmin.InShard(p.Shard, fmt.Errorf("the archive reaches %s behind a gap; restore it "+
				"into a new cluster instead, or add --lose-writes-behind-gap", p.Archive.Beyond)))
		}
	}
	// A shard that cannot be recovered makes the command fail, and keeps the others fenced until it is back or given up.
	fenced := slices.ContainsFunc(plans, func(p *Plan) bool { return p.Unrecoverable != "" })
	loss := LostSlots(plans)
	if lost := loss.Empty.Union(loss.MovedBack); !lost.Empty() && !fenced && !o.LoseSlots {
		errs = append(errs, fmt.Errorf("slots %s would lose more than their latest writes; start a node that has them, "+
			"or add --lose-slots", lost))
	}
	if len(errs) > 0 {
		return fmt.Errorf("nothing was changed: %w", errors.Join(errs...))
	}
	return nil
}
