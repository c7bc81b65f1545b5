package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/redoubtdb/redoubt/resp/wire"
)

// The pieces are the rest of the replies wherever a write has stopped, and they outlast the reuse of the Writer. A long
// value is not copied while most of it is unsent, and has no spare capacity into which the output buffer could write.
func TestTakeUnsent(t *testing.T) {
	value := strings.Repeat("0123456789", 20_000)
	replies := fmt.Sprintf(":1\r\n$%d\r\n%s\r\n:2\r\n", len(value), value)
	start := strings.Index(replies, value)
	end := start + len(value)
	for sent, wantShared := range map[int]bool{
		0: true, 2: true, start: true, start + 1: true, end / 3: true,
		2 * end / 3: false, end - 1: false, end: false, len(replies) - 1: false,
	} {
		w := wire.NewWriter()
		w.Int(1)
		w.BulkShared(value)
		w.Int(2)
		pieces, own := takeUnsent(w, sent)
		if own {
			w.Reset()
			w.BulkString(strings.Repeat("x", len(value)))
		}
		if string(slices.Concat(pieces[:]...)) != replies[sent:] {
			t.Errorf("after %d bytes: the pieces differ from the rest of the replies", sent)
		}
		rest := value[min(max(sent-start, 0), len(value)-1):]
		shared := unsafe.SliceData(pieces[1]) == unsafe.StringData(rest)
		if shared != wantShared || shared && cap(pieces[1]) != len(rest) {
			t.Errorf("after %d bytes: shared %v, with a capacity of %d", sent, shared, cap(pieces[1]))
		}
	}
}
