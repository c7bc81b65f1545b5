package cluster

import (
	"testing"
	"time"
)

func TestOnlyALaterCheckEndsAnAbsence(t *testing.T) {
	var tr absenceTracker
	now := time.Now()
	expect := func(when string, want bool) {
		t.Helper()
		if got := tr.MayLag(now); got != want {
			t.Errorf("%s: %t", when, got)
		}
	}
	if tr.Tick(now, false) != nil {
		t.Error("a check without an absence")
	}
	expect("at the start", false)

	now = now.Add(2 * frozenGapMin)
	expect("after a freeze, before the tick", true)
	tr.Tick(now, false)(false)
	expect("after a failed check", true)

	checked := tr.Tick(now, false)
	if tr.Tick(now, false) != nil || tr.Tick(now, true) != nil {
		t.Error("two checks at once")
	}
	checked(true)
	expect("cut off during the check", true)

	tr.Tick(now, false)(true)
	expect("caught up", false)
}
