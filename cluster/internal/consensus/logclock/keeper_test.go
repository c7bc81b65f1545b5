package logclock_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logclock"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// voters is a leader whose two peers' clocks are ahead of its own.
type voters struct {
	*parttest.Node
	ahead     time.Duration
	sampledAt time.Time
}

func (*voters) Elected() bool { return true }

func (v *voters) Sample(string) (logclock.Range, time.Time, bool) {
	zero := time.Now().Add(v.ahead - v.Clock.Elapsed())
	return logclock.Range{zero, zero}, v.sampledAt, !v.sampledAt.IsZero()
}

func (v *voters) ProbeEach(_ []raft.Server, done func()) {
	v.sampledAt = time.Now()
	done()
}

func TestOwnClockAloneNeverEntersTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, logged := &voters{Node: parttest.New(t, release.LevelGuards), ahead: -time.Hour}, int64(1000)
		var out testenv.Output
		k := logclock.NewKeeper(logclock.Config{
			Host: v, Peers: v, Self: "n1", Clock: v.Clock, Logged: func() int64 { return logged }, Group: v.Group,
			Log: slog.New(slog.NewTextHandler(&out, nil)),
		})
		if got := k.TermStartStamp(); got != logged {
			t.Errorf("a stamp of %d before any peer was heard", got)
		}
		k.Sync(time.Second, nil)
		if got, want := k.TermStartStamp(), time.Now().Add(v.ahead).UnixMilli(); got != want || k.Skew() != time.Hour {
			t.Errorf("a stamp of %d, want %d; skew %s", got, want, k.Skew())
		}
		v.Group.Go(k.Run)
		time.Sleep(time.Minute / 2)
		if got := strings.Count(out.String(), "member=n1"); got != 1 {
			t.Errorf("%d warnings: %s", got, out.String())
		}
	})
}
