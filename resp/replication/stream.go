package replication

import (
	"context"
	"time"
)

// streamView is a Backlog as a Stream, for a node that counts external replicas as its own.
type streamView struct{ b *Backlog }

// Stream returns the argument of StandIn.UseStream.
func (b *Backlog) Stream() Stream { return streamView{b} }

func (s streamView) Position() (id string, offset int64) {
	id, _, offset = s.b.shown().span()
	return id, offset
}

func (s streamView) Replicas() (all []StreamReplica) {
	for _, b := range s.b.both() {
		all = append(all, b.listReplicas()...)
	}
	return all
}

func (b *Backlog) listReplicas() (all []StreamReplica) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	for _, r := range b.replicas {
		if !r.RDBOnly && !r.c.Closed() {
			all = append(all, StreamReplica{Addr: r.addr(), Online: r.online, Offset: r.acked, Lag: r.silent(now)})
		}
	}
	return all
}

func (s streamView) Wait(ctx context.Context, want int) int {
	backlogs := s.b.both()
	var goals [2]int64
	for i, b := range backlogs {
		goals[i] = b.lastWrite()
	}
	for {
		got := 0
		var acks [2]<-chan struct{}
		for i, b := range backlogs {
			var n int
			n, acks[i] = b.watchAcks(goals[i])
			got += n
		}
		if got >= want || ctx.Err() != nil {
			return got
		}
		for i, b := range backlogs {
			b.askForAcks(goals[i])
		}
		select {
		case <-acks[0]:
		case <-acks[1]:
		case <-ctx.Done():
		}
	}
}

func (b *Backlog) lastWrite() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.written
}

// watchAcks returns how many replicas have the stream up to an offset, and a channel that is closed when more may.
func (b *Backlog) watchAcks(offset int64) (int, <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.acks == nil {
		b.acks = make(chan struct{})
	}
	return b.countAcked(offset), b.acks
}

const encodedGetAck = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n"

// askForAcks asks once for an offset. Replicas acknowledge only once a second by themselves.
func (b *Backlog) askForAcks(offset int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.asked < offset && len(b.replicas) > 0 {
		b.asked = b.end
		b.append([]byte(encodedGetAck))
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
