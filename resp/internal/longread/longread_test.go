package longread

import (
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/fsm/command"
)

func admitted(l *Limiter, read command.LongRead) (n int) {
	for n < 100 && new(l.NewPass()).AllowCopy(read) {
		n++
	}
	return n
}

func TestLanesLimitCoresAndBytes(t *testing.T) {
	for read, want := range map[command.LongRead]int{
		{Bytes: 1}: 8, {Large: true, Bytes: 1}: 4, {Bytes: 300}: 2, {Large: true, Bytes: 5000}: 1,
	} {
		if got := admitted(NewLimiter(8, 800), read); got != want {
			t.Errorf("%+v: %d run at once, want %d", read, got, want)
		}
	}
}

func TestReadThatBecomesLargeWaitsOutsideTheBriefLane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, large := NewLimiter(1, 100), command.LongRead{Large: true}
		running, growing := l.NewPass(), l.NewPass()
		if !running.AllowCopy(large) || !growing.AllowCopy(command.LongRead{}) || growing.AllowCopy(large) {
			t.Fatal("each lane should admit one read")
		}
		read, refused := growing.Refused()
		done := make(chan bool, 1)
		go func() { done <- growing.Wait(read, nil) }()
		if synctest.Wait(); !refused || len(done) > 0 || admitted(l, command.LongRead{}) != 1 {
			t.Fatal("the read should wait, and leave the brief lane free")
		}
		if running.Leave(); !<-done || !growing.AllowCopy(command.LongRead{}) || !growing.AllowCopy(large) {
			t.Error("the repeated read was refused")
		}
	})
}

func TestOnlyLargeReadsAreReported(t *testing.T) {
	l, running := NewLimiter(1, 100), false
	l.OnLarge = func(on bool) { running = on }
	p := l.NewPass()
	if p.AllowCopy(command.LongRead{}); running {
		t.Error("a brief read was reported")
	}
	if p.AllowCopy(command.LongRead{Large: true}); !running {
		t.Error("a large read was not reported")
	}
	if p.Leave(); running {
		t.Error("its end was not reported")
	}
}
