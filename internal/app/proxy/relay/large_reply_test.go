package relay

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

func TestIncompleteReplyTakesLittleMemoryAndFewCopies(t *testing.T) {
	const pieceBytes = 64 << 10
	array := []byte("*600\r\n")
	for range 600 {
		array = appendBulk(array, strings.Repeat("x", 5000))
	}
	for name, c := range map[string]struct {
		reply                   []byte
		wholeBytesMax           int
		buffersMax, capBytesMax int
	}{
		"one string":            {appendBulk(nil, strings.Repeat("x", 1e6)), 0, 1, 1 << 20},
		"a longer one":          {appendBulk(nil, strings.Repeat("x", 5e6)), 0, 2, 5e6 + 16},
		"many strings":          {array, 0, 10, 2 * len(array)},
		"one that is passed on": {appendBulk(nil, strings.Repeat("x", 5e6)), 2 * pieceBytes, 3, 4 * pieceBytes},
	} {
		now, r, shared := time.Unix(1e9, 0), new(recorder), newShared()
		shared.WholeReplyBytesMax = c.wholeBytesMax
		s := New(shared, new(Shard), r, Client{})
		s.Connected()
		s.FromNode(now, encodeReplies("ours +info"))
		s.FromClient(now, respclient.AppendCommand(nil, "GET", "k"))
		var sizes []int
		arrived := 0
		for piece := range slices.Chunk(c.reply, pieceBytes) {
			s.FromNode(now, piece)
			arrived += len(piece)
			size := s.node.partial.Cap()
			if size > min(roomFactorMax*arrived, c.capBytesMax) {
				t.Fatalf("%s: %d bytes are held for %d", name, size, arrived)
			}
			if size > 0 && !slices.Contains(sizes, size) {
				sizes = append(sizes, size)
			}
		}
		if len(sizes) > c.buffersMax || !bytes.Equal(r.client, c.reply) {
			t.Errorf("%s: buffers of %v gave %d of %d bytes", name, sizes, len(r.client), len(c.reply))
		}
	}
}
