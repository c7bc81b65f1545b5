// Package longread limits the reads that run on copies of the state at one time (ADR 44). Each of them occupies a core,
// and keeps the data in its copy alive when writes replace them.
//
// Brief reads have a lane of their own, so that they never wait for one that takes seconds. Each lane always lets at
// least one read run.
package longread

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/quota"
)

// Limiter holds the lanes. Any goroutine may use it.
type Limiter struct {
	brief, large lane
	// OnLarge, if not nil, is called when a large read begins and when it ends. It must be set before the first read.
	OnLarge func(running bool)
}

// lane limits both the number of reads and the bytes of their copies, by charging each read at least for one seat.
type lane struct {
	pool *quota.Pool
	seat int64
}

// NewLimiter returns a limiter for a process that has the given cores, and bytes for the copies of each lane. Large
// reads get half of the cores, so that writes and short reads find a free one.
func NewLimiter(cores int, bytes int64) *Limiter {
	newLane := func(seats int) lane { return lane{quota.NewPool(bytes), max(bytes/int64(seats), 1)} }
	return &Limiter{brief: newLane(cores), large: newLane(max(cores/2, 1))}
}

// NewPass returns the pass for one connection.
func (l *Limiter) NewPass() Pass { return Pass{limiter: l} }

// Pass is a connection's command.CopyLimiter. It belongs to the connection's owner.
type Pass struct {
	limiter *Limiter
	lane    *lane // the one that share is from, or nil
	share   quota.Share
	// refused is valid while wasRefused is set.
	refused    command.LongRead
	wasRefused bool
}

// AllowCopy implements command.CopyLimiter.
func (p *Pass) AllowCopy(read command.LongRead) bool {
	if p.lane == &p.limiter.large || p.lane != nil && !read.Large {
		return true
	}
	lane := p.laneOf(read)
	if !lane.pool.TryTake(&p.share, max(read.Bytes, lane.seat)) {
		p.refused, p.wasRefused = read, true
		return false
	}
	p.enter(lane)
	return true
}

func (p *Pass) enter(lane *lane) {
	p.lane = lane
	p.notify(true)
}

func (p *Pass) notify(running bool) {
	if l := p.limiter; p.lane == &l.large && l.OnLarge != nil {
		l.OnLarge(running)
	}
}

// laneOf leaves the current lane and returns the one for a read.
func (p *Pass) laneOf(read command.LongRead) *lane {
	if p.Leave(); read.Large {
		return &p.limiter.large
	}
	return &p.limiter.brief
}

// Refused returns the read that AllowCopy has refused, if there is one since the last Wait or Leave.
func (p *Pass) Refused() (command.LongRead, bool) { return p.refused, p.wasRefused }

// Wait waits until a read may run. It returns false if cancel is closed first.
func (p *Pass) Wait(read command.LongRead, cancel <-chan struct{}) bool {
	lane := p.laneOf(read)
	if !lane.pool.Take(&p.share, max(read.Bytes, lane.seat), cancel) {
		return false
	}
	p.enter(lane)
	return true
}

// Leave ends the read. It is cheap if that was not long.
func (p *Pass) Leave() {
	if p.lane != nil {
		p.notify(false)
		p.lane.pool.Release(&p.share)
	}
	p.lane, p.wasRefused = nil, false
}

// Never is the command.CopyLimiter for goroutines that must not run long reads at all.
type Never struct{}

// AllowCopy implements command.CopyLimiter.
func (Never) AllowCopy(command.LongRead) bool { return false }
