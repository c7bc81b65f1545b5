package devcluster

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestOnlyADeliberateSecondSignalKills(t *testing.T) {
	for _, tc := range []struct {
		signal os.Signal
		after  time.Duration
		want   string
	}{
		{syscall.SIGTERM, time.Millisecond, "All nodes have stopped"},
		{syscall.SIGHUP, time.Millisecond, "All nodes have stopped"},
		{syscall.SIGTERM, 2 * time.Second, "were killed"},
		{os.Interrupt, time.Millisecond, "were killed"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out testenv.Output
			d := &dev{out: &out, running: 1, exits: make(chan nodeExit)}
			signals := make(chan os.Signal)
			go func() {
				time.Sleep(tc.after)
				signals <- tc.signal
				d.exits <- nodeExit{node: &devNode{}}
			}()
			d.stop(signals)
			testenv.Contains(t, out.String(), tc.want)
		})
	}
}
