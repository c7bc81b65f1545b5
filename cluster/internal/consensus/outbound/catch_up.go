package outbound

import (
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
)

// Raft sends the log to a follower that is far behind as fast as it can read it from the disk, which takes a whole core
// from the leader's clients. Those messages are therefore background work (docs/adr/0015). They are slowed down only
// while writes are strained. If commits come to depend on that follower they stop, and so does the strain.

const (
	// behindEntriesMin is how many committed entries a follower must lack to count as catching up. One that merely gets
	// its entries in batches lacks fewer.
	behindEntriesMin = 256
	// catchUpOverAfter is the time without a message after which another one begins a new catch-up.
	catchUpOverAfter = 10 * time.Second
)

// catchUps holds the followers that are far behind.
type catchUps struct {
	host pacer.Host

	mu   sync.Mutex
	byID map[raft.ServerID]catchUp // A sender takes its entry out, so that no two goroutines share a pacer.
}

type catchUp struct {
	pacer  *pacer.Pacer
	sentAt time.Time
}

// paced calls send, after a pause if req is for a follower that is far behind and writes are strained.
func (ps *pipelines) paced(id raft.ServerID, req *raft.AppendEntriesRequest, send func() error) error {
	if req.LeaderCommitIndex < req.PrevLogEntry+behindEntriesMin || ps.awake.Load() {
		return send()
	}
	c := &ps.catchUps
	p := c.take(id)
	p.Yield()
	began := c.host.Now()
	err := send()
	if err == nil {
		now := c.host.Now()
		p.Waited(now.Sub(began))
		c.put(id, catchUp{p, now})
	}
	return err
}

// take returns the pacer of a follower's catch-up, and forgets those that are over.
func (c *catchUps) take(id raft.ServerID) *pacer.Pacer {
	now := c.host.Now()
	c.mu.Lock()
	maps.DeleteFunc(c.byID, func(_ raft.ServerID, u catchUp) bool { return now.Sub(u.sentAt) > catchUpOverAfter })
	u, ok := c.byID[id]
	delete(c.byID, id)
	c.mu.Unlock()
	if !ok {
		return pacer.New(c.host, pacer.Eager)
	}
	return u.pacer
}

func (c *catchUps) put(id raft.ServerID, u catchUp) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byID == nil {
		c.byID = make(map[raft.ServerID]catchUp)
	}
	c.byID[id] = u
}
