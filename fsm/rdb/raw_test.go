package rdb_test

import (
	"bytes"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestRawPayload checks that a value is copied verbatim, or left to be iterated if it exceeds the limit.
func TestRawPayload(t *testing.T) {
	for _, p := range append(rdbtest.OldPayloads(), rdbtest.NewPayloads()...) {
		checkRawValue(t, rdbtest.NewerSample{Name: p.Name, Magic: "REDIS0012", Type: byte(p.Type), Body: p.Body, As: p})
	}
}

// checkRawValue reads n from a file twice, as a payload and element by element, and returns the expected payload.
func checkRawValue(t *testing.T, n rdbtest.NewerSample) string {
	t.Helper()
	want := rdbtest.Seal(append([]byte{byte(n.As.Type)}, n.As.Body...), rdb.VersionMax)
	r, err := rdb.NewReader(bytes.NewReader(n.File(n.Record("k"), n.Record("k"))))
	testenv.Must(t, err)
	next := func(op rdb.Op, name string) {
		if rec, err := r.Next(); err != nil || rec.Op != op || string(rec.Name) != name {
			t.Fatalf("%s: %+v, %v, want op %d", n.Name, rec, err, op)
		}
	}
	next(rdb.Key, "k")
	if got := string(r.RawPayload(1 << 20)); got != want {
		t.Errorf("%s: %q, want %q, %v", n.Name, got, want, r.Err())
	}
	next(rdb.Key, "k")
	if got := r.RawPayload(len(n.Body) / 2); got != nil {
		t.Errorf("%s: %q exceeds the limit", n.Name, got)
	}
	in, err := read([]byte(want))
	if err != nil {
		t.Fatalf("%s: %v", n.Name, err)
	}
	if got, want := write(rdbtest.Read(r)), write(in); !bytes.Equal(got, want) {
		t.Errorf("%s: element by element: %q, want %q, %v", n.Name, got, want, r.Err())
	}
	next(rdb.End, "")
	return want
}
