package tick

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTimersFireTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want, slow := time.Now().Add(time.Second), After(time.Second)
		time.Sleep(930 * time.Millisecond)
		if a, b := <-After(100*time.Millisecond), <-slow; !a.Equal(want) || !b.Equal(want) {
			t.Errorf("fired at %v and %v, want %v", a, b, want)
		}
	})
}
