package wire

import (
	"slices"
	"strings"
	"testing"
)

func TestHugeReplyIsTheSameWithAndWithoutItsSize(t *testing.T) {
	texts := slices.Repeat([]string{"", "0123456789", strings.Repeat("x", 1000)}, 5000)
	want := strings.Repeat("$0\r\n\r\n$10\r\n0123456789\r\n$1000\r\n"+texts[2]+"\r\n", 5000)
	for _, presized := range []bool{false, true} {
		w := NewWriter()
		if presized {
			w.ExpectBulks(texts)
		}
		size := w.Cap()
		for _, s := range texts {
			w.BulkString(s)
		}
		if string(w.Bytes()) != want || presized && w.Cap() != size {
			t.Errorf("presized %v: %d bytes of %d; the buffer went from %d to %d", presized, w.Len(), len(want), size, w.Cap())
		}
	}
}

func TestLargeRepliesReuseTheBufferThatTheyOutgrow(t *testing.T) {
	w := NewWriter()
	reply := func() {
		for range 10_000 {
			w.BulkString("an element")
		}
		w.Reset()
	}
	reply()
	// The pool may drop its buffers, which then costs two allocations.
	if allocs := testing.AllocsPerRun(20, reply); allocs > 3 {
		t.Errorf("a reply takes %v allocations", allocs)
	}
}
