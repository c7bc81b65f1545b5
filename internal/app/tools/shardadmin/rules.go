package shardadmin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/seriesrules"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const rulesShownMax = 20

// checkRules refuses to give a cluster its second shard while a rule of a time series crosses slots. The rule would
// stop working, and nothing would tell the application.
func (o *Operation) checkRules(ctx context.Context, own *slots.ShardStatus) error {
	var shown []string
	count := 0
	err := findCrossingRules(ctx, o.ForShard(own), func(db, source, destination string) {
		count++
		if count <= rulesShownMax {
			shown = append(shown, fmt.Sprintf("\n  database %s: %.100q to %.100q", db, source, destination))
		}
	})
	switch {
	case count > 0:
		return fmt.Errorf("shards would end %s of time series, whose keys are in different slots:%s\n%s, or use TS.DELETERULE",
			terminal.Count(count, "rule"), strings.Join(shown, ""), seriesrules.Remedy)
	case err != nil && !o.RiskSeriesRules: // An operator's user need not be allowed to read keys.
		return fmt.Errorf("nothing was changed: shards end the rules of time series that cross slots, and those could not "+
			"be looked for: %w; --risk-series-rules goes on without", err)
	case err != nil:
		o.printf("Warning: rules of time series that cross slots could not be looked for: %v.", err)
	}
	return ctx.Err()
}

func findCrossingRules(ctx context.Context, a *clusterclient.Admin, report func(db, source, destination string)) error {
	keyspace, err := a.Info(ctx, a.Addr, "keyspace")
	if err != nil {
		return err
	}
	conn, err := clusterclient.DialForKeys(ctx, a.Addr, a.Options)
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, name := range slices.Sorted(maps.Keys(keyspace)) {
		db := strings.TrimPrefix(name, "db")
		if _, err := respclient.Check(conn.Do("SELECT", db)); err != nil {
			return err
		}
		err := seriesrules.FindCrossing(ctx, conn, func(source, destination string) { report(db, source, destination) })
		if err != nil {
			return err
		}
	}
	return nil
}
