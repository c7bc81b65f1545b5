package fsm

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The link has run the first two commands of its batch 2.
func TestLinkRunsOnlyItsNextCommand(t *testing.T) {
	nothing := func(testLink) {}
	settled := func(batch uint64) func(testLink) { return func(l testLink) { l.settle(batch) } }
	waiting := func(l testLink) { l.run(3, "BLPOP q 0") }
	ended := func(l testLink) { applyNext(t, l.m, rawEntry(EntryRecover, testTime, `{"cluster_id":"other"}`)) }
	for _, c := range []struct {
		name     string
		before   func(testLink)
		batch    uint64
		position int
		runs     bool
	}{
		{"the next command", nothing, 2, 2, true},
		{"a command that has run", nothing, 2, 1, false},
		{"the first command once more", nothing, 2, 0, false},
		{"a command after a gap", nothing, 2, 3, false},
		{"the start of an earlier batch", nothing, 1, 0, false},
		{"that position of an earlier batch", nothing, 1, 2, false},
		{"the start of the next batch", nothing, 3, 0, true},
		{"that position of the next batch", nothing, 3, 2, false},
		{"the next command of a settled batch", settled(2), 2, 2, false},
		{"the batch after a settled one", settled(2), 3, 0, true},
		{"a batch that was settled before it came", settled(3), 3, 0, false},
		{"a copy of a command that waits", waiting, 3, 0, false},
		{"a command behind one that waits", waiting, 3, 1, false},
		{"a command of a link that has ended", ended, 2, 2, false},
	} {
		l := openLink(t, newLinkMachine(t), "u")
		l.run(2, "INCR a", "INCR b")
		c.before(l)
		for _, m := range []*machine{l.m, restored(t, snapshotOf(t, l.m))} {
			reply := applyUnit(t, m, appendLine(l.stamp(nil, c.batch, c.position), "INCR n"))
			if runs := call(t, m, "EXISTS", "n").Int == 1; runs != c.runs || reply.IsError() == runs {
				t.Errorf("%s: runs is %t, and the reply is %s", c.name, runs, replytest.Render(reply))
			}
		}
	}
}

func TestRefusedCommandLeavesItsLinkAlone(t *testing.T) {
	l := openLink(t, newLinkMachine(t), "u")
	l.run(1, "INCR n")
	applyUnit(t, l.m, appendLine(l.stamp(nil, 2, 1), "INCR n"))
	l.expectSettled(1, "1")
}

// The proxy takes that command to another shard, and the later ones must not overtake it.
func TestLinkEndsItsBatchAtASlotThatHasLeft(t *testing.T) {
	m, peer := foundedMachine(t)
	l := openLink(t, m, "default")
	peer.release(slotsOfKeys("q"))
	l.run(1, "INCR n", "INCR q", "INCR n")
	late := applyUnit(t, m, appendLine(l.stamp(nil, 1, 1), "INCR n"))
	if n := flatText(call(t, m, "GET", "n")); n != "1" || !late.IsError() {
		t.Errorf("a write overtakes one that was sent elsewhere: n is %s", n)
	}
	l.expectSettled(1, "1")
}

func TestClientsWithoutALinkPopBesideOthers(t *testing.T) {
	l := openLink(t, newLinkMachine(t), "u")
	worker := &replytest.Recorder{}
	for _, line := range []string{"BLPOP q 0", "RPUSH q a b", "BLPOP q 0"} {
		entry := rawEntry(EntryCalls, testTime, appendLine(nil, line))
		testenv.Must(t, l.m.Apply(l.m.Index()+1, entry, []Target{{Units: 1, Reply: worker}}))
	}
	expectText(t, l.m, "LLEN q", "0")
	l.expectSettled(0)
}

func TestPutBackTakesBackOnlyTheLastCommandOfALink(t *testing.T) {
	l := openLink(t, newLinkMachine(t), "u")
	l.run(1, "INCR n", "INCR n")
	step := link.Step{Link: l.id, Batch: 1, Flags: link.PutBack, User: []byte(l.user)}
	for _, m := range []*machine{l.m, newLinkMachine(t)} {
		units := appendLine(step.Append(nil), "LPUSH q job")
		applyNext(t, m, rawEntry(EntryPutBack, testTime, appendPutBackEntry(nil, m.Index(), units)))
		expectText(t, m, "LLEN q", "1")
	}
	l.expectSettled(1, "1", "2")
}
