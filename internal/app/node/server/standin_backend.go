package server

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/replication"
)

// standIn is the backend of a Single. As a replica it runs a live import that never ends, and as a master it counts
// the readers of its replication stream.
type standIn struct {
	*backend
	stream replication.Stream
	// settled is set once the node has the role that its settings give it.
	settled atomic.Bool
	// usersSynced is set if the start has applied the edit of the configured users.
	usersSynced atomic.Bool
	// changing orders the changes of the role, so that the setting replicaof tells the last one.
	changing sync.Mutex
}

var (
	_ replication.StandIn = (*standIn)(nil)
)

// clientBackend returns the backend as the clients of this node get it.
func (s *server) clientBackend(b *backend) resp.Backend {
	if s.program.single == nil {
		return b
	}
	s.program.single.backend = &standIn{backend: b}
	return s.program.single.backend
}

func (b *standIn) UseStream(stream replication.Stream) { b.stream = stream }

func (b *standIn) Stream() replication.Stream { return b.stream }

func (b *standIn) Alone() bool {
	voters, nonVoters := b.Node.Suffrage()
	return voters+nonVoters <= 1
}

func (b *standIn) Following() bool { return isReplica(b.Machine.Import()) }

func isReplica(im *fsm.Import) bool { return im != nil && psync.IsReplica(im.User, im.Password) }

// settling reports whether the start still deals with an earlier run. A member of a larger cluster may never lead, and
// so never settle.
func (b *standIn) settling() bool { return !b.settled.Load() && b.Alone() }

// Loading is false on a replica that waits for its master. As in Redis, that is an empty server that takes no writes.
func (b *standIn) Loading() bool {
	if b.settling() {
		return true
	}
	if im := b.Machine.Import(); isReplica(im) && im.Offset == psync.NoOffset {
		return false
	}
	return b.backend.Loading()
}

func (b *standIn) Replicas() []resp.Replica {
	if !b.Alone() {
		return b.backend.Replicas()
	}
	var all []resp.Replica
	for _, r := range b.stream.Replicas() {
		all = append(all, resp.Replica{ID: r.Addr, RespAddr: r.Addr, Online: r.Online, Applied: uint64(r.Offset), Lag: r.Lag})
	}
	return all
}

func (b *standIn) WaitReplicas(ctx context.Context, index uint64, want int) int {
	if !b.Alone() {
		return b.backend.WaitReplicas(ctx, index, want)
	}
	return b.stream.Wait(ctx, want)
}

var errOwnData = callnotes.Refusal(errors.New("this server has data of its own, which a replica would lose: " +
	"delete them with FLUSHALL and FUNCTION FLUSH first"))

func (b *standIn) Follow(ctx context.Context, host string, port int) error {
	err := b.follow(ctx, host, port, false)
	if errors.Is(err, cluster.ErrHoldsData) {
		return errOwnData
	}
	return err
}

func (b *standIn) follow(ctx context.Context, host string, port int, replace bool) error {
	if b.isSelf(ctx, host, port) {
		return errFollowsItself
	}
	b.changing.Lock()
	defer b.changing.Unlock()
	cfg := b.s.cfg
	from := fsm.ImportSource{Host: host, Port: port, TLS: cfg.Bool("tls-replication") || cfg.Bool("import-tls")}
	if err := b.Node.Follow(ctx, from, replace); err != nil {
		return err
	}
	cfg.SetMaster(host, port)
	b.s.log.Info("this server is a replica, and takes the data of its master", "master", masterAddr(host, port))
	return nil
}

var errFollowsItself = callnotes.Refusal(errors.New("that address is this server itself"))

// isSelf reports whether a connection to an address would reach this server.
func (b *standIn) isSelf(ctx context.Context, host string, port int) bool {
	switch ip := net.ParseIP(host); { // A connection to an unspecified address goes to the loopback.
	case ip.Equal(net.IPv4zero):
		host = "127.0.0.1"
	case ip.IsUnspecified():
		host = "::1"
	}
	_, _, isMember := b.FindMember(ctx, masterAddr(host, port))
	return isMember
}

func masterAddr(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

var errPartialCopy = callnotes.Refusal(errors.New("this server has only part of its master's data, and INFO " +
	"replication says why: wait for the rest, or restart it without replicaof to get an empty master"))

// Unfollow refuses during a copy, as Redis does while it loads one. Its caller expects a master with the data.
func (b *standIn) Unfollow(ctx context.Context) error { return b.unfollow(ctx, false) }

func (b *standIn) unfollow(ctx context.Context, dropsPartialCopy bool) error {
	b.changing.Lock()
	defer b.changing.Unlock()
	err := b.Node.EndImportWithLoss(ctx)
	if errors.Is(err, cluster.ErrImportUnsynced) {
		if im := b.Machine.Import(); im != nil && im.Offset != psync.NoOffset && !dropsPartialCopy {
			return errPartialCopy
		}
		b.s.log.Warn("this server has no complete copy of its master's data, so it goes on as an empty master")
		err = b.Node.EndImport(ctx, true)
	}
	if err != nil && !errors.Is(err, cluster.ErrNoImport) {
		return err
	}
	b.s.cfg.SetMaster("", 0)
	return nil
}
