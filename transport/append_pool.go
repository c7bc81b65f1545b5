package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Unpipelined AppendEntries requests are either heartbeats or entries for a lagging follower. Each kind has its own
// pooled stream, and thus its own goroutine on the follower, so a heartbeat waits neither behind a large entry nor for
// a dial.

// minBytesPerSecond is the slowest link speed that timeouts allow for.
const minBytesPerSecond = 1 << 20

// streamPool keeps one idle stream per target and kind, which is all that raft uses at a time.
type streamPool struct {
	mu   sync.Mutex
	idle map[streamKey]*pooledStream
}

// streamKey names the stream that is kept for one kind of request to one target.
type streamKey struct {
	to   Target
	kind streamKind
}

type streamKind uint8

const (
	forEntries streamKind = iota
	forHeartbeats
	forVotes // These streams lie in the pool of raft.NetworkTransport.
)

// pooledStream carries one request at a time.
type pooledStream struct {
	s   *stream
	in  *appendReader
	out appendWriter
}

func (p *streamPool) take(key streamKey) *pooledStream {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.idle[key]
	delete(p.idle, key)
	return c
}

// put returns a stream to the pool, or closes it if the pool already has one for key.
func (p *streamPool) put(key streamKey, c *pooledStream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle[key] != nil {
		_ = c.s.Close()
		return
	}
	if p.idle == nil {
		p.idle = make(map[streamKey]*pooledStream)
	}
	p.idle[key] = c
}

// closeIfIdle closes a stream, unless a request has just taken it from the pool.
func (p *streamPool) closeIfIdle(key streamKey, c *pooledStream) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle[key] == c {
		delete(p.idle, key)
		_ = c.s.Close()
	}
}

// dialPooled opens a stream for the pool.
func (r *RaftTransport) dialPooled(key streamKey, limit time.Duration) (*pooledStream, error) {
	s, err := r.layer.dial(key.to, purposeAppend, limit)
	if err != nil {
		return nil, err
	}
	c := &pooledStream{s: s, in: newAppendReader(s)}
	r.kept.watch(s, key, func() { r.pingPooled(key) }, func() { r.pool.closeIfIdle(key, c) })
	return c, nil
}

func (r *RaftTransport) pingPooled(key streamKey) {
	if c := r.pool.take(key); c != nil {
		_, _ = r.pool.use(key, c, newRaftPing(), r.timeout) // A failure has closed the stream.
	}
}

// use sends a request on a stream that is not in the pool, and then puts the stream there if it works.
func (p *streamPool) use(key streamKey, c *pooledStream, args *raft.AppendEntriesRequest, limit time.Duration) (appendResponse, error) {
	a, err := c.roundTrip(args, limit)
	if err != nil {
		_ = c.s.Close()
		return a, connError(err)
	}
	p.put(key, c)
	return a, nil
}

// appendUnpipelined sends a request and waits for the response, for at most limit plus the transfer time.
func (r *RaftTransport) appendUnpipelined(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, limit time.Duration) error {
	key := streamKey{r.target(id, target), forEntries}
	if IsHeartbeat(args) {
		key.kind = forHeartbeats
	}
	return r.kept.request(key, func() error { return r.appendOnce(key, args, resp, limit) })
}

func (r *RaftTransport) appendOnce(key streamKey, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, limit time.Duration) error {
	c := r.pool.take(key)
	if c == nil {
		var err error
		if c, err = r.dialPooled(key, limit); err != nil {
			return err
		}
	}
	a, err := r.pool.use(key, c, args, limit)
	if err != nil {
		return err
	}
	*resp = a.resp
	return a.err()
}

func (c *pooledStream) roundTrip(args *raft.AppendEntriesRequest, limit time.Duration) (appendResponse, error) {
	if err := c.out.request(args); err != nil {
		return appendResponse{}, err
	}
	if err := c.s.SetDeadline(time.Now().Add(limit + transferTime(args))); err != nil {
		return appendResponse{}, err
	}
	if err := c.out.writeTo(c.s.Conn); err != nil {
		return appendResponse{}, err
	}
	return c.in.response(func() error { return ErrTimeout })
}

// transferTime returns how long a request's entries take at minBytesPerSecond.
func transferTime(args *raft.AppendEntriesRequest) time.Duration {
	bytes := 0
	for _, l := range args.Entries {
		bytes += len(l.Data)
	}
	return time.Duration(bytes) * time.Second / minBytesPerSecond
}
