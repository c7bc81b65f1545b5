package routing

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// FeedStream has every feed whose name does not begin with "no". Their hash tags only serve to choose a slot.
func (n *node) FeedStream(feed string) string {
	if strings.HasPrefix(feed, "no") {
		return ""
	}
	return changefeed.StreamName(feed, n.state.Shard)
}

func shardWithFeeds(leading bool) *node {
	n := shard(leading)
	n.state.Shard, n.state.Peers = "a", map[string]slots.Peer{"z": {}, "gone": {Removed: true}, "silent": {}}
	return n
}

func TestFeedsAreRoutedByTheirShard(t *testing.T) {
	ask := func(name, addr string) string { return "ASK " + strconv.Itoa(slots.Of([]byte(name))) + " " + addr }
	for _, c := range []struct {
		leading, asking bool
		line, want      string
	}{
		{leading: true, line: "xack __feed__:{a}:a"},
		{leading: true, line: "xread __feed__:{a}:a __feed__:{b}:a"},
		{leading: true, line: "xread __feed__:{b}:z", want: ask("b", "z:1")},
		{leading: true, line: "xread __feed__:{b}:a __feed__:{b}:z", want: command.ErrCrossSlot},
		{leading: true, line: "xread __feed__:{b}:silent", want: "CLUSTERDOWN"},
		{line: "xread __feed__:{a}:a"},
		{line: "xack __feed__:{a}:a", want: ask("a", "a:1")},
		{line: "xack __feed__:{b}:z", want: ask("b", "z:1")},
		// These are ordinary keys.
		{leading: true, line: "xread __feed__:{a}", want: "MOVED 15495 z:1"},
		{leading: true, line: "xread __feed__:{a}:gone", want: "MOVED 15495 z:1"},
		{leading: true, line: "xread __feed__:no{a}:a", want: "MOVED 15495 z:1"},
		{leading: true, line: "xread __feed__:no{b}:z"},
		{leading: true, line: "del __feed__:{b}:z"},
		// Shard z has the feed, and would send the client back.
		{leading: true, asking: true, line: "xread __feed__:no{a}:a", want: changefeed.CodeNoFeed},
		{asking: true, line: "xread __feed__:no{a}:a", want: ask("a", "a:1")},
	} {
		s := &session.Session{Addr: &net.TCPAddr{}}
		if c.asking {
			s.Shared.LastCmd.Store(&command.Spec{Name: "asking"})
		}
		_, text := check(shardWithFeeds(c.leading), s, c.line)
		if !strings.HasPrefix(text, c.want) || c.want == "" && text != "" {
			t.Errorf("%+v: got %q", c, text)
		}
	}
}

func TestFeedsTakeNoSlotInATransaction(t *testing.T) {
	s := new(session.Session)
	s.Txn.Add(parse("del b"))
	s.Txn.Add(parse("xack __feed__:{a}:a"))
	if _, text := check(shardWithFeeds(true), s, "exec"); text != "" {
		t.Error(text)
	}
}
