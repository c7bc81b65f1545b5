package links

import (
	"bytes"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// recordOf returns a record of exactly the given size. The record is made by the recorder, in the recorder's own
// buffer.
func recordOf(r *recorder, size int, filler byte) []byte {
	r.begin(command.Discard, 0, size)
	r.buf = append(r.buf, bytes.Repeat([]byte{filler}, size)...)
	return r.end()
}

// The recorder and the store must agree on who owns a record, or a client would get the reply to another command.
func TestKeptRepliesOutlastTheNextRecord(t *testing.T) {
	for _, size := range []int{link.ReplyBytesMax - 1, link.ReplyBytesMax, link.ReplyBytesMax + 1} {
		var r recorder
		k, s := new(keptReplies), replyStore{bytesMax: 2 * link.ReplyBytesMax}
		record := recordOf(&r, size, 'a')
		s.keep(k, 0, record, true)
		next := recordOf(&r, size, 'b')
		kept := k.byNumber()[0]
		if bytes.Count(kept, []byte("a")) != size {
			t.Errorf("a reply of %d bytes has changed", size)
		}
		if handedOver, reused := &kept[0] == &record[0], &next[0] == &record[0]; handedOver == reused {
			t.Errorf("a buffer of %d bytes is handed over: %t, and used again: %t", size, handedOver, reused)
		}
	}
}

func TestLinkRecorderDropsALargeBuffer(t *testing.T) {
	for size, want := range map[int]int{2 * link.ReplyBytesMax: 2 * link.ReplyBytesMax, 2*link.ReplyBytesMax + 1: 0} {
		r := recorder{buf: make([]byte, 0, size)}
		recordOf(&r, 1, 'a')
		if cap(r.buf) != want {
			t.Errorf("of %d bytes, %d stay", size, cap(r.buf))
		}
	}
}

func TestKeptRepliesOfReadsAreLimited(t *testing.T) {
	for _, c := range []struct{ share, limit int }{{1000, 1000}, {2 * link.ReplyBytesMax, link.ReplyBytesMax}} {
		for size, want := range map[int]int{c.limit: c.limit, c.limit + 1: 0} {
			k, s := new(keptReplies), replyStore{bytesMax: c.share * link.BatchShare}
			s.keep(k, 0, make([]byte, size), false)
			if got := len(k.byNumber()[0]); got != want {
				t.Errorf("of %d bytes, %d are kept", size, got)
			}
		}
	}
}

func TestNextBatchOfALinkFreesItsLargeReplies(t *testing.T) {
	k, s := new(keptReplies), replyStore{bytesMax: 2 * link.ReplyBytesMax}
	s.addHuge(k, 0, make([]byte, 100))
	s.clear(k, reusedBytesMax)
	if s.bytes() != 0 {
		t.Errorf("%d bytes stay", s.bytes())
	}
}

// Every node keeps and clears replies for every batch of every proxy, so that work must be cheap.
func TestSmallKeptRepliesAllocateNothing(t *testing.T) {
	k, s := new(keptReplies), replyStore{bytesMax: link.KeptBytesMax(0)}
	record := make([]byte, 20)
	allocations := testing.AllocsPerRun(10, func() {
		s.clear(k, reusedBytesMax)
		for position := range int64(16) {
			s.keep(k, position, record, position%2 == 0)
		}
	})
	if allocations > 0 {
		t.Errorf("a batch takes %v allocations", allocations)
	}
}

func TestUnknownCommandOfALinkIsNoWrite(t *testing.T) {
	if mayWrite(command.Call{}) {
		t.Error("its reply could push out that of a pop")
	}
}

func TestKeptRepliesChangeClassAtTheStatedSizes(t *testing.T) {
	for size, want := range map[int]class{4 << 10: smallWrites, 64 << 10: mediumWrites, 1 << 20: largeWrites} {
		if at, above := classOf(size, true), classOf(size+1, true); at != want || above != want+1 {
			t.Errorf("%d bytes are in class %d, and one more in class %d", size, at, above)
		}
	}
}

// A call in a database that does not exist is answered without BeginCall.
func TestLinkRecorderNotesEachElementOnce(t *testing.T) {
	var r recorder
	r.begin(command.Discard, 0, link.ReplyBytesMax)
	r.inTxn = true
	engine.RejectCall(&r, "ERR short") // This element is too short to be replaced by a reference.
	r.BeginCall()
	r.Bulk(make([]byte, elementBytesMin))
	r.EndCall()
	r.Error(command.ErrDBIndex)
	r.EndCall()
	if len(r.elements) != 1 {
		t.Errorf("the elements are %v", r.elements)
	}
}

func TestKeptRepliesOfElementsShareNoBuffer(t *testing.T) {
	for _, size := range []int{link.ReplyBytesMax, link.ReplyBytesMax + 1} {
		k, s := new(keptReplies), replyStore{bytesMax: link.KeptBytesMax(0)}
		want := bytes.Repeat([]byte("a"), size)
		s.keepTxn(k, 0, bytes.Clone(want), []span{{0, size}})
		if !bytes.Equal(k.byNumber()[-1], want) {
			t.Errorf("an element of %d bytes is overwritten", size)
		}
	}
}
