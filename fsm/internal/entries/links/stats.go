package links

import (
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// counts has the numbers of events since Stats.Publish was last called. link.Stats says what each number counts.
type counts struct{ settles, skipped, evicted, lostReplies uint64 }

// Stats holds the statistics for readers that do not have the machine's lock. The zero value is ready.
type Stats struct {
	open, replyBytes                       atomic.Int64
	settles, skipped, evicted, lostReplies atomic.Uint64
}

// Publish brings the statistics up to date with the links of a state. The caller must hold the machine's lock for
// writing.
func (s *Stats) Publish(d *engine.Data) {
	t := of(d)
	if t == nil {
		if s.open.Load() != 0 {
			s.open.Store(0)
			s.replyBytes.Store(0)
		}
		return
	}
	s.open.Store(int64(len(t.byID)))
	s.replyBytes.Store(int64(t.kept.bytes()))
	s.settles.Add(t.counts.settles)
	s.skipped.Add(t.counts.skipped)
	s.evicted.Add(t.counts.evicted)
	s.lostReplies.Add(t.counts.lostReplies)
	t.counts = counts{}
}

// Load returns the statistics as of the last call of Publish.
func (s *Stats) Load() link.Stats {
	return link.Stats{
		Open: s.open.Load(), ReplyBytes: s.replyBytes.Load(), Settles: s.settles.Load(), Skipped: s.skipped.Load(),
		Evicted: s.evicted.Load(), LostReplies: s.lostReplies.Load(),
	}
}
