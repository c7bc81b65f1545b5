package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/reads"
	"github.com/redoubtdb/redoubt/resp/internal/session"
)

// Long reads run on copies of the state: docs/adr/0044-long-reads-on-copies.md.

// awaitCopy waits until a long read may run. It needs no new confirmation, because a later state is as good.
func (c *conn) awaitCopy(read command.LongRead) error {
	if !c.copies.Wait(read, c.Ctx.Done()) {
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
		if err := c.awaitCopy(postponed[i].LongRead); err != nil {
			c.w.Error(reads.ErrorText(err))
		} else {
			postponed[i].Run(c.w)
		}
		postponed[i].Run = nil // This frees its copy.
	})
}
