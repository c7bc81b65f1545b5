package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// shutdown is how far the node has come on the three ways to its end: Raft stops, the node fails, the node is closed.
type shutdown struct {
	stopRaft func() raft.Future // calls beginRaftShutdown once, and returns its result
	stopping chan struct{}      // closed when Raft's shutdown begins

	fatalOnce sync.Once
	failing   chan struct{} // closed by halt
	failed    atomic.Pointer[error]

	closeOnce sync.Once
	closeErr  error
}

// Close stops the node without transferring leadership; see Shutdown. Queued proposals are refused, and those in flight
// complete with Raft's result or as unknown. It may be called more than once.
func (n *Node) Close() error {
	n.closeOnce.Do(func() {
		n.proposer.close(command.ErrClosed)
		n.readIndex.Close()
		err := n.shutdownRaft() // otherwise Raft would wait for RPCs to unreachable nodes to time out
		n.closeErr = errors.Join(err, n.stopRaft().Error())
		n.logs.Stop()
		n.life.Close()
		n.proposer.expireAll(command.ErrClosed)
		n.blocked.FailAll(command.ErrClosed)
	})
	n.life.Wait()
	return n.closeErr
}

// Shutdown stops the node gracefully. It transfers leadership if possible, refuses new writes, and gives those in
// flight, including forwarded ones, time to complete before it calls Close.
func (n *Node) Shutdown(ctx context.Context) error {
	n.SetStopping(StopLeaving)
	if n.Leading() {
		if err := n.TransferLeadership(ctx, ""); err != nil && !errors.Is(err, ErrNoSuchNode) {
			n.log.Warn("leadership transfer before shutdown failed", "err", err)
		}
	}
	n.scrubber.AwaitRepairs(ctx)
	n.proposer.close(command.ErrClosed)
	n.drainInflight(ctx)
	return n.Close()
}

func (n *Node) beginRaftShutdown() raft.Future {
	close(n.stopping)
	stopped := n.raft.Shutdown()
	n.cfg.Transport.Release() // abort the RPCs that Raft waits for
	return stopped
}

func (n *Node) isStopping() bool { return lifecycle.IsClosed(n.stopping) }

// shutdownRaft disconnects this node without waiting for its disk. If the main loop hangs in a write, heartbeats would
// otherwise continue and prevent an election.
func (n *Node) shutdownRaft() error {
	_ = n.stopRaft()
	if err := n.replication.Close(); err != nil {
		return fmt.Errorf("close raft's transport: %w", err)
	}
	return nil
}

// fatal halts the node and calls OnFatal, once.
func (n *Node) fatal(err error) {
	n.fatalOnce.Do(func() {
		n.halt(err)
		n.log.Error("this node stops", "err", err)
		n.cfg.OnFatal(err)
	})
}

// halt marks the node as failed and completes all proposals. watchLeadership then shuts Raft down. It must run under
// fatalOnce.
func (n *Node) halt(err error) {
	n.failed.Store(&err)
	n.logs.Fail(err)
	n.proposer.close(command.ErrFailed)
	n.proposer.expireAll(err)
	n.blocked.FailAll(err)
	close(n.failing)
}

// logFailed handles an error of the log that cannot be returned to Raft.
func (n *Node) logFailed(err error) {
	n.filter.Break()
	n.fatal(fmt.Errorf("%w: the log: %w", command.ErrFailed, err))
}

// StorageFailed must be called on the storage's first error, after which the node may not lead, vote or acknowledge.
func (n *Node) StorageFailed(err error) {
	n.fatal(fmt.Errorf("%w: storage: %w", command.ErrFailed, err))
}

// Failed returns the node's fatal error, or nil.
func (n *Node) Failed() error {
	if p := n.failed.Load(); p != nil {
		return *p
	}
	return nil
}
