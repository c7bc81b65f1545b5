package transport

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Raft detects these interfaces by type assertion. Without WithPreVote it would silently disable pre-votes.
var (
	_ raft.Transport   = (*RaftTransport)(nil)
	_ raft.WithPreVote = (*RaftTransport)(nil)
	_ raft.WithClose   = (*RaftTransport)(nil)
)

// RaftOptions configures a RaftTransport.
type RaftOptions struct {
	// MaxPool is the number of idle connections that are kept for each peer. Default 3.
	MaxPool int
	// MaxRPCsInFlight is raft's pipelining depth. Zero is raft's default (2), 1 turns pipelining off.
	MaxRPCsInFlight int
	// Timeout bounds one RPC. AppendEntries gets extra time in proportion to its size, and a snapshot may take as long
	// as it makes progress. Default 10 s.
	Timeout time.Duration
	// HeartbeatTimeout bounds one heartbeat. It should let a leader reconnect before its lease expires. It defaults to
	// Timeout.
	HeartbeatTimeout time.Duration
	// AddressProvider, if set, overrides the addresses in raft's configuration.
	AddressProvider raft.ServerAddressProvider
	// Logger, if set, receives the log of raft's network transport.
	Logger hclog.Logger
}

// RaftTransport runs raft's network transport over the authenticated streams of a Transport. It disables the heartbeat
// fast path, retries unreachable peers (retry.go), and replaces AppendEntries (append.go) and InstallSnapshot
// (snapshot_send.go).
type RaftTransport struct {
	*raft.NetworkTransport
	layer            *raftLayer
	addresses        raft.ServerAddressProvider // may be nil
	roster           atomic.Pointer[func(raft.ServerID) (instance string, member bool)]
	timeout          time.Duration
	heartbeatTimeout time.Duration
	inFlightMax      atomic.Int64
	maxPool          int

	pool           streamPool
	kept           keptStreams
	inboundStreams streamCounter
	arriving       atomic.Int64 // see ArrivingBytes
	installs       installs
	consumer       chan raft.RPC
	handler        func(raft.RPC) // valid once handlerSet is closed
	handlerSet     chan struct{}

	releaseOnce sync.Once
	released    chan struct{} // closed by Release
}

// NewRaftTransport opens the raft layer of t and starts raft's transport on it. Close ends both, and leaves t open for
// calls and for another NewRaftTransport. Raft itself closes it in Shutdown.
func NewRaftTransport(t *Transport, opts RaftOptions) *RaftTransport {
	opts.MaxPool = cmp.Or(opts.MaxPool, 3)
	opts.MaxRPCsInFlight = cmp.Or(opts.MaxRPCsInFlight, raft.DefaultMaxRPCsInFlight)
	opts.Timeout = cmp.Or(opts.Timeout, 10*time.Second)
	opts.HeartbeatTimeout = cmp.Or(opts.HeartbeatTimeout, opts.Timeout)
	opts.Logger = cmp.Or(opts.Logger, hclog.NewNullLogger())
	layer := t.RaftLayer().(*raftLayer)
	r := &RaftTransport{
		layer: layer, addresses: opts.AddressProvider,
		timeout: opts.Timeout, heartbeatTimeout: opts.HeartbeatTimeout, maxPool: opts.MaxPool,
		consumer: make(chan raft.RPC), handlerSet: make(chan struct{}), released: make(chan struct{}),
	}
	r.NetworkTransport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          voteLayer{layer, r},
		MaxPool:         opts.MaxPool,
		MaxRPCsInFlight: opts.MaxRPCsInFlight,
		Timeout:         opts.Timeout,
		Logger:          opts.Logger,
	})
	r.SetPipelineDepth(opts.MaxRPCsInFlight)
	t.spawn(r.forward)
	layer.serve(r.serveAppends, r.serveInstall)
	return r
}

// SetHandler routes all inbound RPCs to h instead of Consumer. It may be called at most once. Each append stream and
// each snapshot calls h on its own goroutine, and all other RPCs share one. h must ensure that the RPC gets a response.
// It may block on raft, but must return once raft and its owner have stopped, because Transport.Close waits for it.
func (r *RaftTransport) SetHandler(h func(raft.RPC)) {
	r.handler = h
	close(r.handlerSet)
}

// SetPipelineDepth changes RaftOptions.MaxRPCsInFlight, also for the pipelines that are open.
func (r *RaftTransport) SetPipelineDepth(requests int) { r.inFlightMax.Store(int64(requests)) }

// Consumer implements raft.Transport.
func (r *RaftTransport) Consumer() <-chan raft.RPC { return r.consumer }

// forward delivers the RPCs received by the embedded NetworkTransport until the layer is closed.
func (r *RaftTransport) forward() {
	for {
		select {
		case rpc := <-r.NetworkTransport.Consumer():
			r.deliver(rpc)
		case <-r.layer.ctx.Done():
			return
		}
	}
}

// deliver passes an RPC to the handler or, while none is set, to Consumer.
func (r *RaftTransport) deliver(rpc raft.RPC) {
	if answerPing(rpc) {
		return
	}
	r.installs.cancelStale(rpc.Command)
	select {
	case <-r.handlerSet:
		r.handler(rpc)
		return
	default:
	}
	select {
	case r.consumer <- rpc:
	case <-r.handlerSet:
		r.handler(rpc)
	case <-r.layer.ctx.Done():
	}
}

// SetHeartbeatHandler does nothing, so that heartbeats reach raft like any other RPC. Raft's fast path changes the term
// on a network goroutine while the main loop is writing, which lets a deposed leader store an entry under its
// successor's term (hashicorp/raft #695). The function given to SetHandler may itself answer heartbeats that change
// nothing.
func (r *RaftTransport) SetHeartbeatHandler(func(rpc raft.RPC)) {}

// Release permanently stops retrying unreachable peers and aborts inbound snapshots. Call it before shutting raft down,
// because raft waits for its RPCs to return. It is idempotent.
func (r *RaftTransport) Release() {
	r.releaseOnce.Do(func() { close(r.released) })
	r.installs.close()
}

// Close stops the transport and closes all its streams.
func (r *RaftTransport) Close() error {
	r.Release()
	err := r.NetworkTransport.Close() // closes the raft layer
	r.CloseStreams()                  // empties the pool, whose connections are already closed
	return err
}
