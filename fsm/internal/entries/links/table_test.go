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
	const used, overdue = 500, 500 + link.IdleMillis + 1
	for _, c := range []struct {
		level       uint32
		before, now int64
		ends        bool
	}{
		{0, used, used + link.IdleMillis, false},
		{0, link.IdleMillis - 1, overdue, true},
		{0, link.IdleMillis, overdue, false},

		// From LevelPutBack on, only a part of a long time between two entries counts.
		{release.LevelPutBack - 1, used, overdue, true},
		{release.LevelPutBack, used, overdue, false},
		{release.LevelPutBack, overdue - link.AgeStepMillisMax, overdue, true},
		{release.LevelPutBack, overdue - link.AgeStepMillisMax - 1, overdue, false},
		{release.LevelPutBack, link.IdleMillis - 1, used + link.IdleMillis, false},
	} {
		d := &engine.State{Data: engine.NewData(1)}
		d.Level, d.Now = c.level, c.before
		all := ensure(&d.Data)
		all.add("u", progress{id: 1, used: used})
		Expire(d, c.now)
		if ended := len(all.byID)+len(all.users) == 0; ended != c.ends {
			t.Errorf("%+v: it has ended: %t", c, ended)
		}
	}
}

func TestLinkKeepsItsAgeWhenLogTimeIsCorrected(t *testing.T) {
	const used = 5000
	for millis, want := range map[int64]int64{3000: 8000, -3000: 2000, -6000: 0} { // No log time is negative.
		d := new(engine.NewData(1))
		ShiftTimes(d, millis) // A state has no table before its first link.
		idle := ensure(d).add("u", progress{id: 1, used: used})
		waiting := ensure(d).add("v", progress{id: 2, used: used, waiter: 1})
		ShiftTimes(d, millis)
		if idle.used != want || waiting.used != want {
			t.Errorf("corrected by %d, the last uses are %d and %d, want %d", millis, idle.used, waiting.used, want)
		}
	}
}

// Releases up to 1.2.0 log such put-backs. SETTLE must not return the reply of a pop whose elements are back.
func TestPutBackEntryFreesTheLastPositionOfALink(t *testing.T) {
	for name, c := range map[string]struct {
		batch, position uint64
		freed           bool
	}{
		"the last command":   {7, 1, true},
		"an earlier command": {7, 0, false},
		"an earlier batch":   {6, 1, false},
	} {
		tx := &engine.Tx{State: &engine.State{Data: engine.NewData(1)}}
		want := progress{id: 1, batch: 7, position: 2}
		l := ensure(&tx.State.Data).add("", want)
		if c.freed {
			want.position, want.settled = 1, true
		}
		step := link.Step{Link: 1, Batch: c.batch, Position: c.position, Flags: link.PutBack}
		if Begin(tx, &command.Unit{Step: step}, command.Discard) == nil {
			t.Fatalf("the put-back of %s does not run", name)
		}
		End(tx)
		if l.progress != want {
			t.Errorf("after the put-back of %s the link is %+v, want %+v", name, l.progress, want)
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
