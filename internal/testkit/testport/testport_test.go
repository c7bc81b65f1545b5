package testport

import (
	"net"
	"os/exec"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// newAllocator stands for another test process.
func newAllocator(t *testing.T) *allocator {
	a := new(allocator)
	t.Cleanup(func() {
		for _, l := range a.held {
			_ = l.Close()
		}
	})
	return a
}

func TestProcessesShareNoPort(t *testing.T) {
	processes := []*allocator{newAllocator(t), newAllocator(t)}
	taken := map[int]bool{}
	for _, n := range []int{1, 2, 10, 30, 10, blockSize - 1, 1} {
		for _, a := range processes {
			first, err := a.reserve(n)
			testenv.Must(t, err)
			for port := first; port < first+n; port++ {
				if taken[port] || port%blockSize == 0 {
					t.Fatalf("port %d is given out twice, or marks a block", port)
				}
				taken[port] = true
			}
		}
	}
}

func TestPortInUseIsSkipped(t *testing.T) {
	a := newAllocator(t)
	first, err := a.reserve(3)
	testenv.Must(t, err)
	busy := first + 1
	l, err := net.Listen("tcp", loopback(busy))
	testenv.Must(t, err)
	defer l.Close()
	a.next = first
	if got, err := a.reserve(3); err != nil || got <= busy {
		t.Errorf("with port %d in use: %d, %v", busy, got, err)
	}
}

func TestImpossibleCountIsRefused(t *testing.T) {
	for _, n := range []int{0, blockSize} {
		if first, err := newAllocator(t).reserve(n); err == nil {
			t.Errorf("%d ports start at %d", n, first)
		}
	}
}

func TestPortIsFreeWhileProcessesStart(t *testing.T) {
	var starters sync.WaitGroup
	t.Cleanup(starters.Wait)
	for range 4 {
		starters.Go(func() {
			for t.Context().Err() == nil {
				if err := exec.Command("true").Run(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 2000 {
		l, err := net.Listen("tcp", Addr(t))
		testenv.Must(t, err)
		testenv.Must(t, l.Close())
	}
}
