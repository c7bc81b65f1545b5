package pause

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// A paused command proceeds when the pause ends, but not if its client is killed, even if both happen at once.
func TestPauseEnds(t *testing.T) {
	for name, tc := range map[string]struct {
		end  func(p *State, kill func())
		goes bool
		took time.Duration
	}{
		"runs out":         {func(*State, func()) {}, true, time.Minute},
		"unpaused":         {func(p *State, _ func()) { p.Unpause() }, true, time.Second},
		"server closes":    {func(p *State, _ func()) { p.Close() }, true, time.Second},
		"killed":           {func(_ *State, kill func()) { kill() }, false, time.Second},
		"killed and freed": {func(p *State, kill func()) { kill(); p.Unpause() }, false, time.Second},
		"paused longer":    {func(p *State, _ func()) { p.Begin(2*time.Minute, false) }, true, time.Second + 2*time.Minute},
	} {
		for _, read := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				var p State
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				p.Begin(time.Minute, true)
				start := time.Now()
				time.AfterFunc(time.Second/2, func() {
					if n := p.held.Load(); n != 1 {
						t.Errorf("%s: %d commands wait, want one", name, n)
					}
				})
				time.AfterFunc(time.Second, func() { tc.end(&p, cancel) })
				wait := p.WaitWrites
				if read {
					wait = p.WaitReads
				}
				if goes := wait(ctx); goes != tc.goes || time.Since(start) != tc.took {
					t.Errorf("%s (read: %t): it goes on: %t, after %s", name, read, goes, time.Since(start))
				}
				if n := p.held.Load(); n != 0 {
					t.Errorf("%s: %d commands wait at the end", name, n)
				}
			})
		}
	}
}

// A write pause lets reads pass. A command that need not wait proceeds even if its client has been killed.
func TestPauseOfWritesLetsReadsPass(t *testing.T) {
	var p State
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if !p.WaitWrites(ctx) || !p.WaitReads(ctx) {
		t.Error("without a pause a command waits")
	}
	p.Begin(time.Hour, false)
	if !p.WaitReads(ctx) || p.WaitWrites(ctx) {
		t.Error("a pause of writes: a read must pass, a killed client's write must not")
	}
	if !p.WaitFor(ctx, &command.Spec{Name: "get"}) || p.WaitFor(ctx, &command.Spec{Name: "pfcount"}) {
		t.Error("a pause of writes holds PFCOUNT, as Redis does, and not GET")
	}
}
