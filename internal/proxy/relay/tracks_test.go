package relay

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// A node that does not offer TRACKS would refuse all of ROUTES because of that option.
func TestTracksIsToldOnlyWhereItIsOfferedAndNeeded(t *testing.T) {
	for _, c := range []struct {
		offered       bool
		command, want string
	}{
		{true, "CLIENT TRACKING ON", "node ROUTES plain TRACKS"},
		{false, "CLIENT TRACKING ON", "node CLIENT TRACKING ON"},
		{true, "PING", "node PING"},
	} {
		now := time.Unix(1e9, 0)
		r, shared := new(recorder), newShared()
		shared.Routes.Store(true)
		s := New(shared, new(Shard), r, Client{})
		s.Connected(true)
		if got := r.take(); got != "node greeting, ROUTES plain, INFO; connect" {
			t.Fatalf("a connection begins with %q", got)
		}
		hello := fmt.Sprintf(`+{"cluster":"ours","takes_tracks":%t}`, c.offered)
		s.FromNode(now, encodeReplies("+OK "+hello+" +OK +info"))
		s.FromClient(now, respclient.AppendCommand(nil, strings.Fields(c.command)...))
		if got := r.take(); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
