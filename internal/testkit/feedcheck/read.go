package feedcheck

import (
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
)

// batchMax is the COUNT of a read. It splits units.
const batchMax = 200

func (c *consumer) do(at *cursor, words ...string) (respclient.Value, bool) {
	return c.send(Request{Stream: at.stream, Words: words})
}

// lostReplyShare is how rare it is that a reply is lost although the network has delivered it.
const lostReplyShare = 10

// send now and then loses a reply, and sends the command again without a word, as libraries do.
func (c *consumer) send(r Request) (respclient.Value, bool) {
	if c.o.Rand(lostReplyShare) == 0 {
		reply, ok := c.conn.Do(r)
		if !ok || reply.IsError() {
			return reply, ok
		}
	}
	return c.conn.Do(r)
}

// info returns the reply to FEED INFO at the shard of a stream.
func (c *consumer) info(stream string) (map[string]string, bool) {
	reply, ok := c.conn.Do(Request{Stream: stream, Words: []string{"FEED", "INFO", Name}})
	info := reply.Fields()
	return info, ok && info["stream"] == stream
}

// position creates the group at the cursor, or moves it there.
func (c *consumer) position(at *cursor) bool {
	reply, ok := c.do(at, "XGROUP", "CREATE", at.stream, c.group, at.at)
	if ok && strings.HasPrefix(reply.Str, "BUSYGROUP ") {
		reply, ok = c.do(at, "XGROUP", "SETID", at.stream, c.group, at.at)
	}
	c.mayRewind = c.mayRewind || !ok || strings.HasPrefix(reply.Str, "UNKNOWN ")
	return ok && !reply.IsError()
}

// read returns the next records. In a group that is not ordered those are its oldest pending ones, and not the reply to
// ">": a read whose reply was lost may have taken earlier records at any time since.
func (c *consumer) read(at *cursor) []feedmirror.Record {
	options := []string{"COUNT", strconv.Itoa(batchMax), "STREAMS", at.stream}
	if c.o.Blocks && c.o.Rand(2) == 0 {
		options = append([]string{"BLOCK", "10"}, options...)
	}
	if c.group == "" {
		words := slices.Concat([]string{"XREAD"}, options, []string{at.at})
		reply, _ := c.send(Request{Stream: at.stream, Stale: true, Words: words})
		return c.parse(at, reply)
	}
	reply, _ := c.do(at, slices.Concat([]string{"XREADGROUP", "GROUP", c.group, "one"}, options, []string{">"})...)
	fresh := c.parse(at, reply)
	if strings.Contains(c.o.Definition, orderedOption) {
		return fresh
	}
	// A group fills up while its consumer waits for the source of a move. Only acknowledgements make room again.
	full := strings.HasPrefix(reply.Str, changefeed.CodePending)
	if !full && len(fresh) == 0 && (reply.IsError() || c.o.Rand(4) != 0) {
		return nil
	}
	reply, _ = c.do(at, "XREADGROUP", "GROUP", c.group, "one", "COUNT", strconv.Itoa(2*batchMax), "STREAMS", at.stream, "0")
	return c.parse(at, reply)
}

// parse returns the records in a reply about one stream. After FEEDGAP the consumer has to start over.
func (c *consumer) parse(at *cursor, reply respclient.Value) (records []feedmirror.Record) {
	code, _, _ := strings.Cut(reply.Str, " ")
	if code == changefeed.CodeGap || code == "NOGROUP" { // A recovery may lose the creation of a group.
		c.checkGap(at, reply.Str)
	}
	if reply.Kind == respclient.Array && len(reply.Elems) == 1 { // RESP2 has a pair where RESP3 has a map.
		reply = reply.Elems[0]
	}
	if len(reply.Elems) != 2 {
		return nil
	}
	for _, entry := range reply.Elems[1].Elems {
		r, err := feedmirror.Parse(entry)
		if err != nil {
			c.violation("%v", err)
			c.cursors = nil
			return nil
		}
		r.Stream = at.stream
		records = append(records, r)
	}
	return records
}

// checkGap requires a cause for an error that makes the consumer start over.
func (c *consumer) checkGap(at *cursor, text string) {
	c.cursors = nil
	c.count(&c.counts.Gaps)
	needed := at.at
	if c.group != "" {
		needed = at.acked
	}
	info, ok := c.info(at.stream)
	dropped := feedmirror.CompareIDs(needed, info["dropped-id"]) < 0 && strings.HasPrefix(text, changefeed.CodeGap)
	if ok && !dropped && eraOf(at.at) == 0 && eraOf(info["last-id"]) == 0 {
		c.violation("at %s it got %q without a cause: %v", needed, text, info)
	}
}

// eraOf returns the era of an ID, which is 0 before the first recovery (docs/adr/0059).
func eraOf(id string) int64 {
	_, sequence, _ := strings.Cut(id, "-")
	n, _ := strconv.ParseInt(sequence, 10, 64) // The server has written it.
	return n / 1_000_000
}

func (c *consumer) acknowledge(at *cursor, records []feedmirror.Record) {
	words := []string{"XACK", at.stream, c.group}
	for _, r := range records {
		words = append(words, r.ID)
	}
	if reply, ok := c.do(at, words...); ok && !reply.IsError() && !c.mayRewind {
		at.acked = words[len(words)-1]
	}
}
