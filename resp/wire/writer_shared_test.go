package wire

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

func TestSharedStringsAreWrittenLikeCopies(t *testing.T) {
	a, b := strings.Repeat("a", sharedBytesMin), strings.Repeat("b", 5*sharedBytesMin)
	for name, write := range map[string]func(w *Writer, bulk func(string)){
		"one":       func(w *Writer, bulk func(string)) { w.Int(1); bulk(a); w.Int(2) },
		"several":   func(_ *Writer, bulk func(string)) { bulk(a); bulk("short"); bulk(b); bulk(a) },
		"grown":     func(w *Writer, bulk func(string)) { bulk(a); w.BulkString(b) },
		"reset":     func(w *Writer, bulk func(string)) { bulk(a); w.Reset(); w.BulkString(b) },
		"truncated": func(w *Writer, bulk func(string)) { bulk(a); w.Truncate(0); w.BulkString(b) },
		"retracted": func(w *Writer, bulk func(string)) { w.BeginCall(); bulk(a); w.Retract(); w.BulkString(b) },
		"deferred": func(w *Writer, bulk func(string)) {
			w.Deferred()
			bulk(a)
			w.FillDeferred(func(int) { bulk(b) })
		},
	} {
		got, want := NewWriter(), NewWriter()
		write(got, got.BulkShared)
		write(want, want.BulkString)
		if got.Len() != want.Len() || !bytes.Equal(slices.Concat(got.Pieces()), want.Bytes()) {
			t.Errorf("%s: Pieces differs from the copy", name)
		}
		if !bytes.Equal(got.Bytes(), want.Bytes()) {
			t.Errorf("%s: Bytes differs from the copy", name)
		}
	}
}
