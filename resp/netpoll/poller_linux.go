//go:build !portable

package netpoll

import (
	"encoding/binary"
	"errors"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Poller is an epoll set. It waits inside Go's own poller, so that it blocks no thread. The sockets stay registered
// with Go too, so goroutines can still read and write them.
type Poller struct {
	set    *os.File
	raw    syscall.RawConn
	waker  int // an eventfd
	events [pollEventsMax]unix.EpollEvent
}

const (
	pollEventsMax = 128
	wakerID       = 0 // connections are numbered from 1
)

// pollInput is edge-triggered, so a socket must be drained after each event.
const pollInput = unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLET

// New returns a Poller without sockets.
func New() (*Poller, error) {
	set, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	if err := unix.SetNonblock(set, true); err != nil { // This makes os.NewFile register it with Go's poller.
		return nil, errors.Join(os.NewSyscallError("fcntl", err), unix.Close(set))
	}
	p := &Poller{set: os.NewFile(uintptr(set), "epoll"), waker: -1}
	if p.waker, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		return nil, errors.Join(os.NewSyscallError("eventfd", err), p.set.Close())
	}
	if p.raw, err = p.set.SyscallConn(); err == nil {
		err = p.control(unix.EPOLL_CTL_ADD, p.waker, wakerID, pollInput)
	}
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// NewForHangups returns a Poller for AddHangup, Remove, AwaitEvent and Poll. Unlike New it works on every platform.
func NewForHangups() (*Poller, error) { return New() }

// pollHangup fires once, when the peer closes.
const pollHangup = unix.EPOLLRDHUP | unix.EPOLLONESHOT

func (p *Poller) control(op, fd int, id int64, events uint32) (err error) {
	e := unix.EpollEvent{Events: events, Fd: int32(id), Pad: int32(id >> 32)}
	if cerr := p.raw.Control(func(set uintptr) {
		err = os.NewSyscallError("epoll_ctl", unix.EpollCtl(int(set), op, fd, &e))
	}); cerr != nil {
		return cerr
	}
	return err
}

// Add reports a socket's input under id until the socket is closed, including input that has already arrived.
func (p *Poller) Add(rc syscall.RawConn, id int64) error {
	return p.controlSocket(unix.EPOLL_CTL_ADD, rc, id, pollInput)
}

// AddHangup reports once that the peer has closed or half-closed a socket, even if it has done so already.
func (p *Poller) AddHangup(rc syscall.RawConn, id int64) error {
	return p.controlSocket(unix.EPOLL_CTL_ADD, rc, id, pollHangup)
}

// Remove stops watching a socket.
func (p *Poller) Remove(rc syscall.RawConn) error {
	return p.controlSocket(unix.EPOLL_CTL_DEL, rc, 0, 0)
}

func (p *Poller) controlSocket(op int, rc syscall.RawConn, id int64, events uint32) (err error) {
	if rc == nil {
		return nil // Closing the socket has removed it.
	}
	if cerr := rc.Control(func(fd uintptr) { err = p.control(op, int(fd), id, events) }); cerr != nil {
		return cerr
	}
	return err
}

// AwaitEvent blocks until Poll has something to report, or the Poller is closed.
func (p *Poller) AwaitEvent() error {
	return p.raw.Read(func(set uintptr) bool {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(set), Events: unix.POLLIN}}, 0)
		return n > 0 || err != nil && err != unix.EINTR
	})
}

// Poll reports pending events without blocking. It must not run concurrently with Wait.
func (p *Poller) Poll(f func(id int64)) {
	_ = p.raw.Control(func(set uintptr) {
		for {
			n, err := p.pollNow(set)
			if err == unix.EINTR {
				continue
			}
			for i := range p.events[:n] {
				e := &p.events[i]
				f(int64(e.Pad)<<32 | int64(uint32(e.Fd)))
			}
			if n < len(p.events) {
				return
			}
		}
	})
}

// Wait calls f for each socket that has an event. If block is set, it waits for one. Only one goroutine may call it.
func (p *Poller) Wait(block bool, f func(id int64, hungUp bool)) error {
	n, err := 0, error(nil)
	rerr := p.raw.Read(func(set uintptr) bool {
		for {
			n, err = p.pollNow(set)
			if err != unix.EINTR {
				return n > 0 || err != nil || !block
			}
		}
	})
	if rerr != nil {
		return rerr
	}
	if err != nil {
		return os.NewSyscallError("epoll_wait", err)
	}
	for i := range p.events[:n] {
		e := &p.events[i]
		if id := int64(e.Pad)<<32 | int64(uint32(e.Fd)); id != wakerID {
			f(id, e.Events&(unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR) != 0)
		}
	}
	return nil
}

// Wake interrupts the current or the next Wait. Any goroutine may call it before Close.
func (p *Poller) Wake() {
	_, _ = unix.Write(p.waker, []byte{1, 0, 0, 0, 0, 0, 0, 0}) // If the counter is full, a wake-up is pending.
}

// Close releases the descriptors and ends AwaitEvent.
func (p *Poller) Close() error {
	err := p.set.Close()
	if p.waker >= 0 {
		err = errors.Join(err, unix.Close(p.waker))
	}
	return err
}

const tcpClosed = 7 // TCP_CLOSE, in the first byte of tcp_info

// Delivered waits until the peer has acknowledged all output. It returns false if the peer has closed the connection
// entirely. A half-closed peer can still read.
func Delivered(rc syscall.RawConn, timeout time.Duration) bool {
	if rc == nil {
		return false
	}
	for end := time.Now().Add(timeout); time.Now().Before(end); time.Sleep(time.Millisecond) { // No event signals this.
		left, state := 0, [4]byte{}
		if err := rc.Control(func(fd uintptr) {
			left, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
			info, _ := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) // its first four bytes
			binary.NativeEndian.PutUint32(state[:], uint32(info))
		}); err != nil || state[0] == tcpClosed {
			return false
		}
		if left == 0 {
			return true
		}
	}
	return true // It may have arrived.
}

// Unread returns how many bytes have arrived and were not read, or -1 if that is unknown.
func Unread(rc syscall.RawConn) int { return ioctlBytes(rc, unix.SIOCINQ) }

func ioctlBytes(rc syscall.RawConn, what uint) int {
	bytes := -1
	if rc == nil {
		return bytes
	}
	_ = rc.Control(func(fd uintptr) {
		if n, err := unix.IoctlGetInt(int(fd), what); err == nil {
			bytes = n
		}
	})
	return bytes
}

// pollNow collects pending events. It never blocks, so it bypasses the scheduler as package sockio does.
func (p *Poller) pollNow(set uintptr) (int, error) {
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, set, uintptr(unsafe.Pointer(&p.events)), pollEventsMax, 0, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
