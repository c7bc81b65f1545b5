package feed

import (
	"bytes"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// aheadMillisMax is how far a position may be beyond log time. It allows for a reader that takes its start from a clock
// of its own, and for a follower's estimate of log time.
const aheadMillisMax = 60_000

// lacksIdentity reports whether a stream is from before release.LevelFeedPositions, and can get its identity now.
func (f *feed) lacksIdentity(state *engine.State) bool {
	return f.Identity == "" && state.Level >= release.LevelFeedPositions
}

// identify gives a stream its identity, unless it has one. The key of the hashes is a cluster's only replicated chance.
// A restore copies that key, so the moment tells such clusters apart.
func (f *feed) identify(state *engine.State) {
	if f.lacksIdentity(state) {
		origin := fmt.Appendf(nil, "%s %d %d", f.kept.place.key, state.Index, state.Now)
		f.Identity = fmt.Sprintf("%08x", uint32(state.Hash.Sum(origin)))
	}
}

// checkAfter returns an error unless the feed has everything that follows the ID in arg. 0 means the oldest record.
func (r reading) checkAfter(arg []byte) string {
	id, ok := stream.ParseID(arg, 0)
	if ok && r.isAhead(id) {
		return r.errAhead(id)
	}
	return r.checkKept(arg)
}

// checkKept is checkAfter for an ID that may be in the future.
func (r reading) checkKept(arg []byte) string {
	id, ok := stream.ParseID(arg, 0)
	hasEra := bytes.IndexByte(arg, '-') >= 0 // A time alone has none.
	switch {
	case !ok || id.IsZero():
		return ""
	case id.Compare(r.WholeAfter) < 0:
		return r.errGap("lacks what other shards changed after " + id.String())
	case id.Compare(r.Horizon) < 0:
		return r.errGap("has dropped records after " + id.String())
	case hasEra && r.isLost(id) && !r.mayBeBehind(id):
		return r.errGap("has lost " + id.String() + " in a recovery")
	}
	return ""
}

// isAhead reports whether an ID is from a time that has not come. Its reader would skip all records until then.
//
// A follower's log may be hours behind, so a read goes by the clock. A blocked read has only log time when it is
// retried, and was checked when it began.
func (r reading) isAhead(id stream.ID) bool {
	if !r.tx.HasLevel(release.LevelFeedPositions) || r.tx.Attempt == engine.AttemptRetry {
		return false
	}
	return id.Ms > max(uint64(r.tx.Clock+r.Clock.LeadMillis), r.stream.Last.Ms)+aheadMillisMax
}

func (r reading) errAhead(id stream.ID) string {
	return r.errGap("has not reached " + id.String() + ", which is more than a minute in the future")
}

// mayBeBehind reports whether an ID may be from an era whose beginning this follower has yet to apply. The ID is
// checked again before any record after it is returned.
func (r reading) mayBeBehind(id stream.ID) bool {
	isCurrent := r.tx.Logged() || r.tx.LeaderClock
	return !isCurrent && eraOf(id) > r.Era && id.Compare(r.stream.Last) > 0
}
