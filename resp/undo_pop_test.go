package resp

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Popped elements go back to their original position, whichever protocol the reply used.
func TestUndoCommand(t *testing.T) {
	bulks := func(w *wire.Writer, words ...string) {
		for _, s := range words {
			w.BulkString(s)
		}
	}
	// These lose nothing: the entries stay pending, and the elements are in the destination.
	undone := map[string]bool{"xreadgroup": true, "blmove": true, "blmovem": true, "brpoplpush": true}
	for call, want := range map[string]struct {
		reply func(w *wire.Writer)
		undo  string
	}{
		"blpop q 0":             {func(w *wire.Writer) { w.Array(2); bulks(w, "q", "a\r\nb") }, "LPUSH q a\r\nb"},
		"brpop q 0":             {func(w *wire.Writer) { w.Array(2); bulks(w, "q", "") }, "RPUSH q "},
		"blmpop 0 1 right left": {func(w *wire.Writer) { w.Array(2); bulks(w, "right"); w.Array(2); bulks(w, "a", "b") }, "LPUSH right b a"},
		"blmpop 0 2 x q RIGHT":  {func(w *wire.Writer) { w.Array(2); bulks(w, "q"); w.Array(2); bulks(w, "c", "b") }, "RPUSH q b c"},
		"bzpopmin z 0":          {func(w *wire.Writer) { w.Array(3); bulks(w, "z", "m"); w.Double(1.5) }, "ZADD z NX 1.5 m"},
		"bzpopmax z 0":          {func(w *wire.Writer) { w.Array(3); bulks(w, "z", "m"); w.Double(-2) }, "ZADD z NX -2 m"},
		"bzmpop 0 1 z MIN COUNT 2": {func(w *wire.Writer) {
			w.Array(2)
			bulks(w, "z")
			w.Pairs(2)
			w.Pair()
			bulks(w, "m")
			w.Double(1)
			w.Pair()
			bulks(w, "n")
			w.Double(2)
		}, "ZADD z NX 1 m 2 n"},
		"blpop r 0":                            {func(w *wire.Writer) { w.NullArray() }, ""},
		"blpop e 0":                            {func(w *wire.Writer) { w.Error("UNBLOCKED by somebody") }, ""},
		"blmove q w LEFT RIGHT 0":              {func(w *wire.Writer) { bulks(w, "a") }, ""},
		"blmovem q w LEFT LEFT 0 COUNT 2 BULK": {func(w *wire.Writer) { w.Array(2); bulks(w, "a", "b") }, ""},
	} {
		for _, protocol := range []int{wire.RESP2, wire.RESP3} {
			w, args := wire.NewWriter(), [][]byte(nil)
			w.SetProtocol(protocol)
			want.reply(w)
			for a := range strings.FieldsSeq(call) {
				args = append(args, []byte(a))
			}
			var got []string
			for _, a := range undoCommand(string(args[0]), args, w.Bytes()) {
				got = append(got, string(a))
			}
			if text := strings.Join(got, " "); text != want.undo {
				t.Errorf("%s in protocol %d: %q, want %q", call, protocol, text, want.undo)
			}
			if len(got) > 0 {
				undone[string(args[0])] = true
			}
		}
	}
	table := command.NewTable()
	fsm.Commands(table)
	for s := range table.Each {
		if s.Is(command.Blocking) && s.Is(command.Write) && !undone[s.Name] {
			t.Errorf("nothing puts back what %s takes for a client that has left", s.Name)
		}
	}
}
