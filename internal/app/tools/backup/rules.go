package backup

import (
	"io"
	"math"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// WarnOfCrossingRules names each rule of a backup's time series that the shards cannot keep. They do not stop a
// restore, because nobody can change a backup, and it may be all that is left (ADR 69).
func WarnOfCrossingRules(ui *terminal.UI, backup io.ReaderAt, shards clusterclient.SlotMap) error {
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
	if count > 0 {
		ui.Warnf("this cluster has shards, so the time series keep their samples but lose %s. Afterwards, use TS.CREATERULE "+
			`with a destination that has the source as its hash tag, as in "temp" and "{temp}:hourly"`, terminal.Count(count, "rule"))
	}
	return err
}
