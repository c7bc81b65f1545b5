package shard

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/shardmail"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/transport"
)

// The messages of PUBLISH go from this shard's leader to the other leaders, which log them for their own subscribers.
// They are numbered, so a batch is sent until it is answered, and a new leader begins with its whole backlog. The
// receiver delivers each message once, and closes its subscribers if one is missing (docs/adr/0018).
//
// A request is the body of an EntryMail. The response is the serial number that the receiver has reached, as a u64.

// published runs under the machine's lock. A message has no number if it is replayed from an old release's log.
func (m *Manager) published(serial uint64, channel, text string) {
	if serial != 0 {
		m.backlog.Add(serial, mailMessage{Encoded: fsm.AppendMessage(nil, channel, text)})
	}
}

// sendMail passes the backlog to another shard until ctx ends.
func (m *Manager) sendMail(ctx context.Context, shard string) {
	m.machine.ViewMailSent(m.backlog.SetLast)
	var received uint64
	for pause := moveRetryMin; ctx.Err() == nil; {
		batch, wait := m.backlog.Next(received, batchBytesDefault)
		if wait != nil {
			select {
			case <-wait:
			case <-ctx.Done():
			}
			continue
		}
		reached, err := m.sendBatch(ctx, shard, batch)
		if err != nil {
			tick.Sleep(ctx, pause)
			pause = min(2*pause, mailRetryMax)
			continue
		}
		received = max(batch.Last(), reached)
		pause = moveRetryMin
	}
}

// mailRetryMax bounds the delay that retries add to a message after an election.
const mailRetryMax = 10 * moveRetryMin

func (m *Manager) sendBatch(ctx context.Context, shard string, batch mailBatch) (reached uint64, err error) {
	s := m.machine.Slots()
	if s == nil || s.Removed {
		return 0, slots.ErrNotSharded
	}
	req := shardmail.Header{
		Shard: s.Shard,
		After: shardmail.Position{Incarnation: s.Incarnation, Serial: batch.After},
		Count: uint64(len(batch.Messages)),
	}.Append(nil)
	for _, message := range batch.Messages {
		req = append(req, message.Encoded...)
	}
	resp, err := m.call(ctx, shard, methodMail, req)
	if err != nil {
		return 0, err
	}
	if len(resp) != 8 {
		return 0, errors.New(release.AdviceNotFinal)
	}
	return binary.LittleEndian.Uint64(resp), nil
}

// handleMail logs a batch of another shard, unless it brings nothing new.
func (m *Manager) handleMail(_ context.Context, peer transport.Identity, req []byte) ([]byte, error) {
	shard, err := m.messagesFrom(peer)
	if err != nil {
		return nil, err
	}
	h, _, ok := shardmail.Cut(req)
	if !ok || h.Shard != shard {
		return nil, errors.New("a malformed batch of messages")
	}
	if err := m.checkMail(shard, h.After.Incarnation); err != nil {
		return nil, err
	}
	received := m.machine.MailReceived(shard)
	var reached uint64
	switch {
	case h.IsNews(received):
		if _, err := m.node.ApplyMail(req); err != nil {
			return nil, err
		}
	case h.After.Incarnation == received.Incarnation:
		reached = received.Serial
	}
	return binary.LittleEndian.AppendUint64(nil, reached), nil
}

// messagesFrom returns the shard of a node that sends messages, or why this node does not take them.
func (m *Manager) messagesFrom(peer transport.Identity) (shard string, err error) {
	s := m.machine.Slots()
	if s == nil {
		return "", slots.ErrNotSharded
	}
	shard = slots.ShardID(peer.ClusterID)
	if from, known := s.Peers[shard]; !known || from.Removed {
		return "", errors.New("messages from an unknown shard")
	}
	if !m.node.Leading() {
		return "", command.ErrNotLeader
	}
	return shard, nil
}
