package searches

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/resp/internal/limits/longread"
)

// blocked imitates a search with a TIMEOUT of 500 ms that obstacle keeps from running.
type blocked struct {
	obstacle func(command.ReadOptions)
}

func (blocked) Time() time.Time    { return time.Now() }
func (blocked) AdvanceTime() error { return nil }

func (b blocked) View(_ []command.Call, o command.ReadOptions, r command.Reply) bool {
	if o.Searches.ExpiredMillis >= 500 {
		r.Error("timeout")
		return true
	}
	o.Searches.TimeoutMillis = 500
	b.obstacle(o)
	return false
}

func TestTimeoutIncludesTheWait(t *testing.T) {
	large := command.LongRead{Large: true}
	for name, obstacle := range map[string]func(command.ReadOptions){
		"an index": func(o command.ReadOptions) { o.Searches.Building = true },
		"a turn":   func(o command.ReadOptions) { o.Copies.AllowCopy(large) },
	} {
		synctest.Test(t, func(t *testing.T) {
			lanes, began := longread.NewLimiter(1, 1), time.Now()
			new(lanes.NewPass(&remoteClient{ctx: t.Context()})).AllowCopy(large)
			_, refusal, err := Share(t.Context(), blocked{obstacle}, lanes, command.Call{})
			if took := time.Since(began); refusal != "timeout" || took < 500*time.Millisecond || took > 550*time.Millisecond {
				t.Errorf("waiting for %s: %q, %v after %v", name, refusal, err, took)
			}
		})
	}
}

func TestRunningSearchCountsEarlierWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Reads
		r.Init(t.Context())
		r.AwaitShares(t.Context(), caller.Caller{}, func(context.Context) ([]command.SearchShare, string) {
			time.Sleep(400 * time.Millisecond)
			return make([]command.SearchShare, 1), ""
		})
		defer r.DropShares()
		r.Begin()
		began := time.Now()
		for stopped := r.Watch(500); !stopped(); {
			time.Sleep(time.Millisecond)
		}
		if took := time.Since(began); took < 100*time.Millisecond || took > 120*time.Millisecond {
			t.Errorf("the merge has run for %v", took)
		}
	})
}
