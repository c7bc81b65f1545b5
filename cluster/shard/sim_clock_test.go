package shard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// A lock outlives a move, whichever shard is ahead, and also if the clocks are set just before the last batch.
func TestSimMoveBetweenClocks(t *testing.T) {
	const skew = time.Minute
	setClocks := func(s *simtest.Shard, settle time.Duration) {
		for _, m := range s.Members() {
			m.Clock.Set(skew)
		}
		time.Sleep(settle)
	}
	for name, c := range map[string]struct {
		move func(s *scene, lock func())
		want slots.Phase
	}{
		"target ahead": {func(s *scene, lock func()) {
			setClocks(s.target, 12*time.Second)
			lock()
			s.Admin(s.request)
		}, slots.Failed},
		"source ahead": {func(s *scene, lock func()) {
			setClocks(s.source, 12*time.Second)
			lock()
			s.Admin(s.request)
		}, slots.Failed},
		"target set during the move": {func(s *scene, lock func()) {
			lock()
			synced := s.Watch(func(step *simtest.Step) bool { return step.On == s.target && step.Batch.Synced })
			s.Admin(s.request)
			<-synced
			s.Cut(s.source, s.target)
			setClocks(s.target, 2*time.Second) // Log time follows only after the move.
			s.Net.Heal()
		}, slots.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runScene(t, 1, simOptions(1), func(s *scene) {
				cl, key := newSlotClient(s.Shards), quarterTags[moving]+"lock"
				c.move(s, func() { cl.must(0, "SET", key, "held", "PX", "50000") })
				s.WaitSettled()
				time.Sleep(12 * time.Second)
				if got := cl.must(0, "GET", key)[0]; !strings.HasSuffix(got, "held") {
					s.T.Errorf("the lock has ended early: %s", got)
				}
				s.wantPhase(c.want)
				offsets := map[string]time.Duration{}
				for _, st := range s.source.WaitLeader().Manager().Status(s.T.Context()).Shards {
					offsets[st.Shard] = time.Duration(st.TimeOffset) * time.Millisecond
				}
				if got := offsets[s.target.ID].Abs(); (got - skew).Abs() > slots.TimeTolerance {
					s.T.Errorf("the status shows the offsets %v", offsets)
				}
			})
		})
	}
}
