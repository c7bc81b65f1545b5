package replcmd

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
)

// syncRoundPeriod is how often a syncPoll begins anew, so that it finds members that have joined.
const syncRoundPeriod = 5 * time.Second

var syncQuestion = members.Question{Topic: members.SyncedIndex}

// syncPoll counts the other members that have an entry on their disks, for one WAITAOF. Each member is asked, since
// their settings may differ. That happens in the background, so that a slow member does not hold up the timeout.
type syncPoll struct {
	env Env
	// counts has the number of members that have confirmed in the current round. It is nil until the asking begins.
	counts  chan int
	highest int
	cancel  context.CancelFunc
	asking  sync.WaitGroup
}

// count is a counter.
func (p *syncPoll) count(ctx context.Context, index uint64, want int) int {
	if want == 0 {
		return countSynced(p.env.Members.AskAll(ctx, syncQuestion), index)
	}
	if p.counts == nil {
		p.start(index, want)
	}
	for p.highest < want {
		select {
		case n := <-p.counts:
			p.highest = max(p.highest, n)
		case <-ctx.Done():
			return p.highest
		}
	}
	return p.highest
}

func (p *syncPoll) start(index uint64, want int) {
	ctx, cancel := context.WithCancel(p.env.Session.Ctx)
	p.counts, p.cancel = make(chan int), cancel
	// This hurries the followers that would otherwise get the entry with a later batch.
	p.asking.Go(func() { p.env.Backend.WaitReplicas(ctx, index, want) })
	p.asking.Go(func() {
		for ctx.Err() == nil {
			p.round(ctx, index)
		}
	})
}

func (p *syncPoll) round(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, syncRoundPeriod)
	defer cancel()
	var confirmed atomic.Int64
	p.env.Members.AskUntil(ctx, syncQuestion, func(rows []members.Row) bool {
		if countSynced(rows, index) == 0 {
			return false
		}
		select {
		case p.counts <- int(confirmed.Add(1)):
		case <-ctx.Done():
		}
		return true
	})
	<-ctx.Done()
}

// stop ends the asking, and waits for that.
func (p *syncPoll) stop() {
	if p.cancel != nil {
		p.cancel()
	}
	p.asking.Wait()
}

func countSynced(rows []members.Row, index uint64) (n int) {
	for _, row := range rows {
		if uint64(row.Count) >= index {
			n++
		}
	}
	return n
}
