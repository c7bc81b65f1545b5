package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
)

// participant is a running node that takes part in a recovery.
type participant struct{ id, addr string }

func idsOf(nodes []participant) (ids []string) {
	for _, n := range nodes {
		ids = append(ids, n.id)
	}
	return ids
}

// sendToAll sends an operation to one node after the other, and stops at the first failure.
func sendToAll(ctx context.Context, a *clusterclient.Admin, to []participant, op string, t agreement.Takeover) error {
	body, err := json.Marshal(t)
	if err != nil {
		return err
	}
	for _, n := range to {
		_, err := a.Do(ctx, n.addr, "REDOUBT", "ADMIN", op, string(body))
		if c, ok := errors.AsType[*agreement.Conflict](err); ok {
			return c
		}
		if err != nil {
			return fmt.Errorf("node %s: %w", n.id, err)
		}
	}
	return nil
}

// rivalTime is how long a command first leaves to one that has outbid it. It doubles with each round, so that two
// commands do not interrupt each other for ever.
const rivalTime = 5 * time.Second

// ballotRandomBits keeps commands that start in the same millisecond apart.
const ballotRandomBits = 20

// nextBallot returns a ballot above the given one. It is taken from the clock, so that a command that runs again
// outbids its earlier run at the first try.
func nextBallot(above uint64) uint64 {
	round := max(uint64(time.Now().UnixMilli()), above>>ballotRandomBits+1)
	return round<<ballotRandomBits | rand.Uint64N(1<<ballotRandomBits)
}

// bid repeats attempt with rising ballots for as long as it is outbid. In between it calls giveUp, which waits for the
// given time and reports whether there is no point in going on.
func bid(ctx context.Context, above uint64, attempt func(ballot uint64) error, giveUp func(time.Duration) bool) error {
	for wait := rivalTime; ; wait *= 2 {
		err := attempt(nextBallot(above))
		c, conflict := errors.AsType[*agreement.Conflict](err)
		if !conflict || c.Survivor != "" || c.Recovered != "" || giveUp(wait) || ctx.Err() != nil {
			return err
		}
		above = c.Ballot
	}
}
