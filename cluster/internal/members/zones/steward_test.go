package zones

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
)

// stuckLeader is outside its zone, and all its transfers fail.
type stuckLeader struct {
	began time.Time
	tries []time.Duration
}

func (*stuckLeader) Leading() bool              { return true }
func (*stuckLeader) Self() fsm.Member           { return fsm.Member{Zone: "b", LeaderZones: "a"} }
func (*stuckLeader) VoterRecords() []fsm.Member { return []fsm.Member{{ID: "n2", Zone: "a"}} }
func (*stuckLeader) Fit(ids []string) []string  { return ids }

func (l *stuckLeader) TransferLeadership(context.Context, string) error {
	l.tries = append(l.tries, time.Since(l.began))
	return errors.New("it does not answer")
}

func TestTransfersBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &stuckLeader{began: time.Now()}
		for s := NewSteward(l, slog.New(slog.DiscardHandler)); time.Since(l.began) < time.Minute; {
			s.Check()
			time.Sleep(checkPeriod)
		}
		if got := fmt.Sprint(l.tries); got != "[2s 6.5s 15s 31.5s]" {
			t.Error(got)
		}
	})
}
