package inflow

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const (
	megabyte     = 1 << 20
	writeTimeout = 1500 * time.Millisecond
)

func newControl() *Control {
	return New(Config{
		InputBytes: func() int64 { return 4 * megabyte }, WindowBytesMax: 8 * megabyte,
		WriteTimeout: func() time.Duration { return writeTimeout },
	})
}

// The log commits one proposal after the other at a fixed rate.
func TestWindowFollowsTheRateOfTheLog(t *testing.T) {
	for rate, wantWindow := range map[int][2]int64{2 * megabyte: {1, 2}, 200 * megabyte: {8, 8}} {
		synctest.Test(t, func(t *testing.T) {
			f, log := newControl(), make(chan struct{}, 1)
			var all sync.WaitGroup
			for range 150 {
				all.Go(func() {
					c := f.NewClient()
					if !c.AwaitPropose(megabyte, nil) {
						t.Error("refused while the log makes progress")
						return
					}
					began := time.Now()
					log <- struct{}{}
					time.Sleep(time.Second * megabyte / time.Duration(rate))
					<-log
					if took := time.Since(began); took > writeTimeout {
						t.Errorf("a proposal took %v", took)
					}
					c.End(true)
				})
			}
			synctest.Wait()
			if !new(f.NewClient()).TryPropose(100) {
				t.Error("a small write has to wait")
			}
			all.Wait()
			if f.windowBytes < wantWindow[0]*megabyte || f.windowBytes > wantWindow[1]*megabyte {
				t.Errorf("window of %d bytes at %d a second", f.windowBytes, rate)
			}
		})
	}
}

func TestWaitersAreRefusedWhenWritesTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newControl()
		stuck, waiter := f.NewClient(), f.NewClient()
		stuck.TryPropose(8 * megabyte)
		time.AfterFunc(writeTimeout, func() { stuck.End(false) })
		if waiter.AwaitPropose(megabyte, nil) {
			t.Error("a waiter was sent to time out as well")
		}
	})
}

func TestClientThatOnlyAnnouncesKeepsNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newControl()
		stalled, other := f.NewClient(), f.NewClient()
		if !stalled.Receive(1000, 500*megabyte, false) || other.Receive(1000, megabyte, false) {
			t.Fatal("the first client should have all the memory")
		}
		if !other.AwaitInput(nil) || !stalled.Receive(2000, 500*megabyte, false) ||
			!new(f.NewClient()).Receive(1000, megabyte, false) {
			t.Error("a slow client still counts with what it has announced")
		}
	})
}

func TestTransactionsDoNotKeepPlainWritesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, admitted := newControl(), 0
		for new(f.NewClient()).Receive(megabyte, megabyte, true) {
			admitted++
		}
		if admitted != 2 || !new(f.NewClient()).Receive(megabyte, 4*megabyte, false) {
			t.Errorf("%d transactions were admitted, and a plain write has to wait", admitted)
		}
	})
}
