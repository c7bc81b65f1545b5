package follow

import (
	"context"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// bookmark is a position of FEED READ. cursor is its text after the ID, which is empty in a shard that is new.
type bookmark struct {
	after  ID
	cursor string
}

// firstCursor asks for the keys that exist.
const firstCursor = "/scan"

// lacksKeys reports whether a cursor is in a scan. Otherwise it has at most the identity.
func lacksKeys(cursor string) bool { return cursor == firstCursor || strings.Count(cursor, "/") > 1 }

// cursor returns that of the shard, and whether the reader has started with a Copy.
func (r *reader) cursor() (cursor string, copies bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.position.Cursors[r.shard], len(r.position.Cursors) > 0
}

// deliverCopy delivers the reply to one FEED READ, in which only the first record can be a slots-in.
func (r *reader) deliverCopy(ctx context.Context, s stream, from bookmark) error {
	next, records, err := s.readCopy(from)
	if err == nil && len(records) > 0 && records[0].Op == changefeed.OpSlotsIn {
		err = r.awaitSource(ctx, s, records[0])
	}
	if err != nil || next == from {
		return err
	}
	return r.deliver(ctx, records, func(p *Position) {
		p.After[r.shard] = next.after
		p.Cursors[r.shard] = next.cursor
	})
}

func (c *connection) readCopy(from bookmark) (next bookmark, records []Record, err error) {
	v, err := c.do("FEED", "READ", c.latest["stream"], from.after.String()+from.cursor, "BLOCK", strconv.Itoa(blockMillis))
	if err != nil || len(v.Elems) == 0 {
		return from, nil, err
	}
	if len(v.Elems) != 3 {
		return from, nil, respclient.ErrProtocol
	}
	id, rest, _ := strings.Cut(v.Elems[0].Str, "/")
	next.cursor = "/" + rest
	if err := next.after.UnmarshalText([]byte(id)); err != nil {
		return from, nil, err
	}
	records, err = c.appendRecords(nil, v.Elems[2].Elems)
	return next, records, err
}
