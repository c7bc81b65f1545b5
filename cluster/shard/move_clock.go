package shard

import (
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Deadlines move as they are, and so do the times that streams and scripts have stored. A target whose time is ahead
// would therefore cut them short, and one whose time is behind would lengthen them, so both refuse the slots.

var errTimesDiffer = errors.New("the move would change the lives of keys")

// checkTime compares the target's time with the source's in a response. The source read its clock at some moment
// between asked and now, which are the target's times. A difference that is certain fails the migration with
// errTimesDiffer. The last batch also needs the certainty that the target is not ahead, or the move is tried again.
func checkTime(r *pullResponse, now int64) error {
	if r.Time == 0 { // The source runs a version that does not tell its time.
		return nil
	}
	least, most := time.Duration(r.asked-r.Time)*time.Millisecond, time.Duration(now-r.Time)*time.Millisecond
	switch {
	case least > slots.TimeTolerance:
		return fmt.Errorf("%w, because the target's time is %s ahead of the source's; set the clocks right",
			errTimesDiffer, least.Round(100*time.Millisecond))
	case -most > slots.TimeTolerance:
		return fmt.Errorf("%w, because the source's time is %s ahead of the target's; set the clocks right",
			errTimesDiffer, (-most).Round(100*time.Millisecond))
	case most > slots.TimeTolerance && r.Batch.Final():
		return fmt.Errorf("the last batch was late, or the target's time is %s ahead of the source's", most)
	}
	return nil
}

// timeOffset returns by how much a time that was read between asked and answered certainly differs from ours.
func timeOffset(theirs, asked, answered int64) int64 {
	return theirs - min(max(theirs, asked), answered)
}
