package outbound

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// Vouch sends one follower an index that is durable here, as if that index were committed (see package vouch). It does
// not block. A follower without an open pipeline gets nothing.
//
// The index always travels in an empty message behind its entry. A follower whose snapshot covers a message accepts it
// unchecked if the message says that it is committed (see package rpcfilter), and Raft would count entries in it.
func (t *Transport) Vouch(follower string, term, index uint64) {
	p := t.pipelines.named(follower)
	if p == nil {
		return
	}
	t.pipelines.thrift.Hurry(follower)
	for next := new(commitPoint{term, index}); ; {
		last := p.vouched.Load()
		if last != nil && last.term == term && last.index >= index {
			return
		}
		if p.vouched.CompareAndSwap(last, next) {
			break
		}
	}
	t.pipelines.spawn(func() {
		p.sendLock <- struct{}{}
		defer func() { <-p.sendLock }()
		p.sendVouchLocked()
	})
}

// sendVouchLocked is called again after each message of Raft, because the disk may be faster than the sender.
func (p *pipeline) sendVouchLocked() {
	if c := p.vouched.Load(); c != nil {
		p.announceLocked(*c)
	}
}

// Latency returns how long a follower takes to accept entries, or 0 if that is not known. open is false unless Raft has
// a pipeline to that follower, as while the follower catches up.
func (t *Transport) Latency(follower string) (latency time.Duration, open bool) {
	p := t.pipelines.named(follower)
	if p == nil {
		return 0, false
	}
	return p.Pipeline.Latency(), true
}

// named returns the pipeline to the follower of a name, or nil.
func (ps *pipelines) named(follower string) *pipeline {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for id, p := range ps.byID {
		if serverid.Name(id) == follower {
			return p
		}
	}
	return nil
}
