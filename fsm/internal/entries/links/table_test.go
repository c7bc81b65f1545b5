package links

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Links are replicated state, so all builds must let an idle link expire at exactly the same entry.
func TestWhenALinkExpires(t *testing.T) {
	const used = 500
	for _, c := range []struct {
		before, now int64
		ends        bool
	}{
		{used, used + link.IdleMillis, false},
		{link.IdleMillis - 1, used + link.IdleMillis + 1, true},
		{link.IdleMillis, used + link.IdleMillis + 1, false},
	} {
		d := &engine.State{Data: engine.NewData(1)}
		d.Now = c.before
		all := ensure(&d.Data)
		all.add("u", progress{id: 1, used: used})
		Expire(d, c.now)
		if ended := len(all.byID)+len(all.users) == 0; ended != c.ends {
			t.Errorf("%+v: it has ended: %t", c, ended)
		}
	}
}

func TestLinkCountsARedirectionBelowTheLevelOfRouting(t *testing.T) {
	for level, want := range map[uint32]uint64{release.LevelRouting - 1: 1, release.LevelRouting: 0} {
		tx := &engine.Tx{State: &engine.State{Data: engine.NewData(1)}}
		tx.State.Level = level
		l := ensure(&tx.State.Data).add("", progress{id: 1})
		Begin(tx, &command.Unit{Step: link.Step{Link: 1, Batch: 1}}, command.Discard)
		tx.Elsewhere = true
		End(tx)
		if l.position != want {
			t.Errorf("at level %d the link is at position %d, want %d", level, l.position, want)
		}
	}
}

func TestWhichBatchesOfALinkMayBypassTheLog(t *testing.T) {
	const used, lastBatch = 500, 7
	next := link.Step{Link: 1, Batch: lastBatch + 1, User: []byte("u")}
	for name, c := range map[string]struct {
		step   link.Step
		waiter uint64
		idle   int64
		want   bool
	}{
		"the next batch":              {step: next, want: true},
		"a batch that the log has":    {step: link.Step{Link: 1, Batch: lastBatch, User: next.User}},
		"an unknown link":             {step: link.Step{Link: 2, Batch: next.Batch, User: next.User}},
		"another user's link":         {step: link.Step{Link: 1, Batch: next.Batch, User: []byte("v")}},
		"a link with a blocked pop":   {step: next, waiter: 1},
		"a link that is still in use": {step: next, idle: 14_999, want: true},
		"a link that has idled":       {step: next, idle: 15_000},
	} {
		d := new(engine.NewData(1))
		all := ensure(d)
		l := all.add("u", progress{id: 1, batch: lastBatch, used: used})
		all.setWaiter(l, c.waiter, used)
		if got := MayBypass(d, &c.step, used+c.idle); got != c.want {
			t.Errorf("%s: MayBypass returns %t", name, got)
		}
	}
}

func saved(id, position, waiter uint64) []byte {
	b := store.AppendString(nil, "u")
	for _, n := range []uint64{id, 1, position, 0, waiter, 0, 0} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func TestMalformedLinksAreNotLoaded(t *testing.T) {
	var all []byte
	for id := range uint64(linksMax) {
		all = append(all, saved(id+1, link.CommandsMax, 0)...)
	}
	full := new(engine.NewData(1))
	if err := Load(full, all); err != nil || Load(full, saved(linksMax+1, 0, 0)) == nil {
		t.Errorf("a full table is not loaded, or takes one more: %v", err)
	}
	one := saved(1, 0, 0)
	for name, field := range map[string][]byte{
		"cut short":             one[:len(one)-1],
		"with a byte behind it": slices.Concat(one, []byte{0}),
		"twice":                 slices.Concat(one, one),
		"without an id":         saved(0, 0, 0),
		"beyond any batch":      saved(1, link.CommandsMax+1, 0),
		"with an unknown wait":  saved(1, 0, 7),
	} {
		if Load(new(engine.NewData(1)), field) == nil {
			t.Errorf("a link is loaded %s", name)
		}
	}
}

func TestLinkKeepsAReplyWholeOrNotAtAll(t *testing.T) {
	for _, c := range []struct {
		parts []int
		lost  uint64
	}{{[]int{link.ReplyBytesMax}, 0}, {[]int{link.ReplyBytesMax + 1}, 1}, {[]int{link.ReplyBytesMax + 1, 1}, 1},
		{[]int{1, link.ReplyBytesMax}, 1}} {
		var r recorder
		r.begin(command.Discard, 0, link.ReplyBytesMax)
		for _, size := range c.parts {
			r.Bulk(make([]byte, size))
		}
		if lost := replay(r.end(), nil, command.Discard); lost != c.lost {
			t.Errorf("with parts of %v bytes, %d replies are lost", c.parts, lost)
		}
	}
}

func TestLinkReusesOnlyASmallBuffer(t *testing.T) {
	for size, want := range map[int]int{reusedBytesMax: reusedBytesMax + partOverheadBytes, reusedBytesMax + 1: 0} {
		var s replyStore
		k := new(keptReplies)
		k.parts[smallWrites] = &part{records: make([]byte, size), owner: k}
		s.queues[smallWrites].push(k.parts[smallWrites])
		s.clear(k, reusedBytesMax)
		if s.bytes() != want || len(k.byNumber()) > 0 {
			t.Errorf("of %d bytes, %d are kept for the next batch", size, s.bytes())
		}
	}
}
