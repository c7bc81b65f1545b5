// Package outbox keeps a shard's latest messages for the other shards (docs/adr/0018).
//
// Every node has a Backlog, so that a new leader can send what the last one may not have. Its methods are safe for
// concurrent use, and do not block.
package outbox

import (
	"sync"
	"time"
)

const (
	// BytesMax limits the messages that follow the oldest one.
	BytesMax = 32 << 20
	// KeepFor is how long a message is kept. It covers an election in the sending shard and one in the receiving one.
	KeepFor = 15 * time.Second
	// overheadBytes is what a message costs beside its bytes.
	overheadBytes = 64
)

// Message is one PUBLISH.
type Message struct {
	Encoded []byte
	added   time.Time
}

func (m *Message) cost() int { return len(m.Encoded) + overheadBytes }

// Backlog holds consecutive messages. The zero value is empty.
type Backlog struct {
	mu       sync.Mutex
	dropped  uint64 // the serial number before that of messages[0]
	messages []Message
	bytes    int
	// grown is closed at the next change of the last serial number. It is nil while nobody waits for that.
	grown chan struct{}
	// expiring is set while a timer is running that drops old messages.
	expiring bool
}

// Add appends the message with a serial number.
func (b *Backlog) Add(serial uint64, m Message) {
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
		time.AfterFunc(KeepFor, b.expire)
	}
	b.signal()
}

// SetLast names the shard's last message, which a snapshot may have kept this node from seeing.
func (b *Backlog) SetLast(serial uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if serial != b.last() {
		b.restart(serial)
		b.signal()
	}
}

// Batch is a part of a Backlog.
type Batch struct {
	// After is the serial number before that of the first message.
	After    uint64
	Messages []Message
}

// Last returns the serial number with which the batch ends.
func (b Batch) Last() uint64 { return b.After + uint64(len(b.Messages)) }

// Next returns the batch for a receiver that has the messages up to a serial number. It has one message, and more while
// they fit into bytesMax. It begins later, or is empty, if the messages that are due have been dropped. If nothing is
// due, Next returns a channel instead, which is closed when that may have changed.
func (b *Backlog) Next(received uint64, bytesMax int) (batch Batch, wait <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if received >= b.last() {
		if b.grown == nil {
			b.grown = make(chan struct{})
		}
		return Batch{}, b.grown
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

func (b *Backlog) last() uint64 { return b.dropped + uint64(len(b.messages)) }

func (b *Backlog) restart(after uint64) {
	b.dropped = after
	b.messages = nil
	b.bytes = 0
}

func (b *Backlog) dropOldest() {
	b.bytes -= b.messages[0].cost()
	b.messages[0] = Message{}
	b.messages = b.messages[1:]
	b.dropped++
}

func (b *Backlog) signal() {
	if b.grown != nil {
		close(b.grown)
		b.grown = nil
	}
}

// expire drops the old messages, and looks again every second while any are left.
func (b *Backlog) expire() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.messages) > 0 && time.Since(b.messages[0].added) >= KeepFor {
		b.dropOldest()
	}
	b.expiring = len(b.messages) > 0
	if b.expiring {
		time.AfterFunc(time.Second, b.expire)
		return
	}
	b.messages = nil
}
