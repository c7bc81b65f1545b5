package proxy

import (
	"errors"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/mux"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

// A dedicated connection cannot carry pings, since its command may be waiting. So TCP tells whether the network has
// dropped it: by keepalive probes while it is idle, and by its retransmissions after a write (docs/adr/0075).

// dedicatedWarning says what is given up by relying on TCP.
const dedicatedWarning = "with --dedicated-connections, a silent connection to a node is noticed late, and never " +
	"behind a TCP relay such as a service mesh; a library may time out first"

// retriesMax takes about as long as a shared connection may be silent.
const retriesMax = 3

// watchDelivery follows a write to a node, until that has acknowledged all output.
func (s *socket) watchDelivery() {
	if s.watched || s.transport == nil || s.stream != nil || s.polled == nil {
		return
	}
	s.watched = true
	time.AfterFunc(mux.PingPeriod, func() { s.conn.handle(s.checkDelivery) })
}

func (s *socket) checkDelivery(time.Time) {
	s.watched = false
	if s.ended {
		return
	}
	switch d := sockio.DeliveryOf(s.nc); {
	case d.Retries >= retriesMax && s.transport.nodeConn.node.Runs():
		sockio.DropUnsent(s.nc)
		s.conn.received(s, nil, syscall.ETIMEDOUT)
	case d.Pending:
		s.watchDelivery()
	}
}

// noteEnd logs the end of a connection to a node if silence is its cause.
func (p *Proxy) noteEnd(addr string, cause error) {
	if errors.Is(cause, mux.ErrSilent) || errors.Is(cause, syscall.ETIMEDOUT) {
		p.shared.NoteSilence(time.Now(), addr)
	}
}
