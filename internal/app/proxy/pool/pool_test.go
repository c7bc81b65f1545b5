package pool

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
)

// node is what a Pool dials. Its switches apply to new connections.
type node struct {
	dials                                     atomic.Int64
	refuses, hangs, silent, renewed, unlisted atomic.Bool
}

func (n *node) serve(nc net.Conn) {
	_, _ = io.ReadFull(nc, make([]byte, len(upgradeCommand)))
	if n.hangs.Load() {
		return
	}
	if n.refuses.Load() {
		_, _ = io.WriteString(nc, "-ERR max number of clients reached\r\n")
		return
	}
	_, _ = io.WriteString(nc, "+OK\r\n")
	if n.silent.Swap(false) {
		_, _ = io.Copy(io.Discard, nc)
		return
	}
	_ = mux.New(nc, mux.Config{Accept: func(s *mux.Stream) { _ = s.Close() }}).Run()
}

func TestConnectionIsKeptReadyAndReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := new(node)
		p := New(t.Context(), Config[*node]{
			Nodes: func() map[*node]bool {
				if n.unlisted.Load() {
					return nil
				}
				return map[*node]bool{n: true}
			},
			Dial: func(context.Context, *node) (net.Conn, error) {
				n.dials.Add(1)
				near, far := net.Pipe()
				go n.serve(far)
				return near, nil
			},
			Runs: func(*node) bool { return false }, Ended: func(*node, error) {},
			CertificatesChanged: func() bool { return n.renewed.Swap(false) },
		})
		go p.Run()
		crowd := func(want error) {
			var wg sync.WaitGroup
			for range 20 {
				wg.Go(func() {
					if s, err := p.Open(t.Context(), n); err != want {
						t.Errorf("got %v, want %v", err, want)
					} else if err == nil {
						_ = s.Close()
					}
				})
			}
			wg.Wait()
		}
		later := func(when string, dials, open int64) {
			time.Sleep(time.Minute)
			synctest.Wait()
			if got := n.dials.Swap(0); got != dials || p.Len() != open {
				t.Errorf("%s: %d dials and %d connections, want %d and %d", when, got, p.Len(), dials, open)
			}
		}
		n.refuses.Store(true)
		crowd(ErrRefused)
		n.refuses.Store(false)
		later("after a refusal", 2, 1)
		crowd(nil)
		later("after a crowd", 0, 1)
		n.renewed.Store(true)
		later("with new certificates", 1, 1)
		n.silent.Store(true)
		n.renewed.Store(true)
		later("after a silent connection", 2, 1)
		n.unlisted.Store(true)
		later("without the node", 0, 0)
		n.hangs.Store(true)
		crowd(mux.ErrSilent)
	})
}
