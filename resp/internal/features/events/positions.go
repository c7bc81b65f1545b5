package events

import (
	"context"
	"maps"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// position says how far a subscriber has come, and under which conditions. A proxy keeps its text without parsing it.
type position struct {
	// The subscriber has all messages up to the entry point.index. point.logTime is that of this entry or of the next.
	point
	// told is the wall clock of the node that had the subscriber then, in milliseconds since 1970.
	told int64
	// epoch is that of the shard's slots, and keyspace stands for the value of KeyspaceSetting.
	epoch, keyspace uint64
}

func (p position) String() string {
	b := make([]byte, 0, 64)
	for _, n := range [...]uint64{p.index, uint64(p.logTime), uint64(p.told), p.epoch, p.keyspace} {
		b = append(strconv.AppendUint(b, n, 36), '.')
	}
	return string(b[:len(b)-1])
}

func parsePosition(text string) (p position, ok bool) {
	var n [5]uint64
	for i := range n {
		var word string
		var err error
		word, text, _ = strings.Cut(text, ".")
		if n[i], err = strconv.ParseUint(word, 36, 64); err != nil {
			return p, false
		}
	}
	return position{point{n[0], int64(n[1])}, int64(n[2]), n[3], n[4]}, text == ""
}

// positionAt returns the position behind an entry, under the present conditions.
func (r *Router) positionAt(at point) position {
	p := position{point: at, told: r.history.now().UnixMilli(), keyspace: r.Keyspace.inEffect().fingerprint()}
	if st := r.backend.Slots(); st != nil {
		p.epoch = st.Epoch
	}
	return p
}

// fingerprint is equal for two selections exactly if they publish the same events.
func (s *selection) fingerprint() uint64 {
	n := uint64(s.classes) << 2
	if s.keyspace && n != 0 {
		n |= 1
	}
	if s.keyevent && n != 0 {
		n |= 2
	}
	return n
}

// markBehind returns the mark that follows the messages of an entry. It returns nil while no node could resume from it.
func (r *Router) markBehind(at point) *output.Mark {
	if r.history == nil || r.backend.Level() < release.LevelResumption {
		return nil
	}
	return output.NewMark(at.index, r.positionAt(at).String())
}

// sendMark queues a mark, unless it is nil.
func (r *Router) sendMark(to output.Receiver, mark *output.Mark) {
	if mark != nil {
		d := r.Delivery()
		d.After = mark
		d.Send(to, output.Push{Kind: output.MarkKind})
	}
}

// markedSubscribers are the subscribers that take marks. One that has left stays in the set until the next prune. The
// zero value is empty.
type markedSubscribers struct {
	count atomic.Int64 // of sessions
	// lastLeft is when a subscriber was last pruned. It is stored before count falls.
	lastLeft atomic.Pointer[time.Time]

	// mu is taken under the state machine's lock.
	mu       sync.Mutex
	sessions map[*session.Session]struct{}
}

func (m *markedSubscribers) add(s *session.Session) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sessions == nil {
		m.sessions = make(map[*session.Session]struct{})
	}
	m.sessions[s] = struct{}{}
	m.count.Store(int64(len(m.sessions)))
}

func (m *markedSubscribers) prune() {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := len(m.sessions)
	maps.DeleteFunc(m.sessions, func(s *session.Session, _ struct{}) bool { return !s.Subs.Any() || !s.TakesMarks() })
	if len(m.sessions) < before {
		m.lastLeft.Store(new(time.Now()))
		m.count.Store(int64(len(m.sessions)))
	}
}

func (m *markedSubscribers) each(f func(output.Receiver)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for s := range m.sessions {
		if s.Subs.Any() {
			f(s.Subs.Client)
		}
	}
}

// HasProxySubscribers reports whether a subscriber of this node may yet be resumed at another node. It does not block.
func (r *Router) HasProxySubscribers() bool {
	if r.marked.count.Load() > 0 {
		return true
	}
	left := r.marked.lastLeft.Load()
	return left != nil && time.Since(*left) < link.LoggingTime
}

const (
	// positionPeriod is how often subscribers are told their position. A crowd is told less often, so that the node
	// sends about positionsPerPeriod marks in a period, but nobody waits for more than periodsMax periods.
	positionPeriod     = 500 * time.Millisecond
	positionsPerPeriod = 2000
	periodsMax         = 10
)

// TellPositions ages the history, and keeps the positions of quiet subscribers within it, until ctx ends. KeepHistory
// must have been called.
func (r *Router) TellPositions(ctx context.Context) {
	for skipped := int64(0); tick.Wait(ctx, positionPeriod); skipped++ {
		r.history.grow()
		r.marked.prune()
		if count := r.marked.count.Load(); count > 0 && skipped >= min(1+count/positionsPerPeriod, periodsMax) {
			skipped = 0
			r.backend.BetweenEntries(r.tellPosition)
		}
	}
}

func (r *Router) tellPosition(index uint64, logTime int64, failed bool) {
	if mark := r.markBehind(point{index, logTime}); mark != nil && !failed {
		r.marked.each(func(c output.Receiver) { r.sendMark(c, mark) })
	}
}

// ChangeSubscriptions calls change, with which the owner of s begins or ends subscriptions and confirms that.
// takePushes must move the queued pushes into the replies.
//
// For a client that takes marks, the change happens between two entries, and its confirmations follow a mark. So the
// proxy always knows which subscriptions the messages behind its position are for.
func (r *Router) ChangeSubscriptions(s *session.Session, takePushes, change func()) {
	if !s.TakesMarks() || s.Executing {
		change()
		return
	}
	takePushes() // A long queue must not be encoded while the log waits.
	r.backend.BetweenEntries(func(index uint64, logTime int64, failed bool) {
		if failed {
			s.Subs.Client.(Listener).Dismiss()
		}
		r.sendMark(s.Subs.Client, r.markBehind(point{index, logTime}))
		takePushes()
		change()
		if s.Subs.Any() {
			r.marked.add(s)
		}
	})
}
