package logtail

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

func TestStubsAreFilledWithinALimit(t *testing.T) {
	store, large := raft.NewInmemStore(), bytes.Repeat([]byte("x"), stubBytesMin)
	stored := []*raft.Log{
		{Index: 1, Term: 1, Data: []byte("small")},
		{Index: 2, Term: 1, Data: large, Extensions: []byte("sum")},
		{Index: 3, Term: 1, Type: raft.LogConfiguration, Data: large},
		{Index: 4, Term: 1, Data: large},
	}
	if err := store.StoreLogs(stored); err != nil {
		t.Fatal(err)
	}
	l := New(store, Hooks{})
	var read []*raft.Log
	for _, e := range stored {
		read = append(read, new(raft.Log))
		if err := l.Stubs().GetLog(e.Index, read[e.Index-1]); err != nil {
			t.Fatal(err)
		}
	}
	for bytesMax, want := range map[int]int{0: 1, 2 * stubBytesMin: 2, 3 * stubBytesMin: 3, 4 * stubBytesMin: 4} {
		got, err := l.Fill(read, bytesMax)
		if err != nil || len(got) != want {
			t.Fatalf("%d entries within %d bytes, want %d: %v", len(got), bytesMax, want, err)
		}
		for i, e := range got {
			if !bytes.Equal(e.Data, stored[i].Data) || !bytes.Equal(e.Extensions, stored[i].Extensions) {
				t.Errorf("entry %d has %d bytes", e.Index, len(e.Data))
			}
		}
	}
	if len(read[0].Data) == 0 || read[1].Data != nil || len(read[2].Data) == 0 || read[3].Data != nil {
		t.Error("Raft must hold all data but those of large commands")
	}
	// A deposed leader must not send its successor's entry under its own term.
	if err := store.StoreLog(&raft.Log{Index: 4, Term: 2, Data: large}); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Fill(read[3:], 0); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a replaced entry: %v", err)
	}
}
