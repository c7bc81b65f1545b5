package backup

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// LogClock estimates the log time of a cluster, by which restored keys will expire. Its zero value is this machine's
// clock.
type LogClock struct {
	// ahead is how far log time is ahead of the clocks, and logged the time of the newest entry, both in milliseconds.
	ahead, logged int64
	// Spread is how far the log times of the shards are apart, or 0 if that is too little to matter.
	Spread time.Duration
}

// ReadLogClock asks the leaders. Of several shards the latest counts, so that no key loses time.
func ReadLogClock(ctx context.Context, shards clusterclient.SlotMap) (c LogClock, _ error) {
	var times []int64
	for _, s := range shards {
		leader, err := s.Admin.LeaderAddr(ctx)
		if err != nil {
			return c, err
		}
		fields, err := s.Admin.Info(ctx, leader, "raft")
		if err != nil {
			return c, err
		}
		ahead, _ := strconv.ParseInt(fields["raft_log_time_ahead_ms"], 10, 64) // Without them, this machine's clock counts.
		logged, _ := strconv.ParseInt(fields["raft_log_time_ms"], 10, 64)
		times = append(times, LogClock{ahead: ahead, logged: logged}.At(time.Now()))
		c.ahead = max(c.ahead, ahead)
		c.logged = max(c.logged, logged)
		if spread := time.UnixMilli(slices.Max(times)).Sub(time.UnixMilli(slices.Min(times))); spread > leadMax {
			c.Spread = spread
		}
	}
	return c, nil
}

// At returns the log time at a time of this machine, in Unix milliseconds.
func (c LogClock) At(now time.Time) int64 { return max(now.UnixMilli()+c.ahead, c.logged) }

// leadMax is how far one log time may be ahead of another without a warning.
const leadMax = time.Minute

// LateExpiry returns a warning if data of one log time are restored unshifted at a much earlier one, or else "".
func LateExpiry(logTime, now int64) string {
	lead := time.UnixMilli(logTime).Sub(time.UnixMilli(now))
	if lead <= leadMax {
		return ""
	}
	return fmt.Sprintf("the log time of these data is %s in the future, so their keys would expire that much later; "+
		"--shift-deadlines gives them the time that they had left", lead.Round(time.Second))
}

func warnOfLateExpiry(ctx context.Context, ui *terminal.UI, backup io.ReaderAt, shards clusterclient.SlotMap) error {
	r, err := fsm.OpenBackup(io.NewSectionReader(backup, 0, math.MaxInt64))
	if err != nil || LateExpiry(r.Meta.LogTimeMilli, time.Now().UnixMilli()) == "" {
		return err
	}
	clock, _ := ReadLogClock(ctx, shards) // A user who may not ask gets the warning.
	if text := LateExpiry(r.Meta.LogTimeMilli, clock.At(time.Now())); text != "" {
		ui.Warnf("%s", text)
	}
	return nil
}
