package backup

import (
	"io"
	"math"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// CheckCrossingRules names each rule of a backup's time series that the shards cannot keep (ADR 69), and fails unless
// their loss is accepted.
func CheckCrossingRules(ui *terminal.UI, backup io.ReaderAt, shards clusterclient.SlotMap, accepted safeguard.Accepted) error {
	if len(shards) == 0 || !shards.Sharded() {
		return nil
	}
	r, err := fsm.OpenBackup(io.NewSectionReader(backup, 0, math.MaxInt64))
	if err != nil {
		return err
	}
	count := 0
	err = r.FindCrossingRules(func(db int, source, destination string) {
		count++
		ui.Warnf("database %d: the rule from %.100q to %.100q crosses slots", db, source, destination)
	})
	if count > 0 && err == nil {
		return accepted.Check(ui, safeguard.SeriesRules, "this cluster has shards, so the time series keep their samples but "+
			"lose %s. Afterwards, use TS.CREATERULE "+
			`with a destination that has the source as its hash tag, as in "temp" and "{temp}:hourly"`, terminal.Count(count, "rule"))
	}
	return err
}
