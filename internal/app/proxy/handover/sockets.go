// Package handover lets listening sockets outlive a process, so that a restart refuses no connection. They come from
// systemd, or from the process that is being replaced. Unlike with SO_REUSEPORT, both processes have the same socket,
// so no connection is lost that waits in its queue, and nobody shares a port by accident.
package handover

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
)

// Sockets has the listeners of a process. Its methods are safe for concurrent use.
type Sockets struct {
	mu sync.Mutex
	// spare has those that were inherited, until they are asked for.
	spare, used []net.Listener
}

// NewSockets begins with the listeners that the process was given.
func NewSockets(inherited []net.Listener) *Sockets { return &Sockets{spare: slices.Clone(inherited)} }

// Activated returns the listeners that systemd has passed, as sd_listen_fds(3) does. It may be called once.
func Activated() (listeners []net.Listener, err error) {
	const firstDescriptor = 3
	if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
		return nil, nil
	}
	count, _ := strconv.Atoi(os.Getenv("LISTEN_FDS"))
	for i := range count {
		l, err := adopt(firstDescriptor + i)
		if err != nil {
			return nil, fmt.Errorf("use socket %d of those from systemd: %w", i+1, err)
		}
		listeners = append(listeners, l)
	}
	return listeners, nil
}

func adopt(descriptor int) (net.Listener, error) {
	file := os.NewFile(uintptr(descriptor), "listener")
	defer file.Close()
	return net.FileListener(file)
}

// isAt reports whether listening at addr, which is host:port or a path, would collide with l.
func isAt(l net.Listener, addr string) bool {
	bound, isTCP := l.Addr().(*net.TCPAddr)
	if !isTCP {
		return l.Addr().String() == addr
	}
	wanted, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil || wanted.Port != bound.Port {
		return false
	}
	anywhere := wanted.IP == nil || wanted.IP.IsUnspecified()
	return wanted.IP.Equal(bound.IP) || (anywhere && bound.IP.IsUnspecified())
}

// Besides returns the addresses of the inherited listeners that are not among addrs.
func (s *Sockets) Besides(addrs []string) (others []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.spare {
		if !slices.ContainsFunc(addrs, func(addr string) bool { return isAt(l, addr) }) {
			others = append(others, l.Addr().String())
		}
	}
	return others
}

// Listen returns the inherited listener of an address, or else the one that open returns.
func (s *Sockets) Listen(addr string, open func() (net.Listener, error)) (l net.Listener, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.spare, func(l net.Listener) bool { return isAt(l, addr) }); i >= 0 {
		l = s.spare[i]
		s.spare = slices.Delete(s.spare, i, i+1)
	} else if l, err = open(); err != nil {
		return nil, err
	}
	s.used = append(s.used, l)
	return l, nil
}

// CloseAllBut closes the listeners other than kept, which may be nil. The path of an inherited one stays.
func (s *Sockets) CloseAllBut(kept net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range slices.Concat(s.spare, s.used) {
		if l != kept {
			_ = l.Close()
		}
	}
}
