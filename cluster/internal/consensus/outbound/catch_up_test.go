package outbound

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// busyLeader is a pacer.Host with clients and a manual clock.
type busyLeader struct {
	now      time.Time
	slept    time.Duration
	activity uint64
	strained bool
}

func (l *busyLeader) Now() time.Time        { return l.now }
func (l *busyLeader) Sleep(d time.Duration) { l.now, l.slept = l.now.Add(d), l.slept+d }
func (l *busyLeader) Activity() uint64      { l.activity++; return l.activity }
func (l *busyLeader) Strained() bool        { return l.strained }
func (l *busyLeader) Stopped() bool         { return false }
func (l *busyLeader) Urgent() bool          { return false }
func (l *busyLeader) LogBytes() int64       { return 0 }

func TestOnlyACatchUpThatStrainsWritesIsSlowedDown(t *testing.T) {
	const messages, work, roundTrip = 100, time.Millisecond, 40 * time.Millisecond
	for name, c := range map[string]struct {
		behind                     uint64
		strained, transfer, slowed bool
	}{
		"far behind, under strain":     {behind: behindEntriesMin, strained: true, slowed: true},
		"far behind, without strain":   {behind: behindEntriesMin},
		"nearly up to date":            {behind: behindEntriesMin - 1, strained: true},
		"during a leadership transfer": {behind: behindEntriesMin, strained: true, transfer: true},
	} {
		leader := &busyLeader{now: time.Unix(1e9, 0), strained: c.strained}
		ps := &pipelines{catchUps: catchUps{host: leader}}
		ps.awake.Store(c.transfer)
		sent := 0
		for range messages {
			leader.now = leader.now.Add(work)
			req := &raft.AppendEntriesRequest{PrevLogEntry: 1000, LeaderCommitIndex: 1000 + c.behind}
			testenv.Must(t, ps.paced("f", req, func() error {
				sent++
				leader.now = leader.now.Add(roundTrip)
				return nil
			}))
		}
		if sent != messages || (leader.slept > 0) != c.slowed || leader.slept > 7*messages*work {
			t.Errorf("%s: sent %d messages, and slept %v", name, sent, leader.slept)
		}
	}
}
