package server

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// A signal is kept for a start that is about to finish, and abandons one that is not.
func TestSignalDuringStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signals := make(chan os.Signal, 2)
		if !awaitStart(signals, func() { time.Sleep(time.Hour) }) {
			t.Error("a slow start was abandoned without a signal")
		}
		signals <- os.Interrupt
		if !awaitStart(signals, func() { time.Sleep(startGracePeriod / 2) }) || len(signals) != 1 {
			t.Fatal("a quick start was abandoned, or the signal was lost")
		}
		hung := make(chan struct{})
		defer close(hung)
		if awaitStart(signals, func() { <-hung }) {
			t.Error("a hung start counts as finished")
		}
	})
}
