package simtest

import (
	"bytes"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/simtest/internal/simdisk"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/transport"
)

// raftTransport implements raft.Transport over the simulated network. Like the real transport it disables the heartbeat
// fast path, unless fast is set.
type raftTransport struct {
	e    *endpoint
	fast bool
}

var _ raft.Transport = raftTransport{}

func (t raftTransport) Consumer() <-chan raft.RPC     { return t.e.consumer }
func (t raftTransport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(t.e.addr) }

func (t raftTransport) SetHeartbeatHandler(h func(rpc raft.RPC)) {
	if t.fast {
		t.e.heartbeats.Store(&h)
	}
}

// SetHandler routes inbound RPCs to h, each on its own goroutine.
func (t raftTransport) SetHandler(h func(raft.RPC)) {
	if t.e.handler.Swap(&h) == nil {
		close(t.e.handlerSet)
	}
}

// OnDisconnect registers f to be called when another process exits.
func (t raftTransport) OnDisconnect(f func(nodeID string)) { t.e.onGone.Store(&f) }

// Close implements raft.WithClose. It stops raft's traffic, but the process stays reachable for calls.
func (t raftTransport) Close() error {
	t.e.raftOnce.Do(func() { close(t.e.raftStopped) })
	return nil
}

// EncodePeer and DecodePeer match raft.NetworkTransport.
func (t raftTransport) EncodePeer(id raft.ServerID, addr raft.ServerAddress) []byte {
	return []byte(addr)
}

func (t raftTransport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

func (e *endpoint) target(id raft.ServerID, addr raft.ServerAddress) transport.Target {
	if a, err := e.book.ServerAddr(id); err == nil {
		addr = a
	}
	name, instance := serverid.Split(id)
	if lookup := e.roster.Load(); lookup != nil {
		instance, _ = (*lookup)(id)
	}
	return transport.Target{NodeID: name, Instance: instance, Addr: string(addr)}
}

// SetRoster implements cluster.Transport.
func (t raftTransport) SetRoster(lookup func(raft.ServerID) (instance string, member bool)) {
	t.e.roster.Store(&lookup)
}

func (t raftTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	t.e.recordSent(args)
	return call(t.e, id, target, args, nil, resp)
}

func (t raftTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return call(t.e, id, target, args, nil, resp)
}

func (t raftTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return call(t.e, id, target, args, nil, resp)
}

func (t raftTransport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	t.e.lastTimeoutNow.Store(new(*args))
	return call(t.e, id, target, args, nil, resp)
}

func (t raftTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	all, err := io.ReadAll(data)
	if err != nil {
		return err
	}
	return call(t.e, id, target, args, all, resp)
}

// recordSent shows a request to the checker, unless its process was killed and nothing will leave it.
func (e *endpoint) recordSent(req *raft.AppendEntriesRequest) {
	if !e.isStopped() {
		e.checker.recordVote(simdisk.Owner(e.disk), ballot{e.disk.Instance(), req.Term}, e.id)
		e.checker.recordSent(simdisk.Owner(e.disk), req)
	}
}

// copyCommand copies a request, because nodes must not share memory.
func copyCommand(cmd any) any {
	switch c := cmd.(type) {
	case *raft.AppendEntriesRequest:
		return copyAppend(c)
	case *raft.RequestVoteRequest:
		return new(*c)
	case *raft.RequestPreVoteRequest:
		return new(*c)
	case *raft.TimeoutNowRequest:
		return new(*c)
	case *raft.InstallSnapshotRequest:
		d := *c
		d.Configuration = bytes.Clone(c.Configuration)
		return &d
	}
	panic(fmt.Sprintf("simulated network: a request of type %T", cmd))
}

// timeoutFor returns the timeout of an RPC, which grows with its size.
func (e *endpoint) timeoutFor(cmd any) time.Duration {
	return e.timeout + 4*e.net.transferTime(entryBytes(cmd))
}

// entryBytes returns the size of the entries in a request.
func entryBytes(cmd any) (bytes int) {
	if req, ok := cmd.(*raft.AppendEntriesRequest); ok {
		for _, l := range req.Entries {
			bytes += len(l.Data)
		}
	}
	return bytes
}

func copyAppend(a *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	c := *a
	c.Entries = make([]*raft.Log, len(a.Entries))
	for i, l := range a.Entries {
		c.Entries[i] = simdisk.CopyLog(l)
	}
	return &c
}

// call performs one RPC.
func call[R any](e *endpoint, id raft.ServerID, target raft.ServerAddress, cmd any, data []byte, resp *R) error {
	t := time.NewTimer(e.timeoutFor(cmd))
	defer t.Stop()
	to, responses, err := e.deliver(e.target(id, target), cmd, data, time.Now(), t.C)
	if err != nil {
		return err
	}
	out, err := e.await(to, cmd, responses, time.Now(), t.C)
	if err != nil {
		return err
	}
	*resp = *out.(*R)
	return nil
}

// deliver carries a request across the network and dispatches it.
func (e *endpoint) deliver(target transport.Target, cmd any, data []byte, sentAt time.Time, limit <-chan time.Time) (*endpoint, <-chan raft.RPCResponse, error) {
	if isClosed(e.raftStopped) { // the real layer closes its streams
		return nil, nil, errStopped
	}
	sent := copyCommand(cmd)
	to, err := e.dial(target, sentAt, limit)
	if err != nil {
		return nil, nil, err
	}
	if bytes := entryBytes(sent); bytes > 0 {
		if err := sleep(e.net.transferTime(bytes), limit, e.stopped); err != nil {
			return nil, nil, err
		}
	}
	if late, yes := e.net.shouldDuplicate(); yes {
		second := copyCommand(sent)
		e.net.deliverDuplicate(to, late, func() { _, _ = e.dispatch(to, second, data, nil) })
	}
	responses, err := e.dispatch(to, sent, data, limit)
	return to, responses, err
}

// dispatch passes a request to the receiver's fast path, handler or consumer.
func (e *endpoint) dispatch(to *endpoint, cmd any, data []byte, limit <-chan time.Time) (<-chan raft.RPCResponse, error) {
	noteRequest(e, to, cmd)
	responses := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: cmd, RespChan: responses}
	switch req := cmd.(type) {
	case *raft.InstallSnapshotRequest:
		if to.released.Load() {
			return nil, errRefused
		}
		rpc.Reader = bytes.NewReader(data)
		rpc.RespChan = to.watchInstall(responses)
	case *raft.AppendEntriesRequest:
		if h := to.heartbeats.Load(); h != nil && transport.IsHeartbeat(req) {
			e.net.spawn(func() { (*h)(rpc) })
			return responses, nil
		}
	}
	if h := to.handler.Load(); h != nil {
		return responses, e.callHandler(to, *h, rpc, limit)
	}
	err := errRefused
	select {
	case to.consumer <- rpc:
		return responses, nil
	case <-to.handlerSet: // The node was starting, and will never read the consumer.
		return responses, e.callHandler(to, *to.handler.Load(), rpc, limit)
	case <-to.stopped:
	case <-to.raftStopped:
	case <-e.stopped:
		err = errStopped
	case <-limit:
		err = errTimeout
	}
	rpc.Respond(nil, err) // raft never received it
	return nil, err
}

// callHandler passes a request to the receiver's handler, which is responsible for the response. It waits for the
// handler to return, which keeps pipelined requests in order.
func (e *endpoint) callHandler(to *endpoint, h func(raft.RPC), rpc raft.RPC, limit <-chan time.Time) error {
	passed := make(chan struct{})
	e.net.spawn(func() {
		defer close(passed)
		h(rpc)
	})
	select {
	case <-passed:
		return nil
	case <-to.stopped:
		return errRefused
	case <-to.raftStopped:
		return errRefused
	case <-e.stopped:
		return errStopped
	case <-limit:
		return errTimeout
	}
}

// watchInstall counts a snapshot in e.installing until raft responds.
func (e *endpoint) watchInstall(responses chan<- raft.RPCResponse) chan<- raft.RPCResponse {
	e.installing.Add(1)
	e.net.checker.count(func(c *Counts) { c.Installs++ })
	from := make(chan raft.RPCResponse, 1)
	e.net.spawn(func() {
		select {
		case a := <-from:
			e.installing.Add(-1)
			responses <- a
		case <-e.stopped:
		case <-e.raftStopped:
		}
	})
	return from
}

// await waits for the response and carries it back across the network.
func (e *endpoint) await(to *endpoint, cmd any, responses <-chan raft.RPCResponse, arrived time.Time, limit <-chan time.Time) (any, error) {
	sentAt, early := arrived, len(responses) > 0
	select {
	case a := <-responses:
		if !early {
			sentAt = time.Now()
		}
		if to.isStopped() {
			return nil, errRefused // the process ended before the answer was sent
		}
		to.checkResponse(cmd, a.Response)
		if err := e.net.transmit(to, e, sentAt, limit); err != nil {
			return nil, err
		}
		return a.Response, a.Error
	case <-e.connection(to):
		return nil, errLost
	case <-to.stopped:
		return nil, errRefused
	case <-e.stopped:
		return nil, errStopped
	case <-limit:
		return nil, errTimeout
	}
}
