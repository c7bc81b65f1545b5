package leadership

import (
	"context"
	"testing"
)

func TestOneTransferAtATime(t *testing.T) {
	var m Machine
	for _, sends := range []bool{false, true, false} {
		if m.Busy() || m.Phase() != None || !m.Begin() || sends && !m.Send(t.Context(), 7) {
			t.Fatal("the machine is not free")
		}
		if m.Begin() || m.Register(nil) || !m.Busy() || m.Phase() != InProgress {
			t.Error("the machine is free during a transfer")
		}
		if m.End() != sends {
			t.Errorf("the end does not tell that sends is %t", sends)
		}
	}
	if m.MayLease(7) || !m.MayLease(8) || m.SentIn() != 7 {
		t.Error("leases must be off for exactly the term of the TimeoutNow")
	}
}

func TestWaitingFailoverHoldsUpNoTransfer(t *testing.T) {
	var m Machine
	if !m.Register(nil) || m.Register(nil) || m.Phase() != WaitingForSync || !m.Begin() {
		t.Fatal(m.Phase())
	}
	m.End()
	for _, next := range []Phase{WaitingForSync, InProgress, None} {
		m.Advance(next)
		if m.Phase() != next {
			t.Errorf("got %s, want %s", m.Phase(), next)
		}
	}
	if ended, inTime := m.Abort(); ended != nil || inTime {
		t.Error("an abort has found a FAILOVER that has ended")
	}
}

func TestAbortAndSendExcludeEachOther(t *testing.T) {
	for abortAt := range 4 {
		var m Machine
		var sent, inTime bool
		var ended <-chan struct{}
		ctx, cancel := context.WithCancel(t.Context())
		m.Register(cancel)
		steps := []func(){func() { m.Begin() }, func() { sent = m.Send(ctx, 1) }, func() { m.End() }, func() { m.Advance(None) }}
		for i, step := range steps {
			if i == abortAt {
				ended, inTime = m.Abort()
			}
			step()
		}
		<-ended
		if sent == inTime || inTime != (abortAt <= 1) {
			t.Errorf("an abort before step %d: in time %t, sent %t", abortAt, inTime, sent)
		}
	}
}
