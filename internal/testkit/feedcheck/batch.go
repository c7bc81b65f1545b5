package feedcheck

import (
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
)

// consumeBatch is consume with FEED READ, whose reply is saved as a whole or not at all.
func (c *consumer) consumeBatch(at *cursor) (busy bool) {
	count := 1 + c.o.Rand(batchMax)
	words := []string{"FEED", "READ", at.stream, at.position, "COUNT", strconv.Itoa(count)}
	if c.o.Blocks && c.o.Rand(2) == 0 {
		words = append(words, "BLOCK", "10")
	}
	reply, _ := c.send(Request{Stream: at.stream, Stale: true, Words: words})
	if strings.HasPrefix(reply.Str, changefeed.CodeGap) {
		c.checkGap(at, reply.Str)
	}
	if len(reply.Elems) == 0 || c.dying {
		return false
	}
	b, err := feedmirror.ParseBatch(reply)
	if err == nil && len(b.Records) > 0 && !c.mayApply(b.Records[0]) {
		return false
	}
	if err == nil {
		err = c.mirror.ApplyBatch(at.stream, b)
	}
	if err != nil {
		c.violation("%s: %v", at.stream, err)
	}
	for _, r := range b.Records {
		r.Stream = at.stream
		if r.Cause == "scan" { // The key is in no stream.
			c.audit(r)
		} else {
			c.checkRecord(r, r.Prev)
		}
	}
	at.advance(b.ID())
	at.position = b.Position
	at.complete = b.Complete
	return !b.Complete || len(b.Records) >= count
}
