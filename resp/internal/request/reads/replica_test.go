package reads

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// follower has no leader from lost until found. With a leader it confirms a read, unless it lags.
type follower struct {
	Backend
	lost, found time.Time
	lags        bool
	sync        loading.Sync
}

func (*follower) Leading() bool             { return false }
func (f *follower) SyncState() loading.Sync { return f.sync }

func (f *follower) LinkUp() (bool, time.Duration) {
	if time.Now().Before(f.found) {
		return false, time.Since(f.lost)
	}
	return true, 0
}

func (f *follower) ConfirmFollowerRead(ctx context.Context) error {
	if up, _ := f.LinkUp(); !up {
		return command.ErrLeaderUnknown
	}
	if f.lags {
		<-ctx.Done()
		return command.ErrReadTimeout
	}
	return nil
}

func TestReadAtAReplicaWaitsThroughAnElection(t *testing.T) {
	const patience = 4500 * time.Millisecond
	for name, c := range map[string]struct {
		alone, election time.Duration
		node            follower
		want            error
		wait            time.Duration
	}{
		"healthy":         {},
		"slow election":   {election: 3 * time.Second, wait: 3 * time.Second},
		"just cut off":    {election: time.Hour, want: ErrMasterDown, wait: patience},
		"long cut off":    {alone: time.Minute, election: time.Hour, want: ErrMasterDown, wait: time.Second},
		"lagging":         {node: follower{lags: true}, want: command.ErrReadTimeout, wait: patience},
		"gets a snapshot": {node: follower{lags: true, sync: loading.Sync{Behind: true}}, want: ErrMasterDown, wait: patience},
		"halted":          {node: follower{lags: true, sync: loading.Sync{Halted: true}}, want: ErrMasterDown},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			c.node.lost, c.node.found = began.Add(-c.alone), began.Add(c.election)
			_, err := NewConfirmer(&c.node, config.New()).Confirm(&session.Session{Ctx: t.Context()})
			if waited := time.Since(began).Round(100 * time.Millisecond); !errors.Is(err, c.want) || waited != c.wait {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, waited, c.want, c.wait)
			}
		})
	}
}
