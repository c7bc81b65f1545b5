//go:build !linux || portable

package netpoll

import (
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Poller serves only to find hang-ups on this platform. Each Poll passes all its sockets to poll(2).
type Poller struct {
	mu      sync.Mutex
	sockets []watchedSocket
	fds     []unix.PollFd // by the same index
	added   chan struct{} // capacity 1; wakes AwaitEvent
	closed  chan struct{}
}

type watchedSocket struct {
	rc    syscall.RawConn
	id    int64
	input bool // Input is reported too.
}

// hangupPollPeriod is how long a hang-up may stay unnoticed if nothing else calls Poll.
const hangupPollPeriod = 10 * time.Millisecond

var errNoPoller = errors.New("resp: no poller on this platform")

// New fails on this platform, where every connection has a goroutine.
func New() (*Poller, error) { return nil, errNoPoller }

// NewForHangups returns a Poller for AddHangup, Remove, AwaitEvent and Poll.
func NewForHangups() (*Poller, error) {
	return &Poller{added: make(chan struct{}, 1), closed: make(chan struct{})}, nil
}

// AddHangup reports once that the peer has closed or half-closed a socket, even if it has done so already.
func (p *Poller) AddHangup(rc syscall.RawConn, id int64) error {
	return p.add(watchedSocket{rc: rc, id: id})
}

// Add is AddHangup, but Poll also reports the socket whenever it has input.
func (p *Poller) Add(rc syscall.RawConn, id int64) error {
	return p.add(watchedSocket{rc: rc, id: id, input: true})
}

func (p *Poller) add(s watchedSocket) error {
	return s.rc.Control(func(fd uintptr) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.sockets = append(p.sockets, s)
		p.fds = append(p.fds, unix.PollFd{Fd: int32(fd), Events: unix.POLLIN | pollPeerClosed})
		select {
		case p.added <- struct{}{}:
		default:
		}
	})
}

// Remove stops watching a socket.
func (p *Poller) Remove(rc syscall.RawConn) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.sockets, func(s watchedSocket) bool { return s.rc == rc }); i >= 0 {
		p.removeLocked(i)
	}
	return nil
}

func (p *Poller) removeLocked(i int) {
	p.sockets, p.fds = slices.Delete(p.sockets, i, i+1), slices.Delete(p.fds, i, i+1)
}

// AwaitEvent blocks until Poll may have something to report, or the Poller is closed. It cannot wait in poll(2), which
// returns at once for as long as a client has unread input.
func (p *Poller) AwaitEvent() error {
	for {
		var due <-chan time.Time
		added := p.added
		p.mu.Lock()
		if len(p.sockets) > 0 {
			due, added = time.After(hangupPollPeriod), nil
		}
		p.mu.Unlock()
		select {
		case <-due:
			return nil
		case <-added:
		case <-p.closed:
			return os.ErrClosed
		}
	}
}

// Poll reports the hang-ups so far, without blocking.
func (p *Poller) Poll(f func(id int64)) {
	for _, id := range p.takeHangups() {
		f(id)
	}
}

func (p *Poller) takeHangups() (ids []int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if pollNow(p.fds) == 0 {
		return nil
	}
	for i := len(p.fds) - 1; i >= 0; i-- {
		if p.fds[i].Revents == 0 {
			continue
		}
		// A socket that this process has closed is dropped, since its descriptor may have been reused.
		hungUp := p.fds[i].Revents&(pollPeerClosed|unix.POLLHUP|unix.POLLERR) != 0
		err := p.sockets[i].rc.Control(func(fd uintptr) { hungUp = hungUp || atEOF(int(fd)) })
		if (hungUp || p.sockets[i].input) && err == nil {
			ids = append(ids, p.sockets[i].id)
		}
		if hungUp || err != nil {
			p.removeLocked(i)
		}
	}
	return ids
}

// pollNow returns how many descriptors have events.
func pollNow(fds []unix.PollFd) int {
	for {
		if n, err := unix.Poll(fds, 0); err != unix.EINTR {
			return max(n, 0)
		}
	}
}

// atEOF reports whether a socket's input has ended. It consumes nothing.
func atEOF(fd int) bool {
	n, _, err := unix.Recvfrom(fd, make([]byte, 1), unix.MSG_PEEK)
	return n == 0 && err == nil || err == unix.ECONNRESET
}

// Close ends AwaitEvent.
func (p *Poller) Close() error {
	close(p.closed)
	return nil
}

func (*Poller) Wait(bool, func(id int64, hungUp bool)) error { return errNoPoller }
func (*Poller) Wake()                                        {}
func Delivered(syscall.RawConn, time.Duration) bool          { return true }
func Unread(syscall.RawConn) int                             { return -1 }
