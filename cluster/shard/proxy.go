package shard

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	proxylink "github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// ShardMembers returns the standalone ports of a shard, at which a proxy reaches it.
func (m *Manager) ShardMembers(ctx context.Context, shard string) (members []proxylink.Member, err error) {
	err = m.ask(ctx, shardRequest{shard, methodMembers, nil, &members})
	return members, err
}

func (m *Manager) handleMembers(ctx context.Context, _ request[struct{}]) ([]proxylink.Member, error) {
	if m.cfg.Members == nil {
		return nil, errors.New("this node serves no proxy")
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout/4) // A member that hangs must not hide the others.
	defer cancel()
	return m.cfg.Members(ctx), nil
}

// PinSlots sets or removes a pin at this shard's leader. It reports whether the shard has exactly the pin's slots, and
// could flush them.
func (m *Manager) PinSlots(ctx context.Context, pin proxylink.Pin) (holds bool, err error) {
	err = m.ask(ctx, shardRequest{m.node.ShardID(), methodPin, pin, &holds})
	return holds, err
}

func (m *Manager) handlePin(_ context.Context, r request[proxylink.Pin]) (holds bool, _ error) {
	if !m.mover.pins.set(r.Body) {
		return false, nil
	}
	s := m.machine.Slots()
	if s == nil {
		return r.Body.Digest == proxylink.Digest(slots.All().String()), nil
	}
	return !s.Fenced && len(s.Releases) == 0 && r.Body.Digest == proxylink.Digest(s.Owned.String()), nil
}

const (
	// pinTimeout outlasts a failover at another shard.
	pinTimeout = 5 * time.Second
	pinsMax    = 1024
	// pinnedPause is the time between the batches of a move that waits for a pin.
	pinnedPause = 20 * time.Millisecond
)

// pins keep a leader from releasing slots while a proxy flushes one shard after the other. They only help the flush to
// succeed. It is safe without them, because each shard checks in its log that it has the expected slots.
type pins struct {
	mu        sync.Mutex
	deadlines map[string]time.Time // by token
	releasing int                  // the releases that are being logged
}

// set reports whether the shard is going to keep the slots that it has now.
func (p *pins) set(pin proxylink.Pin) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expire()
	delete(p.deadlines, pin.Token)
	if pin.Digest == 0 || len(p.deadlines) >= pinsMax {
		return false
	}
	if p.deadlines == nil {
		p.deadlines = map[string]time.Time{}
	}
	p.deadlines[pin.Token] = time.Now().Add(pinTimeout)
	return p.releasing == 0
}

func (p *pins) expire() {
	now := time.Now()
	maps.DeleteFunc(p.deadlines, func(_ string, deadline time.Time) bool { return now.After(deadline) })
}

// beginRelease reports whether slots may be released. If so, endRelease must follow.
func (p *pins) beginRelease() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expire()
	if len(p.deadlines) > 0 {
		return false
	}
	p.releasing++
	return true
}

func (p *pins) endRelease() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.releasing--
}
