package fsm

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The follower sends its batch again once it has seen the next term begin, so the late original must not count.
func TestForwardedEntryCountsOnlyInItsTerm(t *testing.T) {
	m := newLinkMachine(t)
	applyNext(t, m, rawEntry(EntryTermStart, testTime, `{"term":3,"node_id":"n"}`))
	for _, term := range []uint64{2, 3, 4} {
		units := appendLine(AppendForwarded(nil, term, false), fmt.Sprint("RPUSH terms ", term))
		applyNext(t, m, rawEntry(EntryForwarded, testTime, units))
	}
	if got := flatText(call(t, m, "LRANGE", "terms", "0", "-1")); got != "3" {
		t.Errorf("term 3 applies the batches that were forwarded to the terms %q", got)
	}
}

func TestEarlierStampBringsNoKeyBack(t *testing.T) {
	m := newLinkMachine(t)
	applyNext(t, m, rawEntry(EntryCalls, testTime, appendLine(nil, "SET k v PX 100")))
	applyNext(t, m, rawEntry(EntryTick, testTime+101, ""))
	applyNext(t, m, rawEntry(EntryCalls, testTime, appendLine(nil, "PERSIST k")))
	if call(t, m, "EXISTS", "k").Int != 0 {
		t.Error("log time has gone back, and an expired key has returned")
	}
}

func TestUnknownCommandInTheLogIsNotSkipped(t *testing.T) {
	m := newLinkMachine(t)
	err := m.Apply(m.Index()+1, rawEntry(EntryCalls, testTime, appendLine(nil, "NEWER k")), nil)
	if !errors.Is(err, ErrEntryVersion) {
		t.Errorf("the node goes on after a command that others may have applied: %v", err)
	}
}

func TestChanceComesFromTheEntry(t *testing.T) {
	var digests [2]string
	for i := range digests {
		m := newLinkMachine(t)
		execute(t, m, "SADD s a b c d e f g h i j k l m n o p q r s t u v w x y z")
		withClient := []Target{{Units: 1, Reply: &replytest.Recorder{}}}
		testenv.Must(t, m.Apply(m.Index()+1, rawEntry(EntryCalls, testTime, appendLine(nil, "SPOP s 13")), withClient[:i]))
		digests[i] = m.Digest()
	}
	if digests[0] != digests[1] {
		t.Error("two nodes have different data after the same entries")
	}
}

// Whoever reads or takes a snapshot between two commands of an entry would see half of a transaction.
func TestEntryIsAppliedAsOneStep(t *testing.T) {
	m := newLinkMachine(t)
	intruder := &intrudingReply{Reply: command.Discard, m: m}
	entry := rawEntry(EntryCalls, testTime, appendLine(nil, "INCR a;INCR b"))
	testenv.Must(t, m.Apply(m.Index()+1, entry, []Target{{Units: 1, Reply: intruder}}))
	if !slices.Equal(intruder.served, []bool{false, false}) {
		t.Errorf("reads are served inside a transaction: %v", intruder.served)
	}
}

// intrudingReply tries to read whenever a command replies with a number.
type intrudingReply struct {
	command.Reply
	m      *machine
	served []bool
}

func (r *intrudingReply) Int(int64) {
	r.served = append(r.served, r.m.View(nil, command.ReadOptions{NoWait: true}, command.Discard))
}
