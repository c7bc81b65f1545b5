package main

import (
	"context"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

// processBed runs nodes as real processes.
type processBed struct {
	*peerLinks
	t *testing.T
}

func newProcessBed(t *testing.T) testbed { return processBed{newPeerLinks(t), t} }

func (bed processBed) add(id string, linked bool) *bedNode {
	n, port := newNode(bed.t, id), testport.Reserve(bed.t, 1)
	p := &bedProcess{t: bed.t, node: n, flags: []string{"--standalone-port", strconv.Itoa(port)}}
	if linked {
		p.flags = append(p.flags, "--raft-advertise", bed.to(bed.t, n.raft))
	}
	return &bedNode{lifecycle: p, t: bed.t, bed: bed, id: id, resp: n.resp, standalone: localAddr(port)}
}

func (bed processBed) newDir() string            { return bed.t.TempDir() }
func (processBed) access() clusterclient.Options { return clusterclient.Options{} }

func (processBed) run(t testing.TB, args ...string) (stdout, stderr string, status int) {
	return run(t, args...)
}

// bedProcess is the lifecycle of a node on a processBed.
type bedProcess struct {
	t     *testing.T
	node  *node
	flags []string // for every start
}

func (p *bedProcess) Start(flags ...string) {
	p.node.process = launch(p.t, p.node.args(slices.Concat(p.flags, flags)...)...)
	// An orderly stop would wait for the rest of the cluster, and a frozen node would not stop at all.
	p.t.Cleanup(p.Kill)
}

func (p *bedProcess) HasLogged(text string) bool { return p.node.out.Has(text) }

func (p *bedProcess) Kill() { p.node.signal(syscall.SIGKILL) }

func (p *bedProcess) Freeze(length time.Duration) {
	freeze(p.t, p.node)
	stopped := p.node.cmd.Process
	thaw := time.AfterFunc(length, func() { _ = stopped.Signal(syscall.SIGCONT) }) // It may have been killed since.
	p.t.Cleanup(func() { thaw.Stop() })
}

// peerLinks forwards connections between nodes, unless it is cut.
type peerLinks struct {
	mu   sync.Mutex
	up   context.Context // ends with the next cut
	down context.CancelFunc
}

func newPeerLinks(t *testing.T) *peerLinks {
	l := new(peerLinks)
	l.mend()
	t.Cleanup(l.cut)
	return l
}

func (l *peerLinks) mend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.up, l.down = context.WithCancel(context.Background())
}

func (l *peerLinks) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down()
}

// to returns an address that leads to addr.
func (l *peerLinks) to(t *testing.T, addr string) string {
	return testenv.Serve(t, func(in net.Conn) {
		l.mu.Lock()
		up := l.up
		l.mu.Unlock()
		out, err := new(net.Dialer).DialContext(up, "tcp", addr)
		if err != nil {
			return
		}
		hangUp := func() { _, _ = in.Close(), out.Close() }
		defer context.AfterFunc(up, hangUp)()
		var back sync.WaitGroup
		back.Go(func() {
			_, _ = io.Copy(in, out)
			hangUp()
		})
		_, _ = io.Copy(out, in)
		hangUp()
		back.Wait()
	})
}
