package transport

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// appendKeepalive is how often a redundant request is sent anyway, so that a broken idle stream is detected. Raft
// issues such a request to every follower at each commit timeout. It must be well below the period of an idle leader's
// messages.
const appendKeepalive = 40 * time.Millisecond

// appendUnconsumedMax bounds the responses queued for raft, which consumes them promptly unless it has stopped for
// good.
const appendUnconsumedMax = 128

// latencySamples is roughly how many requests the average latency covers.
const latencySamples = 16

// A request that is still on its way over a long link does not count against the pipeline's depth. Otherwise a follower
// 40 ms away would get two messages in 80 ms. One that cannot keep up still stops the sender, and so gets larger
// batches.
const (
	// farRoundTripMin is the round trip from which a link counts as long.
	farRoundTripMin = 2 * time.Millisecond
	// travellingMax limits those requests.
	travellingMax = 96
	// farSlackDivisor gives the share of the round trip that is allowed for jitter and the follower's sync.
	farSlackDivisor = 8
)

var (
	errAppendRejected = fmt.Errorf("transport: raft stopped reading responses after a follower rejected entries: %w", raft.ErrPipelineShutdown)
	errUnconsumed     = fmt.Errorf("transport: raft is not reading responses: %w", raft.ErrPipelineShutdown)
	errPipelineClosed = fmt.Errorf("transport: %w", raft.ErrPipelineShutdown)
)

// Pipeline is what AppendEntriesPipeline returns. Raft's interface cannot declare that, so callers assert it.
type Pipeline interface {
	raft.AppendPipeline
	// LastResponse returns when the follower last accepted a request.
	LastResponse() time.Time
	// Latency returns how long the follower takes to accept entries, or 0 while that is not known.
	Latency() time.Duration
}

var _ Pipeline = (*appendPipeline)(nil)

// appendPipeline is the sending end of an append stream. It implements raft.AppendPipeline.
//
// AppendEntries and Close never wait for raft to consume a response. Raft's own pipeline does, and can deadlock. Raft
// (v1.7.3, replication.go) stops consuming at the first rejection, while its sender may be about to send again. The
// reader then waits for a consumer, the sender waits for the reader, and nothing closes the pipeline. The follower gets
// heartbeats but no entries for the rest of the term, and both a leadership transfer to it and raft's shutdown hang.
// Our reader never blocks on raft and closes the pipeline at the first rejection, which makes AppendEntries fail.
type appendPipeline struct {
	s            *stream
	timeout      time.Duration
	inflightMax  *atomic.Int64
	out          appendWriter // used only by AppendEntries, which raft calls from one goroutine
	sent         sentState    // used only by AppendEntries
	responses    chan raft.AppendFuture
	done         chan struct{} // closed when readLoop returns
	lastResponse atomic.Value  // a time.Time

	mu       sync.Mutex
	changed  sync.Cond       // signaled when inflight shrinks or err is set
	inflight []*appendFuture // oldest first
	since    time.Time       // when inflight[0] became the oldest
	latency  time.Duration   // moving average of how long a request with entries is in flight
	fastest  time.Duration   // the shortest time in flight, which is about the network's round trip; 0 if unknown
	err      error           // why the pipeline was closed
}

// startAppendPipeline takes ownership of s.
func startAppendPipeline(s *stream, timeout time.Duration, inFlightMax *atomic.Int64) (*appendPipeline, error) {
	p := &appendPipeline{
		s: s, timeout: timeout, inflightMax: inFlightMax,
		responses: make(chan raft.AppendFuture, appendUnconsumedMax+inFlightMax.Load()), done: make(chan struct{}),
	}
	p.changed.L = &p.mu
	if !s.t.spawn(p.readLoop) {
		_ = s.Close()
		return nil, ErrClosed
	}
	return p, nil
}

// AppendEntries implements raft.AppendPipeline. It sends the request and returns when another may be in flight. A
// request without entries does not wait, since there is at most one for each request with entries, plus a few per
// second.
//
// A redundant request is skipped and its future never completes. This is safe because raft sends it only to propagate
// the commit index and does not wait for individual responses.
func (p *appendPipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	f := &appendFuture{start: time.Now(), req: req, resp: resp}
	f.done.Add(1)
	if !p.sent.mustSend(req, f.start) {
		return f, p.failure()
	}
	if err := p.out.request(req); err != nil {
		return nil, err
	}
	if err := p.addInflight(f); err != nil {
		return nil, err
	}
	// The write needs no deadline. The request is already in flight, so the reader's timeout closes the stream.
	if err := p.out.writeTo(p.s.Conn); err != nil {
		return nil, p.closeWithError(connError(err))
	}
	if len(req.Entries) > 0 {
		if err := p.awaitCapacity(); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// sentState is the log position and commit index that the follower has been sent on this stream.
type sentState struct {
	term, last, lastTerm, commit uint64
	at                           time.Time // when the last request was sent
}

// mustSend reports whether req carries new information or is due as a keepalive. If so, it records req as sent.
func (t *sentState) mustSend(req *raft.AppendEntriesRequest, now time.Time) bool {
	next := sentState{req.Term, req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex, t.at}
	if len(req.Entries) == 0 && next == *t && now.Sub(t.at) < appendKeepalive {
		return false
	}
	if n := len(req.Entries); n > 0 {
		next.last, next.lastTerm = req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	next.at = now
	*t = next
	return true
}

// addInflight must be called before the request is written, because the response may arrive immediately.
func (p *appendPipeline) addInflight(f *appendFuture) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return p.err
	}
	if len(p.inflight) == 0 {
		p.since = f.start
	}
	p.inflight = append(p.inflight, f)
	return nil
}

// failure returns why the pipeline was closed, or nil while it is open.
func (p *appendPipeline) failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

func (p *appendPipeline) awaitCapacity() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for int64(len(p.inflight)-p.travellingLocked()) >= p.inflightMax.Load() && p.err == nil {
		p.changed.Wait()
	}
	return p.err
}

// travellingLocked counts the requests that are too young to have been answered over a long link.
func (p *appendPipeline) travellingLocked() (count int) {
	if p.fastest < farRoundTripMin {
		return 0
	}
	now := time.Now()
	for _, f := range slices.Backward(p.inflight) {
		if count == travellingMax || now.Sub(f.start) >= p.fastest+p.fastest/farSlackDivisor {
			break
		}
		count++
	}
	return count
}

// LastResponse returns when the follower last accepted a request, or the zero time.
func (p *appendPipeline) LastResponse() time.Time {
	t, _ := p.lastResponse.Load().(time.Time)
	return t
}

// Latency returns how long the follower usually takes to accept entries, or more if a request is overdue.
// It is 0 before the first entries are accepted.
func (p *appendPipeline) Latency() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.latency == 0 || len(p.inflight) == 0 {
		return p.latency
	}
	return max(p.latency, time.Since(p.since)/2) // Half, because single requests often take twice the average.
}

// Consumer implements raft.AppendPipeline.
func (p *appendPipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// Close implements raft.AppendPipeline. Requests in flight fail.
func (p *appendPipeline) Close() error {
	_ = p.closeWithError(errPipelineClosed)
	<-p.done
	return nil
}

// closeWithError closes the pipeline and returns the first cause, which may be an earlier one than err.
func (p *appendPipeline) closeWithError(err error) error {
	p.mu.Lock()
	p.err = cmp.Or(p.err, err)
	err = p.err
	p.changed.Broadcast()
	p.mu.Unlock()
	_ = p.s.Close()
	return err
}

// readLoop reads responses until the stream ends, then fails the requests in flight. It does not pass those to raft,
// which would count them as contact with the follower (replication.go, pipelineDecode). Raft notices the failure at its
// next AppendEntries, at most a commit timeout later.
func (p *appendPipeline) readLoop() {
	defer close(p.done)
	err := p.closeWithError(p.readResponses())
	for f := p.popOldest(); f != nil; f = p.popOldest() {
		f.complete(appendResponse{}, err)
	}
}

func (p *appendPipeline) readResponses() error {
	_ = p.s.SetReadDeadline(time.Now().Add(p.timeout)) // fails only if the connection is closed
	for in := newAppendReader(p.s.Conn); ; {
		a, err := in.response(p.extendDeadline)
		if err != nil {
			return connError(err)
		}
		f := p.popOldest()
		if f == nil {
			return fmt.Errorf("%w: a response without a request", ErrProtocol)
		}
		f.complete(a, a.err())
		refused := !f.resp.Success || f.resp.Term > f.req.Term // the same test as raft's
		select {
		case p.responses <- f:
		default:
			return errUnconsumed
		}
		if refused {
			return errAppendRejected
		}
		p.lastResponse.Store(time.Now())
	}
}

// popOldest removes and returns the oldest request in flight, or nil if there is none.
func (p *appendPipeline) popOldest() *appendFuture {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.inflight) == 0 {
		return nil
	}
	f := p.inflight[0]
	p.inflight = slices.Delete(p.inflight, 0, 1)
	p.since = time.Now()
	took := p.since.Sub(f.start)
	p.fastest = min(cmp.Or(p.fastest, took), took)
	if len(f.req.Entries) > 0 {
		p.latency = cmp.Or(p.latency, took) + (took-cmp.Or(p.latency, took))/latencySamples
	}
	p.changed.Signal()
	return f
}

// extendDeadline is called when the read deadline expires. It returns ErrTimeout if a response is overdue, and sets the
// next deadline otherwise. This avoids setting a deadline for every message.
func (p *appendPipeline) extendDeadline() error {
	now := time.Now()
	p.mu.Lock()
	end := now.Add(p.timeout)
	if len(p.inflight) > 0 {
		end = p.since.Add(p.timeout + transferTime(p.inflight[0].req))
	}
	p.mu.Unlock()
	if !now.Before(end) {
		return ErrTimeout
	}
	return p.s.SetReadDeadline(end)
}

// appendFuture implements raft.AppendFuture.
type appendFuture struct {
	start time.Time
	req   *raft.AppendEntriesRequest
	resp  *raft.AppendEntriesResponse
	done  sync.WaitGroup
	err   error // valid after done
}

func (f *appendFuture) complete(a appendResponse, err error) {
	*f.resp, f.err = a.resp, err
	f.done.Done()
}

// Error waits for the response.
func (f *appendFuture) Error() error {
	f.done.Wait()
	return f.err
}

func (f *appendFuture) Start() time.Time { return f.start }

func (f *appendFuture) Request() *raft.AppendEntriesRequest { return f.req }

// Response never reports success if Error returns an error.
func (f *appendFuture) Response() *raft.AppendEntriesResponse { return f.resp }
