package outbound

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type link struct{ took time.Duration }

func (l *link) Latency() time.Duration { return l.took }

// group returns followers named a, b, ... with the given latencies in microseconds.
func group(voters string, need int, micros ...time.Duration) (*thriftyGroup, []*thriftyFollower) {
	g := new(thriftyGroup)
	g.SetVoters(strings.Split(voters, ""), need)
	var all []*thriftyFollower
	for i, took := range micros {
		all = append(all, g.Add(string(rune('a'+i)), &link{took * time.Microsecond}))
	}
	return g, all
}

func rested(f *thriftyFollower) time.Duration {
	start := time.Now()
	f.Rest(nil)
	return time.Since(start)
}

func spares(all []*thriftyFollower) (ids string) {
	for _, f := range all {
		if rested(f) > 0 {
			ids += f.id
		}
	}
	return ids
}

func TestWhoIsASpare(t *testing.T) {
	for _, tc := range []struct {
		name, voters string
		need         int
		micros       []time.Duration
		want         string
	}{
		{"similar speed", "ab", 1, []time.Duration{400, 300}, "b"},
		{"the other order", "ba", 1, []time.Duration{300, 400}, "a"},
		{"the preferred one is slow", "ab", 1, []time.Duration{900, 300}, "a"},
		{"not measured yet", "ab", 1, []time.Duration{0, 300}, ""},
		{"a voter is down", "ab", 1, []time.Duration{300}, ""},
		{"a fast non-voter", "a", 1, []time.Duration{900, 100}, "b"},
		{"five nodes", "abcd", 2, []time.Duration{300, 5000, 310, 290}, "bd"},
		{"each outranks the next", "abc", 2, []time.Duration{400, 300, 250}, ""},
		{"no configuration", "", 0, []time.Duration{300, 300}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, all := group(tc.voters, tc.need, tc.micros...)
			if got := spares(all); got != tc.want {
				t.Errorf("%s: the spares are %q, want %q", tc.name, got, tc.want)
			}
		})
	}
}

func TestSpareTakesOverFromAStalledFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := group("ab", 1, 300, 300)
		spares(all)
		all[0].link.(*link).took = RestTime
		if got := spares(all); got != "" { // The first may not rest while the second is still a spare.
			t.Fatalf("%s rested during the change", got)
		}
		if got := spares(all); got != "a" {
			t.Fatalf("the spares are %q", got)
		}
	})
}

func TestRestEndsEarly(t *testing.T) {
	for name, end := range map[string]func(*thriftyGroup, []*thriftyFollower){
		"somebody waits for it":  func(g *thriftyGroup, _ []*thriftyFollower) { g.Hurry("b") },
		"somebody waits for all": func(g *thriftyGroup, _ []*thriftyFollower) { g.Hurry("") },
		"the other link closes":  func(_ *thriftyGroup, all []*thriftyFollower) { all[0].Remove() },
	} {
		synctest.Test(t, func(t *testing.T) {
			g, all := group("ab", 1, 300, 300)
			time.AfterFunc(time.Millisecond, func() { end(g, all) })
			if first, next := rested(all[1]), rested(all[1]); first != time.Millisecond || next != 0 {
				t.Errorf("%s: it rested for %s and then for %s", name, first, next)
			}
		})
	}
}

func TestHurryWearsOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, all := group("ab", 1, 300, 300)
		g.Hurry("b")
		<-time.After(hurryTime)
		if got := spares(all); got != "b" {
			t.Fatalf("the spares are %q", got)
		}
	})
}

func TestOtherSparesGoOnResting(t *testing.T) {
	for name, change := range map[string]func(*thriftyGroup, []*thriftyFollower){
		"somebody waits for it": func(g *thriftyGroup, _ []*thriftyFollower) { g.Hurry("c") },
		"its link closes":       func(_ *thriftyGroup, all []*thriftyFollower) { all[2].Remove() },
	} {
		synctest.Test(t, func(t *testing.T) {
			g, all := group("abc", 1, 300, 300, 300)
			change(g, all)
			if got := spares(all[:2]); got != "b" {
				t.Errorf("beside c, when %s, the spares are %q", name, got)
			}
		})
	}
}

// Raft may open a new pipeline to a follower before it has closed the old one.
func TestFollowerDoesNotStandInForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := group("ab", 1, 300)
		if rested(g.Add("a", &link{time.Millisecond})) > 0 {
			t.Error("the only follower that a commit can have is a spare")
		}
	})
}
