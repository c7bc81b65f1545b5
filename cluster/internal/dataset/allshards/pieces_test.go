package allshards

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
)

// serving are two shards that answer through Running. The first has the given data, and speaks formats up to format.
type serving struct {
	scripted
	running  [2]Running
	incoming Room
	data     []byte
	format   int
	// losses is how many pieces the first shard fails to send, after the first of each share.
	losses int
}

func newServing(data []byte, bytesMax int64) *serving {
	s := &serving{data: data, format: command.SearchFormatPaged}
	s.incoming.BytesMax = func() int64 { return bytesMax }
	s.running[0].Outgoing.BytesMax = func() int64 { return int64(len(data)) }
	return s
}

func (s *serving) Incoming() *Room { return &s.incoming }

func (s *serving) Notify(_ context.Context, shard string, n Notice) {
	s.running[shard[0]-'a'].Notice(n)
}

func (s *serving) Search(ctx context.Context, shard string, q Query) (Answer, error) {
	if q.PieceAt != nil && *q.PieceAt > 0 && s.losses > 0 {
		s.losses--
		return Answer{}, errDown
	}
	return s.running[shard[0]-'a'].Run(ctx, q, func(ctx context.Context, _ [][]byte) (command.SearchShare, string, error) {
		share := owning("10-16383").Share
		share.Format = caller.FromContext(ctx).Format
		if shard == "a" {
			share.Slots, share.Data, share.Format = owning("0-9").Share.Slots, s.data, min(share.Format, s.format)
		}
		return share, "", nil
	})
}

func pagedContext(t *testing.T) (context.Context, context.CancelFunc) {
	return context.WithCancel(caller.NewContext(t.Context(), caller.Caller{Format: command.SearchFormatPaged}))
}

func TestLargeSharesTravelInPieces(t *testing.T) {
	data := bytes.Repeat([]byte("seven b"), command.SearchShareBytesMax/7+1)
	synctest.Test(t, func(t *testing.T) {
		s := newServing(data, int64(len(data)))
		s.losses = 1
		first, done := pagedContext(t)
		if shares, refusal := Search(first, s, nil); len(shares) != 2 || !bytes.Equal(shares[0].Data, data) {
			t.Fatalf("got %d shares, %q", len(shares), refusal)
		}
		second, cancel := pagedContext(t)
		defer cancel()
		if _, refusal := Search(second, s, nil); !strings.Contains(refusal, errNoRoom.Error()) {
			t.Errorf("while the first shares are in use: %q", refusal)
		}
		done()
		if _, refusal := Search(second, s, nil); refusal != "" {
			t.Errorf("after their use: %q", refusal)
		}
		if _, refusal := Search(second, newServing(data, 100), nil); !strings.HasPrefix(refusal, "ERR the results") {
			t.Errorf("on a small node: %q", refusal)
		}

		if a, _ := s.Search(second, "a", Query{ID: 7}); a.KeptBytes != len(data) {
			t.Fatalf("the shard has kept %d bytes", a.KeptBytes)
		}
		time.Sleep(keepFor + time.Second)
		synctest.Wait()
		if _, err := s.Search(second, "a", Query{ID: 7, PieceAt: new(0)}); err == nil || s.running[0].Outgoing.bytes != 0 {
			t.Error("a share that nobody reads stays")
		}
	})
}

func TestShardsOfTwoBuildsSpeakTheOlderFormat(t *testing.T) {
	s := newServing([]byte("rows"), 0)
	s.format = 0
	ctx, cancel := pagedContext(t)
	defer cancel()
	if shares, refusal := Search(ctx, s, nil); len(shares) != 2 || shares[1].Format != 0 {
		t.Errorf("got %+v, %q", shares, refusal)
	}
}
