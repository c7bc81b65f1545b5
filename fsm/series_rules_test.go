package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

func TestNoCommandTakesARuleAcrossSlots(t *testing.T) {
	m := withRoom(t, 0, ruled...)
	m.core.Slots = &slots.State{}
	m.core.Slots.Owned = slots.All()
	w := rdb.NewPayload()
	itemOf(m, "s").Value().Dump(w, nil)
	withRule := string(w.Payload())
	replyHas(t, call(t, m, "RESTORE", "far", "0", withRule), "would cross slots")
	for _, args := range []string{"'RENAME', 's', 'far'", "'RENAMENX', '{s}d', 'far'"} {
		replyHas(t, call(t, m, "EVAL", "return redis.call("+args+")", "0"), "non local key")
	}
	replyHas(t, call(t, m, "RENAME", "s", "far"), "CROSSSLOT")
	replyHas(t, call(t, m, "RESTORE", "far", "0", call(t, m, "DUMP", "s").Str), "OK")
	replyHas(t, call(t, m, "RESTORE", "s", "0", withRule, "REPLACE"), "OK")
	execute(t, m, "TS.ADD s 20 1")
	expectText(t, m, "TS.RANGE {s}d - +", "0 3 10 4")
}

//test:race
func TestEvictionCountsTheWriteOfARuleAsAUse(t *testing.T) {
	r := newReplicas(t)
	settings := engine.Eviction{Limit: 1 << 40, Policy: engine.EvictionPolicies["allkeys-lru"], Samples: 64}
	r.setEviction(settings)
	for _, lines := range [][]string{ruled, strings.Split(numbered(40, ";TS.CREATE idle#"), ";")[1:], {"TS.ADD s 20 1"}} {
		r.now += 60_000
		r.applyLines(EntryCalls, lines...)
	}
	settings.Limit = (r.m[0].Memory() + MemoryBase) / 2
	r.setEviction(settings)
	r.evict(t)
	if countKeys(r.m[0], "idle") == 40 {
		t.Error("nothing was evicted")
	}
	expectText(t, r.m[0], "TS.RANGE {s}d - +", "0 3 10 4")
}

//test:race
func TestEvictionOfEitherEndEndsARule(t *testing.T) {
	for _, c := range []struct{ victim, survivor, results string }{{"s", "{s}d", "0 3"}, {"{s}d", "s", ""}} {
		r := newReplicas(t)
		r.applyLines(EntryCalls, append(slices.Clone(ruled), "EXPIRE "+c.victim+" 1000")...)
		r.setEviction(engine.Eviction{Limit: 1, Policy: engine.EvictionPolicies["volatile-ttl"], Samples: 10})
		r.evict(t)
		r.setEviction(engine.Eviction{})
		r.applyLines(EntryCalls, "TS.CREATE "+c.victim, "TS.MADD s 20 1 s 30 1")
		for _, m := range r.m {
			expectText(t, m, "TS.QUERYINDEX is=(raw,sum)", c.survivor)
			expectText(t, m, "TS.RANGE {s}d - + LATEST", c.results)
			expectText(t, m, "TS.CREATERULE s {s}d AGGREGATION max 5", "OK")
		}
	}
}

func TestTheOpenBucketEndsNoLeadingGap(t *testing.T) {
	m := withRoom(t, 0, append(slices.Clone(ruled), "TS.ADD s 50 4")...)
	expectText(t, m, "TS.RANGE {s}d 30 + LATEST AGGREGATION twa 10 EMPTY", "50 4")
}

// BenchmarkSeriesWrite appends to a short and a long series. With snapshots, each write is the first after one, and
// the time includes taking it.
func BenchmarkSeriesWrite(b *testing.B) {
	for _, chunks := range []int{1, 10_000} {
		for _, mode := range []string{"plain", "snapshots"} {
			b.Run(fmt.Sprint(chunks*1000, "/", mode), func(b *testing.B) {
				m := withRoom(b, 0, "TS.CREATE s")
				for i, part := range steadyChunks(chunks, 1000) {
					call(b, m, "TS._LOADCHUNK", "s", fmt.Sprint(i*1000), part)
				}
				for at := chunks * 1000; b.Loop(); at++ {
					if mode == "snapshots" {
						m.Snapshot()
					}
					applyUnit(b, m, command.AppendCall(nil, 0, words("TS.ADD", "s", fmt.Sprint(at), "1")))
				}
			})
		}
	}
}
