package simtest

import (
	"testing"
	"time"
)

func TestDeprecatedEnded(t *testing.T) {
	RunSeed(t, 1, Options{}, func(s *Sim) {
		s.Start(1)
		leader := s.WaitLeader()
		pop := leader.ProposeBlocking("BLPOP", "k", "0")
		if pop.Ended() {
			s.T.Error("a pop of an empty list has ended")
		}
		leader.Propose(Call("RPUSH", "k", "v")).Wait()
		s.WaitFor("the pop to end", time.Second, pop.Ended)
		if got := pop.Wait(); got.Err != nil {
			s.T.Error(got.Err)
		}
	})
}

func TestDeprecatedFreeBytes(t *testing.T) {
	var d Disk
	d.SetFree(7)
	//lint:ignore SA1019 The deprecated method is the subject of this test.
	if free, err := d.FreeBytes(); free != 7 || err != nil {
		t.Errorf("got %d, %v, want 7", free, err)
	}
}
