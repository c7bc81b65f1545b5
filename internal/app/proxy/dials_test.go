package proxy

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

func TestUrgentDialsOvertakeACrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const crowd = 100
		var q dialQueue
		begun := make(chan relay.Urgency, 5*crowd)
		queue := func(ctx context.Context, urgency relay.Urgency) {
			for range crowd {
				go func() {
					if q.enter(ctx, urgency) {
						begun <- urgency
					}
				}()
			}
			synctest.Wait()
		}
		for _, urgency := range []relay.Urgency{relay.Waiting, relay.Arriving, relay.Commanding, relay.Settling} {
			before := len(begun)
			queue(t.Context(), urgency)
			if len(begun) == before || len(begun) > dialsMax[urgency] {
				t.Fatalf("urgency %d takes the dials from %d to %d", urgency, before, len(begun))
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		queue(ctx, relay.Settling)
		cancel()
		synctest.Wait()

		var order []relay.Urgency
		for len(begun) > 0 {
			order = append(order, <-begun)
			q.leave()
			synctest.Wait()
		}
		if len(order) != 4*crowd || q.running != 0 || !slices.IsSorted(order[dialsMax[relay.Settling]:]) {
			t.Errorf("%d dials are left after %v", q.running, order)
		}
	})
}
