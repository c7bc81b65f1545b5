package upload_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
)

var blockingPops = []string{
	"BLPOP jobs 1", "brpop jobs 1", "BLMOVE jobs taken LEFT LEFT 1", "BRPOPLPUSH jobs jobs 1", "BLMPOP 1 1 jobs LEFT",
	"BZPOPMIN due 1", "BZPOPMAX due 1", "BZMPOP 1 1 due MIN",
}

func TestPopsThatFindNothingWaitForAWrite(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		settle()
		end := w.timeline(1).End
		for _, pop := range blockingPops {
			n.Do(pop)
			n.Do("SPUBLISH a b", pop)
			time.Sleep(2 * time.Minute)
		}
		tl := w.timeline(1)
		if unknown := time.Since(time.UnixMilli(tl.Through)); tl.End != end || unknown > 6*time.Minute {
			w.Errorf("it ends at %s, and knows nothing of the last %v", tl.End, unknown)
		}
		if s := w.healthy(l); s.PendingSince != 0 {
			w.Errorf("a write is said to be missing: %+v", s)
		}
		n.Do("RPUSH jobs a b")
		settle()
		w.complete(n)
	})
}

func TestOnlyIdlePopsWait(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		l := w.lead(n)
		requireStored := func(what string, index uint64) {
			settle()
			if l.Status().Stored < index {
				w.Errorf("the archive lacks %s", what)
			}
		}
		for _, pop := range blockingPops {
			requireStored("the jobs", n.Do("DEL jobs due", "RPUSH jobs a b", "ZADD due 1 a 2 b"))
			requireStored(pop, n.Do(pop))
			requireStored("a second "+pop, n.Do("BLPOP none 1", pop))
		}
		requireStored("the stream", n.Do("XGROUP CREATE s g 0 MKSTREAM", "XADD s * a b"))
		requireStored("a delivery", n.Do("XREADGROUP GROUP g c BLOCK 1 STREAMS s >"))
		requireStored("a group beside a pop", n.Do("BLPOP none 1", "XGROUP CREATE s h 0"))
		barrier := []command.Call{{Args: bytes.Fields([]byte("PEXPIREAT none 0 GT"))}}
		requireStored("a revert's barrier", n.Append(fsm.EntryCalls, command.AppendTxn(nil, nil, barrier)))
	})
}

func TestEffectsVouchOnlyForRecordedEntries(t *testing.T) {
	const recorded = 20_000
	var e upload.Effects
	e.Record(recorded, false)
	for index := uint64(1); index < 2*recorded; index++ {
		if got := e.ChangedNoKey(index); got != (index == recorded) {
			t.Fatalf("entry %d: %v", index, got)
		}
	}
}
