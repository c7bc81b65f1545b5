package sysclock

import (
	"testing"
	"time"
)

func TestSuspensionInvalidatesBootReading(t *testing.T) {
	r, awake := bootReading{at: time.Unix(1e9, 0)}, 10*time.Millisecond
	for suspended, want := range map[time.Duration]bool{
		0: true, 5 * time.Millisecond: false, time.Hour: false, -time.Hour: false,
	} {
		if got := r.valid(awake, r.at.Add(awake+suspended)); got != want {
			t.Errorf("the wall clock has moved by %v more: holds is %v", suspended, got)
		}
	}
}
