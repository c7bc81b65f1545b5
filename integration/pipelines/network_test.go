package pipelines

import (
	"bytes"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	commitDelay = 20 * time.Millisecond
	// heldKey stops the replication of the first entry that names it.
	heldKey = "held-back"
	// A connection has at most packetsMax packets of packetBytes on their way.
	packetsMax  = 256
	packetBytes = 64 << 10
)

// slowNetwork lies between the nodes of a cluster. It delays their requests by commitDelay, and holds up each
// connection that carries heldKey until release is called. A test can so act at an exact point of a backlog.
type slowNetwork struct {
	held, released    chan struct{}
	noteHeld, release func()
	fronts            map[string]net.Listener // by the node's own address
}

// kill ends a node together with its front. Otherwise the others would take it for frozen, and would wait for most of
// the proxy's timeout before they hold an election.
func (s *slowNetwork) kill(n *testcluster.Node) {
	_ = s.fronts[n.RaftAddr].Close()
	n.Kill9()
}

func startOnSlowNetwork(t *testing.T, o testcluster.Options) (*testcluster.Cluster, *slowNetwork) {
	s := &slowNetwork{held: make(chan struct{}), released: make(chan struct{}), fronts: map[string]net.Listener{}}
	s.noteHeld = sync.OnceFunc(func() { close(s.held) })
	s.release = sync.OnceFunc(func() { close(s.released) })
	// The listeners come first, so that they outlive the cluster's last checks.
	backs := make([]string, o.Nodes)
	for i := range o.Nodes {
		backs[i] = testcluster.FreeAddr(t)
		s.fronts[backs[i]] = testenv.ServeListener(t, func(from net.Conn) { s.forward(from, backs[i]) })
	}
	prepared, prepare := 0, o.Prepare
	o.StandalonePorts = true
	o.Prepare = func(n *testcluster.Node) {
		n.RaftAddr = backs[prepared]
		n.Flags = append(n.Flags, "--raft-advertise", s.fronts[n.RaftAddr].Addr().String())
		prepared++
		if prepare != nil {
			prepare(n)
		}
	}
	c := testcluster.Start(t, o)
	t.Cleanup(s.release)
	return c, s
}

type packet struct {
	data []byte
	due  time.Time
}

func (s *slowNetwork) forward(from net.Conn, addr string) {
	defer from.Close()
	to, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	packets := make(chan packet, packetsMax)
	var copies sync.WaitGroup
	copies.Go(func() { s.deliver(packets, to) })
	copies.Go(func() {
		defer from.Close()
		_, _ = io.Copy(from, to)
	})
	for buffer := make([]byte, packetBytes); err == nil; {
		var n int
		n, err = from.Read(buffer)
		packets <- packet{bytes.Clone(buffer[:n]), time.Now().Add(commitDelay)}
	}
	close(packets)
	copies.Wait()
}

func (s *slowNetwork) deliver(packets <-chan packet, to net.Conn) {
	defer to.Close()
	var recent []byte // The key may span two packets.
	for p := range packets {
		recent = append(recent[max(len(recent)-len(heldKey), 0):], p.data...)
		if bytes.Contains(recent, []byte(heldKey)) {
			s.noteHeld()
			<-s.released
		}
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.data) // The other direction notices a closed connection.
	}
}
