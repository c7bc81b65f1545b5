package forward

import "sync"

// Inbox is what a leader knows of its followers' requests. The zero value is ready.
type Inbox struct {
	Dedup Dedup
	Gate  Gate
}

// Gate lets the leader stop taking the requests of one follower, and wait for those that it has taken. The zero value
// is open to all. It is safe for concurrent use.
type Gate struct {
	mu      sync.Mutex
	running map[string]int // the requests between Enter and Leave, by follower
	closed  map[string]chan struct{}
}

// Enter reports whether a follower's request may be logged. If so, Leave must be called once the request has ended.
func (g *Gate) Enter(follower string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed[follower] != nil {
		return false
	}
	if g.running == nil {
		g.running = make(map[string]int)
	}
	g.running[follower]++
	return true
}

// Leave ends a request that has entered.
func (g *Gate) Leave(follower string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running[follower]--
	if g.running[follower] > 0 {
		return
	}
	delete(g.running, follower)
	if drained := g.closed[follower]; drained != nil {
		close(drained)
	}
}

// Close refuses a follower's requests until Open. The channel is closed once none of its requests is running.
func (g *Gate) Close(follower string) (drained <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed == nil {
		g.closed = make(map[string]chan struct{})
	}
	done := make(chan struct{})
	g.closed[follower] = done
	if g.running[follower] == 0 {
		close(done)
	}
	return done
}

// Open undoes Close.
func (g *Gate) Open(follower string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.closed, follower)
}
