package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/transport"
)

const (
	// outboxBytesMax limits the messages that wait for one shard. Further ones are dropped.
	outboxBytesMax = 32 << 20
	// messageOverhead is what a queued message costs beside its bytes.
	messageOverhead = 32
	// publishTimeout is how long messages wait for a shard's leader. It covers an election.
	publishTimeout = 5 * time.Second
	// A request starts with the id of the sender's outbox and a serial number, u64 each. An EntryMessages's body
	// follows.
	publishHeaderBytes = 16
)

// publisher takes the place of sendMail while this shard or the receiving one is below fsm.LevelMail. Its messages have
// no numbers. As in Redis Cluster, each arrives at most once, and may be lost without notice when a node fails.
type publisher struct {
	m       *Manager
	senders sync.WaitGroup

	mu       sync.Mutex
	outboxes map[string]*shardQueue // nil after close
	received map[string]receipt     // the last request of each shard
}

type receipt struct{ outbox, serial uint64 }

// shardQueue has the messages for one shard. A goroutine runs while it is not empty.
type shardQueue struct {
	receipt
	messages [][]byte // shared with the other outboxes
	bytes    int
	dropped  int
	sending  bool
}

func newPublisher(m *Manager) *publisher {
	p := &publisher{m: m, outboxes: map[string]*shardQueue{}, received: map[string]receipt{}}
	m.cfg.Peers.Handle(methodPublish, p.handle)
	return p
}

// close waits for the senders. The manager's context must have ended.
func (p *publisher) close() {
	p.mu.Lock()
	p.outboxes = nil
	p.mu.Unlock()
	p.senders.Wait()
}

// enqueue does not block. What a leader has queued is still sent after its term.
func (p *publisher) enqueue(message []byte, shards ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.outboxes == nil {
		return
	}
	for _, shard := range shards {
		o := p.outboxes[shard]
		if o == nil {
			o = &shardQueue{receipt: receipt{outbox: rand.Uint64()}}
			p.outboxes[shard] = o
		}
		if o.bytes >= outboxBytesMax {
			o.dropped++
			continue
		}
		o.messages, o.bytes = append(o.messages, message), o.bytes+len(message)+messageOverhead
		if !o.sending {
			o.sending = true
			p.senders.Go(func() { p.drain(p.m.ctx, shard, o) })
		}
	}
}

func (p *publisher) drain(ctx context.Context, shard string, o *shardQueue) {
	for req := p.take(shard, o); req != nil; req = p.take(shard, o) {
		if err := p.send(ctx, shard, req); err != nil {
			p.m.log.Warn("published messages may not have reached another shard", "shard", shard, "err", err)
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// take returns the next request, or nil if the outbox is empty.
func (p *publisher) take(shard string, o *shardQueue) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(o.messages) == 0 {
		if o.dropped > 0 {
			p.m.log.Warn("dropped published messages that another shard was too slow for", "shard", shard, "messages", o.dropped)
		}
		o.messages, o.dropped, o.sending = nil, 0, false
		return nil
	}
	o.serial++
	req := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, o.outbox), o.serial)
	for len(o.messages) > 0 && (len(req) == publishHeaderBytes || len(req)+len(o.messages[0]) <= batchBytesDefault) {
		req, o.bytes = append(req, o.messages[0]...), o.bytes-len(o.messages[0])-messageOverhead
		o.messages[0], o.messages = nil, o.messages[1:]
	}
	return req
}

// send repeats a request only while it has certainly not been logged.
func (p *publisher) send(ctx context.Context, shard string, req []byte) error {
	for start := time.Now(); ; {
		_, err := p.m.call(ctx, shard, methodPublish, req)
		_, refused := errors.AsType[*transport.RemoteError](err)
		if !refused && !transport.NeverSent(err) || time.Since(start) > publishTimeout || !tick.Sleep(ctx, moveRetryMin) {
			return err
		}
	}
}

// handle logs another shard's messages. It returns an error only if they are certainly not in the log.
func (p *publisher) handle(peer transport.Identity, req []byte) ([]byte, error) {
	shard, err := p.m.messagesFrom(peer)
	if err != nil {
		return nil, err
	}
	if len(req) < publishHeaderBytes {
		return nil, errors.New("a malformed batch of messages")
	}
	r := receipt{binary.LittleEndian.Uint64(req), binary.LittleEndian.Uint64(req[8:])}
	p.mu.Lock()
	last := p.received[shard]
	duplicate := last.outbox == r.outbox && last.serial >= r.serial
	if !duplicate {
		p.received[shard] = r
	}
	p.mu.Unlock()
	if duplicate {
		return nil, nil
	}
	if outcome, err := p.m.node.ApplyMessages(req[publishHeaderBytes:]); outcome == command.Refused {
		p.mu.Lock()
		p.received[shard] = last
		p.mu.Unlock()
		return nil, err
	}
	return nil, nil
}
