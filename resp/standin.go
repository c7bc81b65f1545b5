package resp

import (
	"net"
	"syscall"

	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/replication"
)

// shownRoles is a node's role as INFO replication and ROLE show it.
type shownRoles struct {
	*role.View
	standIn replication.StandIn // may be nil
}

func (c *conn) shownRoles() shownRoles { return shownRoles{c.roles(), c.srv.standIn} }

// Role has the offsets and replicas of the replication stream instead of those of the log if the node stands in for
// Redis. Tests wait until the offsets of a master and its replica are equal.
func (r shownRoles) Role() info.Role {
	v := r.View.Role()
	b := r.standIn
	if b == nil || v.Standalone || !b.Alone() {
		return v
	}
	v.Replicas = nil
	for _, replica := range b.Stream().Replicas() {
		shown := info.Replica{Online: replica.Online, Offset: uint64(replica.Offset), Lag: replica.Lag}
		shown.Host, shown.Port = topology.SplitAddr(replica.Addr)
		v.Replicas = append(v.Replicas, shown)
	}
	id, offset := b.Stream().Position()
	if im := v.Imports; im != nil && b.Following() {
		id, offset = im.ReplID, max(im.Applied, 0)
		v.Node.AppliedIndex = uint64(offset)
		if im.Failed == 0 && !im.Blocked { // Otherwise the fields of an import say what is wrong.
			v.Imports = nil
		}
	}
	if id != "" {
		v.Node.ReplID, v.Node.AppliedIndex = id, uint64(offset)
	}
	return v
}

// queuedMax is the most connections that Linux queues at a listener by default.
const queuedMax = 4096

// hangUpOnQueued closes the connections that have not been accepted yet, which closing their listeners would reset.
// Tests connect and then stop their server at once, and a client that writes after a reset dies of SIGPIPE.
func hangUpOnQueued(listeners []net.Listener) {
	for _, l := range listeners {
		socket, ok := l.(syscall.Conn)
		if !ok {
			continue
		}
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(hangUpAt) // It fails if the listener is closed already.
		}
	}
}

func hangUpAt(listener uintptr) {
	for range queuedMax {
		fd, _, err := syscall.Accept(int(listener)) // It does not block.
		if err != nil {
			return
		}
		_ = syscall.Close(fd)
	}
}
