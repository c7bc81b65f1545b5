package mux

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const testSilenceMax = 3 * PingPeriod

func TestSilenceEndsAConnectionWhosePeerRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		var runs atomic.Bool
		c := run(t, near, Config{SilenceMax: testSilenceMax, PeerRuns: runs.Load})
		waiting, _ := c.Open()
		_, _ = waiting.Write([]byte("BLPOP"))
		time.Sleep(time.Minute)
		expect(t, "retired while the peer may be stalled", c.Retired(), true)
		select {
		case <-c.done:
			t.Fatal("a peer that may be stalled has lost its connection")
		default:
		}
		runs.Store(true)
		began := time.Now()
		expectRest(t, waiting, "", ErrLost)
		expect(t, "in time", time.Since(began) <= testSilenceMax, true)
	})
}

// An end without a limit is that of release 0.7.0, which answers pings and sends none.
func TestStreamsThatWaitOrAreNotReadKeepTheirConnection(t *testing.T) {
	for _, peersLimit := range []time.Duration{0, testSilenceMax} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			c := run(t, near, Config{SilenceMax: testSilenceMax})
			run(t, far, Config{SilenceMax: peersLimit, Accept: func(*Stream) {}})
			unread, _ := c.Open()
			_ = unread.SetWriteDeadline(time.Now().Add(time.Hour))
			n, _ := unread.Write(make([]byte, 2*windowBytesMin))
			expect(t, "written", n, windowBytesMin)
			expect(t, "retired", c.Retired(), false)
		})
	}
}

func TestInputThatWaitsForABusyLoopIsNoSilence(t *testing.T) {
	inMemory(t, func(t *testing.T, outer *pair) {
		near, far := outer.open()
		c := run(t, near, Config{SilenceMax: testSilenceMax, Polled: true})
		run(t, far, Config{Accept: func(*Stream) {}})
		time.Sleep(3 * testSilenceMax)
		expect(t, "retired", c.Retired(), false)
	})
}
