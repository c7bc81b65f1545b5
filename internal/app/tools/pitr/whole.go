package pitr

import (
	"context"
	"regexp"
	"strconv"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// comparedFileBytesMax is the largest backup that is loaded only to be compared. Its restore needs no memory here.
const comparedFileBytesMax = 256 << 20

var keyCounts = regexp.MustCompile(`\bkeys=(\d+)`)

// compareWhole shows what a whole restore would change in a cluster with the given keyspace.
func compareWhole(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, e *Extract, keyspace string) (*Changes, error) {
	if info, err := e.Stat(); err != nil {
		return nil, err
	} else if e.Plan.File != "" && info.Size() > comparedFileBytesMax {
		ui.Printf(`The backup is large, so its keys are not compared with the cluster's; "redoubt diff" does that`)
		return nil, nil
	}
	c, err := newComparison(ctx, a, e)
	if err != nil {
		return nil, err
	}
	defer c.close()
	changes, err := c.compare(ui)
	if err != nil {
		return nil, err
	}
	changes.print(ui, ", to come back", ", to change")
	others := -changes.Different.Keys - changes.Equal.Keys - changes.NotCompared.Keys
	for _, match := range keyCounts.FindAllStringSubmatch(keyspace, -1) {
		n, _ := strconv.Atoi(match[1]) // It has only digits.
		others += n
	}
	ui.Printf("  about %s only in the cluster, to be deleted", terminal.Count(max(others, 0), "key"))
	return changes, nil
}
