package workloads

import (
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// Newsletter is a series of numbered messages from a publisher that has one in flight at a time. Unlike CheckMessages,
// it judges each message when it is heard, so a run may be of any length. Any goroutine may use it. The zero value has
// no messages.
type Newsletter struct {
	mu   sync.Mutex
	sent []issue
}

type issue struct {
	outcome command.Outcome
	ended   time.Time // is zero while the message is in flight
}

// Publish calls send with the text of the next message, and records the outcome.
func (n *Newsletter) Publish(send func(text string) command.Outcome) {
	n.mu.Lock()
	number := len(n.sent)
	n.sent = append(n.sent, issue{outcome: command.Unknown})
	n.mu.Unlock()
	outcome := send(strconv.Itoa(number))
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sent[number] = issue{outcome, time.Now()}
}

// Reader is one subscription on one connection. It belongs to one goroutine.
type Reader struct {
	of *Newsletter
	// next is the first message that was sent after the confirmation, and is neither heard nor overtaken.
	next  int
	heard map[int]bool
}

// NewReader must be called when a subscription has been confirmed.
func (n *Newsletter) NewReader() *Reader {
	n.mu.Lock()
	defer n.mu.Unlock()
	return &Reader{of: n, next: len(n.sent), heard: map[int]bool{}}
}

// Hear takes the text of a message, and returns a violation or "". A message that overtakes an acknowledged one counts
// as a gap.
func (r *Reader) Hear(text string) (violation string) {
	r.of.mu.Lock()
	defer r.of.mu.Unlock()
	number, err := strconv.Atoi(text)
	switch {
	case err != nil || number < 0 || number >= len(r.of.sent):
		return "message " + text + " was heard, but nobody published it"
	case r.heard[number]:
		return "message " + text + " was heard twice"
	case r.of.sent[number].outcome == command.Refused:
		return "message " + text + " was heard, but had been refused"
	}
	r.heard[number] = true
	for ; r.next <= number; r.next++ {
		if r.next < number && r.of.sent[r.next].outcome == command.Applied {
			violation = fmt.Sprintf("a gap: message %d was acknowledged, but not heard before %d", r.next, number)
		}
	}
	return violation
}

// silenceMax is how long a proxy may keep a subscriber that gets nothing. Its node must first notice that it is stuck,
// and the proxy then looks for another for link.ResumeTime.
const silenceMax = link.ResumeTime + 20*time.Second

// Overdue returns a violation if a message has been owed for too long, or "". Call it only while the connection is
// open, and has nothing more to read.
func (r *Reader) Overdue() (violation string) {
	r.of.mu.Lock()
	defer r.of.mu.Unlock()
	for i, m := range r.of.sent[r.next:] {
		if m.outcome == command.Applied && time.Since(m.ended) > silenceMax {
			return fmt.Sprintf("a gap: message %d was acknowledged, but not heard in %v", r.next+i, silenceMax)
		}
	}
	return ""
}
