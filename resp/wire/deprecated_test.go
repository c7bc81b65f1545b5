package wire

import (
	"io"
	"strings"
	"testing"
)

func TestDeprecatedShrink(t *testing.T) {
	r := NewReader(io.MultiReader(strings.NewReader("A\r\n*1\r\n$1"), strings.NewReader("\r\nB\r\n"), strings.NewReader("C\r\n")), nil)
	for _, want := range []struct {
		name  string
		freed bool
	}{{"A", false}, {"B", true}, {"C", true}} {
		args, err := r.Next()
		if err != nil || string(args[0]) != want.name {
			t.Fatalf("got %q, %v, want %s", args, err, want.name)
		}
		r.Shrink()
		if freed := r.BufferBytes() == 0; freed != want.freed {
			t.Errorf("after %s the buffer has %d bytes", want.name, r.BufferBytes())
		}
	}
}

func TestDeprecatedClearMarks(t *testing.T) {
	w := NewWriter()
	w.Deferred()
	w.Int(1)
	w.ClearMarks()
	w.FillDeferred(func(int) { w.Int(2) })
	if got := string(w.Bytes()); got != ":1\r\n" {
		t.Errorf("got %q, want only the reply that was not deferred", got)
	}
}
