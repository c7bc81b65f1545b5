package simtest

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// stageRequestsMax bounds the requests queued at each stage of a pipeline.
const stageRequestsMax = 16

// farRoundTripMin is the round trip from which a link counts as long, as in package transport.
const farRoundTripMin = 2 * time.Millisecond

// pipeline is a connection that carries requests and responses in order. After one request fails, all later ones do.
type pipeline struct {
	e      *endpoint
	id     raft.ServerID
	target raft.ServerAddress
	sends  chan *appendFuture
	waits  chan *appendFuture
	done   chan raft.AppendFuture
	stop   chan struct{}
	once   sync.Once

	dropped  <-chan struct{} // see endpoint.connection
	inflight []*appendFuture // oldest first; only AppendEntries uses it and fastest
	fastest  time.Duration   // the shortest time in flight; 0 if unknown

	lastResponse atomic.Value // a time.Time
	latency      atomic.Int64 // of the last request with entries
}

// appendFuture is one request of a pipeline; it implements raft.AppendFuture.
type appendFuture struct {
	start     time.Time
	arrived   time.Time
	took      time.Duration // set before ended is closed
	req       *raft.AppendEntriesRequest
	resp      *raft.AppendEntriesResponse
	to        *endpoint
	responses <-chan raft.RPCResponse
	limit     *time.Timer
	err       error
	ended     chan struct{}
}

func (f *appendFuture) Start() time.Time                      { return f.start }
func (f *appendFuture) Request() *raft.AppendEntriesRequest   { return f.req }
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return f.resp }
func (f *appendFuture) Error() error                          { <-f.ended; return f.err }
func (p *pipeline) Consumer() <-chan raft.AppendFuture        { return p.done }
func (p *pipeline) Close() error                              { p.once.Do(func() { close(p.stop) }); return nil }

// AppendEntriesPipeline implements raft.Transport.
func (t raftTransport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	limit := time.NewTimer(t.e.timeout)
	defer limit.Stop()
	to, err := t.e.dial(t.e.target(id, target), time.Now(), limit.C)
	if err != nil {
		return nil, err
	}
	p := &pipeline{
		e: t.e, id: id, target: target, dropped: t.e.connection(to),
		sends: make(chan *appendFuture, stageRequestsMax), waits: make(chan *appendFuture, stageRequestsMax),
		done: make(chan raft.AppendFuture, 16*stageRequestsMax), stop: make(chan struct{}),
	}
	t.e.net.spawn(p.send)
	t.e.net.spawn(p.receive)
	return p, nil
}

// AppendEntries implements raft.AppendPipeline.
func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	f := &appendFuture{start: time.Now(), req: args, resp: resp, limit: time.NewTimer(p.e.timeoutFor(args)), ended: make(chan struct{})}
	select {
	case <-p.stop:
		return nil, raft.ErrPipelineShutdown
	case p.sends <- f:
	}
	p.inflight = append(p.inflight, f)
	for p.isFull() && len(args.Entries) > 0 {
		select {
		case <-p.inflight[0].ended:
		case <-p.stop:
			return nil, raft.ErrPipelineShutdown
		}
	}
	return f, nil
}

// isFull forgets the requests that have ended, and reports whether the rest reach the depth. As in package transport,
// those that are still on their way over a long link do not count.
func (p *pipeline) isFull() bool {
	for len(p.inflight) > 0 && isClosed(p.inflight[0].ended) {
		if f := p.inflight[0]; f.err == nil && (p.fastest == 0 || f.took < p.fastest) {
			p.fastest = f.took
		}
		p.inflight = p.inflight[1:]
	}
	var due int64
	for _, f := range p.inflight {
		if p.fastest < farRoundTripMin || time.Since(f.start) >= p.fastest {
			due++
		}
	}
	depth := p.e.depth.Load()
	return depth > 0 && due >= depth
}

// LastResponse returns when the follower last accepted a request, or the zero time.
func (p *pipeline) LastResponse() time.Time {
	t, _ := p.lastResponse.Load().(time.Time)
	return t
}

// Latency returns how long the follower took to accept the last entries.
func (p *pipeline) Latency() time.Duration { return time.Duration(p.latency.Load()) }

func (p *pipeline) send() {
	var broken error
	for {
		select {
		case f := <-p.sends:
			if isClosed(p.dropped) {
				broken = errLost
			}
			if broken == nil {
				p.e.recordSent(f.req)
				f.to, f.responses, broken = p.e.deliver(p.e.target(p.id, p.target), f.req, nil, f.start, f.limit.C)
				f.arrived = time.Now()
			}
			f.err = broken
			select {
			case p.waits <- f:
			case <-p.stop:
				return
			}
		case <-p.stop:
			return
		}
	}
}

func (p *pipeline) receive() {
	var broken error
	for {
		select {
		case f := <-p.waits:
			if broken == nil {
				broken = f.err
			}
			if broken == nil {
				var out any
				if out, broken = p.e.await(f.to, f.req, f.responses, f.arrived, f.limit.C); broken == nil {
					*f.resp = *out.(*raft.AppendEntriesResponse)
				}
			}
			f.err, f.took = broken, time.Since(f.start)
			if f.resp.Success {
				p.lastResponse.Store(time.Now())
			}
			if f.resp.Success && len(f.req.Entries) > 0 {
				p.latency.Store(int64(f.took))
			}
			f.limit.Stop()
			close(f.ended)
			select {
			case p.done <- f:
			default: // raft has stopped consuming, and waiting for it would deadlock
				_ = p.Close()
				return
			}
		case <-p.stop:
			return
		}
	}
}
