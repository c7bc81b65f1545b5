// Package testport reserves loopback ports for servers that a test starts later, or stops and starts again. The tests
// of several packages run at once, so a port that was merely seen to be free may be taken before its server listens.
//
// A process reserves a block of ports by listening on the block's first port until it exits, and hands out each of the
// others once.
package testport

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
)

// The ports are below the ephemeral range, so that no outgoing connection takes the port of a node that is down.
const (
	portMin   = 12000
	portMax   = 31000
	blockSize = 50
	blocks    = (portMax - portMin) / blockSize
	// Redis's test suite picks its own port from this block when integration/conformance runs it.
	conformanceBlock = 21500
)

// T is the part of testing.TB that programs other than tests have too.
type T interface {
	Helper()
	Fatal(args ...any)
}

// Processes start at different blocks, so that one rarely gets the ports of another that has just exited.
var shared = allocator{block: os.Getpid() * 61 % blocks}

// Reserve returns the first of n consecutive unused ports. No other call gets any of them while this process runs.
func Reserve(t T, n int) int {
	t.Helper()
	first, err := shared.reserve(n)
	if err != nil {
		t.Fatal(err)
	}
	return first
}

// Addr reserves one port and returns its address.
func Addr(t T) string {
	t.Helper()
	return loopback(Reserve(t, 1))
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

type allocator struct {
	mu        sync.Mutex
	block     int            // the number of the block to try next
	next, end int            // what is left of the current block
	held      []net.Listener // one per reserved block
}

func (a *allocator) reserve(n int) (first int, err error) {
	if n < 1 || n >= blockSize {
		return 0, fmt.Errorf("cannot reserve %d consecutive ports: the range is 1 to %d", n, blockSize-1)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for found := 0; found < n; a.next++ {
		if a.next == a.end {
			if err := a.reserveBlock(); err != nil {
				return 0, err
			}
			found = 0
		}
		found++
		if probe(a.next) != nil { // An unrelated program may use the port.
			found = 0
		}
	}
	return a.next - n, nil
}

func (a *allocator) reserveBlock() (err error) {
	for range blocks {
		first := portMin + a.block*blockSize
		a.block = (a.block + 1) % blocks
		if first == conformanceBlock {
			continue
		}
		var l net.Listener
		if l, err = net.Listen("tcp", loopback(first)); err == nil {
			a.held = append(a.held, l)
			a.next, a.end = first+1, first+blockSize
			return nil
		}
	}
	return fmt.Errorf("no free block of ports: %w", err)
}

// probe checks that a server could bind the port. It keeps other tests from starting a process meanwhile, because a
// child holds a copy of every socket between fork and exec, and would thus occupy the port after the probe. It cannot
// use package net, which takes the same lock on some systems.
func probe(port int) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(fd)
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		return err
	}
	return syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}})
}
