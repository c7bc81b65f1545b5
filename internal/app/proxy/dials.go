package proxy

import (
	"container/list"
	"context"
	"sync"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// dialsMax has, for each urgency, the number of running dials at which a further one must wait. That keeps a crowd from
// flooding a node with handshakes, and its steps leave room for what is more urgent.
var dialsMax = [...]int{relay.Settling: 64, relay.Commanding: 48, relay.Arriving: 40, relay.Waiting: 24}

// dialQueue lets dials begin in the order of their urgency, and otherwise in that of their arrival. It holds at most
// one for each client. The zero value is ready, and its methods are safe for concurrent use.
type dialQueue struct {
	mu      sync.Mutex
	running int
	queued  [len(dialsMax)]list.List // of channels, which are closed when their turn comes
}

// enter waits for a turn, which leave must end. It returns false if ctx ends first.
func (q *dialQueue) enter(ctx context.Context, urgency relay.Urgency) bool {
	turn := make(chan struct{})
	var place *list.Element
	q.change(func() { place = q.queued[urgency].PushBack(turn) })
	select {
	case <-turn:
		return true
	case <-ctx.Done():
	}
	q.change(func() {
		select {
		case <-turn:
			q.running--
		default:
			q.queued[urgency].Remove(place)
		}
	})
	return false
}

func (q *dialQueue) leave() { q.change(func() { q.running-- }) }

// change makes a change under the lock, and begins the turns that there is room for.
func (q *dialQueue) change(apply func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	apply()
	for urgency, limit := range dialsMax {
		queue := &q.queued[urgency]
		for queue.Len() > 0 && q.running < limit {
			q.running++
			close(queue.Remove(queue.Front()).(chan struct{}))
		}
	}
}
