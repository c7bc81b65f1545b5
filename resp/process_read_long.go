package resp

import (
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
)

// Long reads run on copies of the state: docs/adr/0044-long-reads-on-copies.md.

// longReader is a connection as a longread.Client.
type longReader struct{ *conn }

func (c longReader) Presence() caller.Presence {
	if c.Ctx.Err() != nil {
		return caller.Gone
	}
	return c.sock.Presence()
}

func (c longReader) Deadline() time.Time { return c.searches.Deadline() }

func (c longReader) Paused(d time.Duration) {
	c.w.Stopwatch.Exclude(d)
	if c.scripts != nil {
		c.scripts.Paused(d)
	}
}

// awaitCopy waits until a long read may run, or its search has timed out. It needs no new confirmation, because a later
// state is as good.
func (c *conn) awaitCopy(read command.LongRead) error {
	if err := c.searches.AwaitTurn(c.Ctx, &c.copies, read); err != nil {
		return session.ErrKilled
	}
	if c.scripts != nil {
		c.scripts.RestartClock()
	}
	return nil
}

// runPostponedReads fills in the replies of the pipelined reads that were too long to run within their entry.
func (c *conn) runPostponedReads() {
	postponed := c.prop.Reads.Postponed
	if len(postponed) == 0 {
		return
	}
	c.w.FillDeferred(func(i int) {
		defer c.copies.Leave()
		c.searches.Begin() // These reads have no deadline.
		var err error
		if read := postponed[i].LongRead; !c.copies.Begin(read, postponed[i].Steps) {
			err = c.awaitCopy(read)
		}
		if err != nil {
			c.w.Error(reads.ErrorText(err))
		} else {
			postponed[i].Run(c.w)
		}
		postponed[i].Run = nil // This frees its copy.
	})
}
