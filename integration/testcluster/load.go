package testcluster

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	loadTimeout = 8 * time.Second // per write; longer than the nodes' write-timeout-ms
	loadRotate  = 5 * time.Millisecond
	// loadBurst is how long the writers stay at full speed after AwaitAcks has returned, so that the fault that the
	// test injects next meets writes in flight.
	loadBurst = 50 * time.Millisecond
)

// Client sends commands to one address. *respclient.Conn implements it.
type Client interface {
	Do(args ...string) (respclient.Value, error)
	Close() error
}

// ErrNotSent is wrapped by the error of Client.Do when the command was certainly not sent.
var ErrNotSent = errors.New("not sent")

// LoadOptions configures a Load.
type LoadOptions struct {
	Writers int
	// Dial connects to an address. The default uses respclient.
	Dial func(addr string) (Client, error)
	// Pause is the delay between two writes of one writer.
	Pause time.Duration
	// IdlePause is an additional pause that applies while the test is not waiting in AwaitAcks.
	IdlePause time.Duration
	// ValueBytes pads the values of SET.
	ValueBytes int
}

// Outcome is the outcome of a write as its client sees it.
type Outcome byte

// Unknown stands for an UNKNOWN reply, and Closed for a lost connection or a timeout. In both cases the write may or
// may not have been applied.
const (
	Acked Outcome = iota
	Refused
	Unknown
	Closed
)

// Load is a set of writers. Each increments its own counter and sets a series of new keys. Like a simple client with a
// list of addresses, a writer stays on a node while its writes succeed and otherwise tries the next one. The Await
// methods belong to the test's goroutine, and the others are safe for concurrent use.
type Load struct {
	c       *Cluster
	o       LoadOptions
	prefix  string
	writers []*writer
	stop    chan struct{}
	wg      sync.WaitGroup
	once    sync.Once

	busyUntil atomic.Int64 // Unix time in nanoseconds until which IdlePause does not apply

	mu         sync.Mutex
	acks       []ack // in chronological order
	violations []string
}

type ack struct {
	at   time.Time
	addr string
}

// StartLoad starts writers that run until Load.Stop is called or the test ends.
func (c *Cluster) StartLoad(o LoadOptions) *Load {
	l := &Load{c: c, o: o, prefix: fmt.Sprintf("load%d", time.Now().UnixNano()), stop: make(chan struct{})}
	if l.o.Dial == nil {
		l.o.Dial = func(addr string) (Client, error) {
			conn, err := dialAs(addr, c.o.Password)
			if err != nil {
				return nil, err
			}
			conn.Timeout = loadTimeout
			return conn, nil
		}
	}
	addrs := c.Addrs()
	for i := range o.Writers {
		w := &writer{l: l, name: fmt.Sprintf("%s:%d", l.prefix, i), addrs: addrs}
		l.writers = append(l.writers, w)
		l.wg.Go(w.run)
	}
	c.t.Cleanup(l.halt)
	return l
}

func (l *Load) halt() {
	l.once.Do(func() { close(l.stop) })
	l.wg.Wait()
}

func (l *Load) acked(addr string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acks = append(l.acks, ack{time.Now(), addr})
}

func (l *Load) violated(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.violations = append(l.violations, fmt.Sprintf(format, args...))
}

// Acks counts the acknowledged writes so far.
func (l *Load) Acks() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acks)
}

// AwaitAcks waits until the given number of further writes has been acknowledged.
func (l *Load) AwaitAcks(more int) {
	l.c.t.Helper()
	want := l.Acks() + more
	l.c.Await(fmt.Sprintf("%d writes", want), func() bool {
		l.busyUntil.Store(time.Now().Add(loadBurst).UnixNano())
		return l.Acks() >= want
	})
}

// AwaitAckAfter waits for the first write after moment that a node other than the excluded one acknowledges, and
// returns the time from moment to that write.
func (l *Load) AwaitAckAfter(moment time.Time, excluded string) time.Duration {
	l.c.t.Helper()
	var took time.Duration
	l.c.Await("a write is acknowledged", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		from, _ := slices.BinarySearchFunc(l.acks, moment, func(a ack, at time.Time) int { return a.at.Compare(at) })
		for _, a := range l.acks[from:] {
			if a.addr != excluded {
				took = a.at.Sub(moment)
				return true
			}
		}
		return false
	})
	return took
}

// LongestPause returns the longest interval between from and to in which no write was acknowledged.
func (l *Load) LongestPause(from, to time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	longest, last := time.Duration(0), from
	for _, a := range l.acks {
		if a.at.Before(from) {
			continue
		}
		if a.at.After(to) {
			break
		}
		longest, last = max(longest, a.at.Sub(last)), a.at
	}
	return max(longest, to.Sub(last))
}

// writer is one client of a Load. Its goroutine owns all fields until the load has stopped.
type writer struct {
	l     *Load
	name  string
	addrs []string
	at    int
	conn  Client

	counter, unknown int64 // increments that were acknowledged, and those with an unknown outcome
	last             int64 // the last reply to INCR
	unknownSince     int64 // increments with an unknown outcome since that reply
	sets             []Outcome
	counts           [Closed + 1]int
}

func (w *writer) run() {
	defer func() {
		if w.conn != nil {
			_ = w.conn.Close()
		}
	}()
	for i := 0; ; i++ {
		select {
		case <-w.l.stop:
			return
		default:
		}
		if !w.connect() {
			w.sleep(loadRotate)
			continue
		}
		if i%2 == 0 {
			w.incr()
		} else {
			w.set()
		}
		if w.l.o.Pause > 0 {
			w.sleep(w.l.o.Pause)
		}
		if w.l.o.IdlePause > 0 && time.Now().UnixNano() > w.l.busyUntil.Load() {
			w.sleep(w.l.o.IdlePause)
		}
	}
}

func (w *writer) sleep(d time.Duration) {
	select {
	case <-w.l.stop:
	case <-time.After(d):
	}
}

// connect dials the current address if there is no connection. On failure it advances to the next address.
func (w *writer) connect() bool {
	if w.conn != nil {
		return true
	}
	conn, err := w.l.o.Dial(w.addrs[w.at])
	if err != nil {
		w.at = (w.at + 1) % len(w.addrs)
		return false
	}
	w.conn = conn
	return true
}

// nextAddr drops the connection after a failed write and advances to the next address.
func (w *writer) nextAddr() {
	_ = w.conn.Close()
	w.conn = nil
	w.at = (w.at + 1) % len(w.addrs)
	if w.at == 0 {
		w.sleep(loadRotate)
	}
}

func (w *writer) send(args ...string) (respclient.Value, Outcome) {
	addr := w.addrs[w.at]
	v, err := w.conn.Do(args...)
	outcome := Acked
	switch {
	case errors.Is(err, ErrNotSent):
		outcome = Refused
	case err != nil:
		outcome = Closed
	case v.IsError():
		outcome = outcomeOf(v.Str)
	}
	w.counts[outcome]++
	if outcome == Acked {
		w.l.acked(addr)
	} else {
		w.nextAddr()
	}
	return v, outcome
}

func (w *writer) incr() {
	v, outcome := w.send("INCR", w.name+":n")
	switch outcome {
	case Acked:
		w.counter++
		if v.Int <= w.last || v.Int > w.last+1+w.unknownSince {
			w.l.violated("%s: INCR answered %d after %d, with %d of unknown end between", w.name, v.Int, w.last, w.unknownSince)
		}
		w.last, w.unknownSince = v.Int, 0
	case Unknown, Closed:
		w.unknown++
		w.unknownSince++
	}
}

func (w *writer) set() {
	i := len(w.sets)
	_, outcome := w.send("SET", w.key(i), w.value(i))
	w.sets = append(w.sets, outcome)
}

func (w *writer) key(i int) string { return fmt.Sprintf("%s:k%d", w.name, i) }

func (w *writer) value(i int) string {
	return fmt.Sprintf("%s=%0*d", w.name, max(w.l.o.ValueBytes-len(w.name)-1, 1), i)
}
