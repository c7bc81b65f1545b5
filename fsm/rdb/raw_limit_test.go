package rdb

import (
	"bytes"
	"strings"
	"testing"
)

// A value that is short only because it is compressed is not handed out as one payload.
func TestRawPayloadCountsDecompressedBytes(t *testing.T) {
	const size = 1 << 20
	var file bytes.Buffer
	w := NewWriter(&file)
	w.compress = true
	w.Key("k", String, 0)
	w.String(strings.Repeat("x", size))
	if _, err := w.Close(); err != nil || file.Len() > size/32 {
		t.Fatalf("%d bytes, %v", file.Len(), err)
	}
	r, _ := NewReader(&file)
	if _, err := r.Next(); err != nil {
		t.Fatal(err)
	}
	if r.RawPayload(size/16) != nil {
		t.Fatal("the value was handed out")
	}
	if r.RawPayload(size/unpackedFactor) == nil {
		t.Errorf("it cannot be read again with a higher limit: %v", r.Err())
	}
}
