package pause

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// State is the current pause. The zero value is not paused.
type State struct {
	active  atomic.Bool  // checked for every command
	held    atomic.Int64 // paused commands, which INFO counts as blocked clients
	mu      sync.Mutex   // guards the rest
	until   time.Time
	all     bool          // reads wait too
	changed chan struct{} // closed when the pause ends or changes
	closed  bool          // set by Close
}

// Begin starts a pause or, as in Redis 7.0, extends one: the later end and the wider mode win. It returns the end.
func (p *State) Begin(d time.Duration, all bool) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	until := time.Now().Add(d)
	if p.changed == nil || time.Now().After(p.until) {
		p.all, p.until = all, until
	} else {
		p.all = p.all || all
		if until.After(p.until) {
			p.until = until
		}
	}
	p.changeLocked()
	p.active.Store(true)
	return p.until
}

func (p *State) changeLocked() {
	if p.changed != nil {
		close(p.changed)
	}
	p.changed = make(chan struct{})
}

// Unpause ends the pause.
func (p *State) Unpause() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endLocked()
}

func (p *State) endLocked() {
	p.until = time.Time{}
	p.active.Store(false)
	p.changeLocked()
}

// Close ends the pause, and lets no later one hold a command.
func (p *State) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.endLocked()
}

// WaitWrites returns when a write may proceed, and WaitReads when a read may. Both return false if ctx ended during the
// wait. The client was killed then, and the command must not run.
func (p *State) WaitWrites(ctx context.Context) bool { return p.wait(ctx, false) }
func (p *State) WaitReads(ctx context.Context) bool  { return p.wait(ctx, true) }

// HeldAsWrite lists further commands that CLIENT PAUSE WRITE holds. Redis replicates PFCOUNT's cached count and
// published messages. MIGRATE is a write that the connection executes itself.
var HeldAsWrite = map[string]bool{"migrate": true, "pfcount": true, "publish": true, "spublish": true}

// WaitFor waits until a command that is not proposed to the log may proceed.
func (p *State) WaitFor(ctx context.Context, spec *command.Spec) bool {
	return p.wait(ctx, !HeldAsWrite[spec.Name])
}

func (p *State) wait(ctx context.Context, read bool) bool {
	waited := false
	for p.active.Load() {
		left, over := p.Remaining(read)
		if left <= 0 {
			break
		}
		if !waited {
			waited = true
			p.held.Add(1)
			defer p.held.Add(-1)
		}
		select {
		case <-time.After(left):
		case <-over:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			break
		}
	}
	return !waited || ctx.Err() == nil
}

// Remaining returns the remaining pause for a read or write, or 0, and a channel that is closed when the pause changes.
func (p *State) Remaining(read bool) (time.Duration, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	left := time.Until(p.until)
	if left <= 0 || p.closed {
		p.active.Store(false)
		return 0, nil
	}
	if read && !p.all {
		return 0, nil
	}
	return left, p.changed
}

// Active reports whether a pause may be in force. It takes no lock.
func (p *State) Active() bool { return p.active.Load() }

// Held returns the number of commands that wait.
func (p *State) Held() int64 { return p.held.Load() }
