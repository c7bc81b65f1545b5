// Package clones guards against two processes on copies of one data directory, as a cloned machine creates. They have
// the same server id, so counting the votes or acknowledgements of both would break quorums.
//
// A member accepts one process for each node: the one that answers at the node's address or, if none does, the one that
// has called. Each process has a random id, and is in one of three states for the member:
//
//   - Unverified. It is the first that the member has met since its own start. It may do anything except win a vote or
//     change the node's address, while the member asks at that address.
//   - Accepted.
//   - A copy. It is refused, records that in its directory, and exits.
//
// For example, n3 runs at address A, and its clone at B calls the leader. The leader knows another process for n3, so
// it asks at A. The accepted process answers there, and the clone is told that it is a copy. Had n3 been restarted or
// moved instead, the caller would answer at A, or nobody would, and the caller would be accepted.
//
// All methods of Detector are safe for concurrent use.
package clones

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/transport"
)

// Config configures a Detector. All fields are required.
type Config struct {
	Profile api.Profile
	// Addr returns a member's Raft address, or "".
	Addr func(nodeID string) string
	// Drop closes the connections that a process opened before it was found to be a copy.
	Drop func(process string)

	RPC    *peerrpc.Client
	Life   *lifecycle.Group
	Clock  api.Clock
	Logger *slog.Logger
}

// Detector tracks the accepted process of each peer.
type Detector struct {
	cfg    Config
	mu     sync.Mutex
	byNode map[string]*nodeProcesses // by node id
}

// New returns a detector that knows no process yet.
func New(cfg Config) *Detector { return &Detector{cfg: cfg, byNode: make(map[string]*nodeProcesses)} }

type nodeProcesses struct {
	instance  string // of their data directory
	current   string // the accepted process
	copied    string // the last process found to be a copy
	verifying bool   // the node's address is being probed
	first     *firstProcess
	// handshakes counts those in which a process has identified itself at the node's address.
	handshakes uint64
}

// firstProcess tracks the verification of the first process that connected under a node ID.
type firstProcess struct {
	verified chan struct{} // closed once original is final
	original bool          // guarded by Detector.mu
}

// Check refuses a copy of a running node. It only blocks if the peer has restarted or is a copy. The first
// process seen under an ID is verified in the background, and may do anything meanwhile except win a vote or
// change its address; see AwaitVerified and IsOriginal.
func (d *Detector) Check(peer transport.Identity) error {
	to := transport.Target{NodeID: peer.NodeID, Instance: peer.Instance, Addr: d.cfg.Addr(peer.NodeID)}
	if peer.Process == "" || to.Addr == "" {
		return nil // older builds send no process ID, and a node without an address is not a member
	}
	first, err := d.classify(peer, to)
	switch {
	case first != nil:
		d.cfg.Life.Go(func() { d.verifyFirstProcess(to, peer.Process, first) })
		return nil
	case errors.Is(err, ErrOtherProcess):
		return d.verifyProcess(to, peer.Process)
	}
	return err
}

var (
	// ErrOtherProcess is returned for a process other than the accepted one.
	ErrOtherProcess = errors.New("another process of this node is running")
	// errVerifying refuses a process temporarily. Without it, two nodes that verify each other would recurse until they
	// time out, since each probe opens a connection that triggers another probe.
	errVerifying = errors.New("this node is still checking which process of that node is the original")
)

// classify returns a non-nil first if the peer's process must be verified in the background.
func (d *Detector) classify(peer transport.Identity, at transport.Target) (first *firstProcess, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.byNode[peer.NodeID]
	switch {
	case p == nil && len(d.byNode) >= addrbook.EntriesMax: // more nodes than any real cluster has
		return nil, nil
	case p == nil, p.instance != peer.Instance: // another directory is no copy of this one
		p = &nodeProcesses{instance: peer.Instance, current: peer.Process}
		d.byNode[peer.NodeID] = p
		if peer.DialedAt != at.Addr {
			p.first = &firstProcess{verified: make(chan struct{})}
		}
		return p.first, nil
	case peer.DialedAt == at.Addr:
		p.current = peer.Process // the node has restarted, or a copy connected first
		p.handshakes++
		return nil, nil
	case p.current == peer.Process:
		return nil, nil
	case p.copied == peer.Process:
		return nil, copyOf(at)
	}
	return nil, ErrOtherProcess
}

// verifyFirstProcess retries until it knows whether the first process to connect is the one at the node's address.
func (d *Detector) verifyFirstProcess(to transport.Target, process string, first *firstProcess) {
	defer close(first.verified)
	for {
		err := d.verifyProcess(to, process)
		d.mu.Lock()
		first.original = err == nil
		d.mu.Unlock()
		if err == nil || errors.Is(err, transport.ErrCopy) || !d.cfg.Life.Sleep(context.Background(), processRetry) {
			return
		}
	}
}

// AwaitVerified delays a vote until the candidate's process is verified, so that a copy cannot be elected alongside the
// original. It returns false if the vote must be dropped.
func (d *Detector) AwaitVerified(nodeID string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.byNode[nodeID]
	if p == nil || p.first == nil {
		return true
	}
	first := p.first
	d.mu.Unlock()
	select {
	case <-first.verified:
	case <-d.cfg.Life.Closing():
	}
	d.mu.Lock()
	p.first = nil // later processes are verified before they are admitted
	return first.original
}

// IsOriginal waits until a peer's process is verified, and reports whether it is the accepted one.
func (d *Detector) IsOriginal(peer transport.Identity) bool {
	// Another process may have come and gone while the peer's connection stayed open.
	return d.isAccepted(peer) || d.Check(peer) == nil && d.isAccepted(peer)
}

func (d *Detector) isAccepted(peer transport.Identity) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.byNode[peer.NodeID]
	if p == nil || peer.Process == "" {
		return true
	}
	if first := p.first; first != nil {
		d.mu.Unlock()
		<-first.verified // also closed when the node closes
		d.mu.Lock()
	}
	return p.current == peer.Process
}

// Accepted returns the accepted process of a data directory, or "" while there is none. It does not wait.
func (d *Detector) Accepted(nodeID, instance string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.byNode[nodeID]
	if p == nil || p.instance != instance || p.first != nil && !lifecycle.IsClosed(p.first.verified) {
		return ""
	}
	return p.current
}

// beginVerify marks a node as being verified. It returns a copy of its state, or nil if the node is not tracked.
func (d *Detector) beginVerify(nodeID string) (*nodeProcesses, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.byNode[nodeID]
	if p == nil {
		return nil, nil
	}
	if p.verifying {
		return nil, errVerifying
	}
	p.verifying = true
	known := *p
	return &known, nil
}

func copyOf(original transport.Target) error {
	return fmt.Errorf("%w: node %s runs at %s, and this process has a copy of its data directory", transport.ErrCopy,
		original.NodeID, original.Addr)
}

// verifyProcess compares the caller with the process that responds at the node's address.
func (d *Detector) verifyProcess(to transport.Target, caller string) error {
	before, err := d.beginVerify(to.NodeID)
	if err != nil || before == nil {
		return err
	}
	there, err := d.processAt(to)
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.byNode[to.NodeID]
	if p.instance != before.instance {
		return errVerifying // another directory has called meanwhile
	}
	p.verifying = false
	// A process identifies itself even in a handshake that it refuses, as it does if this node has been removed.
	refusedByNode := errors.Is(err, transport.ErrRefused) && p.handshakes != before.handshakes
	replaced := err != nil && p.current != before.current
	if refusedByNode || replaced {
		there, err = p.current, nil
	}
	switch {
	case errors.Is(err, transport.ErrBackoff), errors.Is(err, transport.ErrBusy):
		return fmt.Errorf("node %s was restarted or copied, and its address cannot be checked now: %w", to.NodeID, err)
	case err != nil || there == "": // nothing is there, or an older build
		p.current = caller
		return nil
	}
	p.current = there
	if there == caller {
		return nil
	}
	p.copied = caller
	d.cfg.Logger.Error("TWO PROCESSES OF ONE NODE: a copy of a data directory runs beside the original, and is "+
		"refused; see docs/operate/DISASTER.md",
		"member", to.NodeID, "original", to.Addr)
	d.cfg.Drop(caller)
	return copyOf(to)
}

// processAt returns the ID of the process at an address. It retries while the transport is backing off.
func (d *Detector) processAt(to transport.Target) (process string, err error) {
	deadline := d.cfg.Clock.Now().Add(api.StatusTimeout(d.cfg.Profile))
	for {
		_, peer, err := d.cfg.RPC.CallUntil(context.Background(), deadline, to, peerrpc.MethodProbe, nil)
		if !errors.Is(err, transport.ErrBackoff) || !d.cfg.Clock.Now().Before(deadline) {
			return peer.Process, err
		}
		if !lifecycle.Sleep(processRetry, d.cfg.Life.Closing(), nil) {
			return "", command.ErrClosed
		}
	}
}

const processRetry = 20 * time.Millisecond

// CopyError stops a node whose data directory is a copy of a running node's.
type CopyError struct {
	Why string // as reported by the member that saw both
}

// Error explains how to add the node properly.
func (e *CopyError) Error() string {
	return "this node is a copy of one that runs: " + e.Why +
		". Keep the machine that the clients and the settings of the other nodes name. If that is this one, stop the other, " +
		"and start this node again at its usual address: it then catches up. Otherwise, to add it to the cluster, start it " +
		"with an empty data directory and a node id of its own; " + finding.NoBootstrap
}
