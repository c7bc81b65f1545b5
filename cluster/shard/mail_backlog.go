package shard

import (
	"sync"
	"time"
)

// A mailBacklog keeps a shard's latest messages for the other shards (docs/adr/0018).
//
// Every node has a mailBacklog, so that a new leader can send what the last one may not have. Its methods are safe for
// concurrent use, and do not block.

const (
	// BytesMax limits the messages that follow the oldest one.
	BytesMax = 32 << 20
	// mailKeepFor is how long a message is kept. It covers an election in the sending shard and one in the receiving one.
	mailKeepFor = 15 * time.Second
	// overheadBytes is what a message costs beside its bytes.
	overheadBytes = 64
)

// mailMessage is one PUBLISH.
type mailMessage struct {
	Encoded []byte
	added   time.Time
}

func (m *mailMessage) cost() int { return len(m.Encoded) + overheadBytes }

// mailBacklog holds consecutive messages. The zero value is empty.
type mailBacklog struct {
	mu       sync.Mutex
	dropped  uint64 // the serial number before that of messages[0]
	messages []mailMessage
	bytes    int
	// grown is closed at the next change of the last serial number. It is nil while nobody waits for that.
	grown chan struct{}
	// expiring is set while a timer is running that drops old messages.
	expiring bool
}

// Add appends the message with a serial number.
func (b *mailBacklog) Add(serial uint64, m mailMessage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if serial != b.last()+1 { // A snapshot has skipped messages.
		b.restart(serial - 1)
	}
	m.added = time.Now()
	b.messages = append(b.messages, m)
	b.bytes += m.cost()
	for b.bytes-b.messages[0].cost() > BytesMax {
		b.dropOldest()
	}
	if !b.expiring {
		b.expiring = true
		time.AfterFunc(mailKeepFor, b.expire)
	}
	b.signal()
}

// SetLast names the shard's last message, which a snapshot may have kept this node from seeing.
func (b *mailBacklog) SetLast(serial uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if serial != b.last() {
		b.restart(serial)
		b.signal()
	}
}

// mailBatch is a part of a mailBacklog.
type mailBatch struct {
	// After is the serial number before that of the first message.
	After    uint64
	Messages []mailMessage
}

// Last returns the serial number with which the batch ends.
func (b mailBatch) Last() uint64 { return b.After + uint64(len(b.Messages)) }

// Next returns the batch for a receiver that has the messages up to a serial number. It has one message, and more while
// they fit into bytesMax. It begins later, or is empty, if the messages that are due have been dropped. If nothing is
// due, Next returns a channel instead, which is closed when that may have changed.
func (b *mailBacklog) Next(received uint64, bytesMax int) (batch mailBatch, wait <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if received >= b.last() {
		if b.grown == nil {
			b.grown = make(chan struct{})
		}
		return mailBatch{}, b.grown
	}
	batch.After = max(received, b.dropped)
	for _, m := range b.messages[batch.After-b.dropped:] {
		bytesMax -= len(m.Encoded)
		if bytesMax < 0 && len(batch.Messages) > 0 {
			break
		}
		batch.Messages = append(batch.Messages, m)
	}
	return batch, nil
}

func (b *mailBacklog) last() uint64 { return b.dropped + uint64(len(b.messages)) }

func (b *mailBacklog) restart(after uint64) {
	b.dropped = after
	b.messages = nil
	b.bytes = 0
}

func (b *mailBacklog) dropOldest() {
	b.bytes -= b.messages[0].cost()
	b.messages[0] = mailMessage{}
	b.messages = b.messages[1:]
	b.dropped++
}

func (b *mailBacklog) signal() {
	if b.grown != nil {
		close(b.grown)
		b.grown = nil
	}
}

// expire drops the old messages, and looks again every second while any are left.
func (b *mailBacklog) expire() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.messages) > 0 && time.Since(b.messages[0].added) >= mailKeepFor {
		b.dropOldest()
	}
	b.expiring = len(b.messages) > 0
	if b.expiring {
		time.AfterFunc(time.Second, b.expire)
		return
	}
	b.messages = nil
}
