package replication

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/internal/ability"
)

// streamView is a Backlog as ability.Stream, for a node that counts external replicas as its own.
type streamView struct{ b *Backlog }

func (s streamView) Position() (id string, offset int64) {
	s.b.mu.Lock()
	defer s.b.mu.Unlock()
	return s.b.id, s.b.end
}

func (s streamView) Replicas() (all []ability.StreamReplica) {
	s.b.mu.Lock()
	defer s.b.mu.Unlock()
	now := time.Now()
	for _, r := range s.b.replicas {
		if !r.RDBOnly && !r.c.Closed() {
			all = append(all, ability.StreamReplica{Addr: r.addr(), Online: r.online, Offset: r.acked, Lag: r.silent(now)})
		}
	}
	return all
}

const encodedGetAck = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n"

func (s streamView) Wait(ctx context.Context, want int) int {
	b := s.b
	b.mu.Lock()
	defer b.mu.Unlock()
	for goal := b.written; ; {
		got := b.countAcked(goal)
		if got >= want || ctx.Err() != nil {
			return got
		}
		if b.asked < goal && len(b.replicas) > 0 { // Replicas acknowledge only once a second by themselves.
			b.asked = b.end
			b.append([]byte(encodedGetAck))
		}
		if b.acks == nil {
			b.acks = make(chan struct{})
		}
		acks := b.acks
		b.mu.Unlock()
		select {
		case <-acks:
		case <-ctx.Done():
		}
		b.mu.Lock()
	}
}

// countAcked returns how many replicas have the stream up to an offset. The caller holds mu.
func (b *Backlog) countAcked(offset int64) (n int) {
	for _, r := range b.replicas {
		if r.hasAcked && r.acked >= offset && !r.c.Closed() {
			n++
		}
	}
	return n
}

// wakeWaiters has the callers of Wait count again. The caller holds mu.
func (b *Backlog) wakeWaiters() {
	if b.acks != nil {
		close(b.acks)
		b.acks = nil
	}
}
