package members

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// inZones plays a scene in which a leads, and b is next to the proxy. a and c are trip away from the proxy and from b,
// and the leader's nearest follower is commit away from the leader.
func inZones(t *testing.T, trip, commit time.Duration, play func(s *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.distances = map[string]time.Duration{"a": trip, "c": trip}
		s.set("abc", "a", 1)
		s.offer(&link.ShortWay{Commit: commit, Followers: map[string]time.Duration{"b": trip, "c": commit}})
		t.Cleanup(func() { time.Sleep(time.Second) }) // The nodes' last replies are still on their way.
		s.start(Config{Seeds: []string{"c:1"}})
		time.Sleep(shortWayAfter + 2*time.Second)
		play(s)
	})
}

func (s *scene) offer(way *link.ShortWay) {
	s.change(func() {
		view := s.views["a"]
		view.ShortWay = way
		s.views["a"] = view
	})
}

func (s *scene) expectAt(p relay.Place, id, when string) {
	s.t.Helper()
	if n := s.dir.nodeAt(p); n == nil || n.addr[:1] != id {
		s.t.Errorf("%s: the place %d is not at %s", when, p, id)
	}
}

func TestShortWayIsTakenWhereItIsClearlyFaster(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		trip, commit time.Duration
		want         string
	}{
		"three regions":                   {60 * ms, 60 * ms, "b"},
		"three zones":                     {ms, ms, "b"},
		"one rack":                        {ms / 5, ms / 5, "a"},
		"a follower is beside the leader": {60 * ms, ms, "a"},
	} {
		inZones(t, c.trip, c.commit, func(s *scene) {
			s.expectAt(relay.OrNear, c.want, name)
			s.expectAt(relay.WithListeners|relay.OrNear, c.want, name)
			s.expectAt(relay.AtLeader, "a", name)
			s.expectAt(relay.WithListeners, "a", name)
		})
	}
}

func TestShortWayEndsAtOnceAndReturnsSlowly(t *testing.T) {
	const trip = 10 * time.Millisecond
	for name, trouble := range map[string]func(s *scene) (undo func()){
		"the leader withdraws it": func(s *scene) func() {
			way := s.views["a"].ShortWay
			s.offer(nil)
			return func() { s.offer(way) }
		},
		"the follower hangs": func(s *scene) func() {
			s.change(func() { s.frozen["b"] = true })
			return func() { s.change(func() { s.frozen["b"] = false }) }
		},
		"the follower is in another term": func(s *scene) func() {
			s.set("b", "", 2)
			return func() { s.set("b", "a", 1) }
		},
		"the follower fails a command": func(s *scene) func() {
			s.dir.near.Load().Blame()
			return func() {}
		},
	} {
		inZones(t, trip, trip, func(s *scene) {
			undo := trouble(s)
			time.Sleep(time.Second)
			s.expectAt(relay.OrNear, "a", name)
			undo()
			time.Sleep(shortWayPause / 2)
			s.expectAt(relay.OrNear, "a", "soon after "+name)
			time.Sleep(shortWayPause)
			s.expectAt(relay.OrNear, "b", "long after "+name)
		})
	}
}

func TestScriptsStayWithListenersAtAFollower(t *testing.T) {
	inZones(t, time.Millisecond, time.Millisecond, func(s *scene) {
		s.dir.mu.Lock()
		former := s.dir.memberNamed(time.Now(), "c")
		s.dir.mu.Unlock()
		former.Attach(&s.user)
		former.SetListening(&s.user, true)
		time.Sleep(time.Second)
		s.expectAt(relay.WithListeners|relay.OrNear, "c", "scripts")
		s.expectAt(relay.OrNear, "b", "other commands")
	})
}
