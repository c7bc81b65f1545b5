package forward

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm/command"
)

func TestRequestEncoding(t *testing.T) {
	var wire []byte
	for v := range uint64(5) {
		wire = binary.LittleEndian.AppendUint64(wire, v+1)
	}
	wire = append(wire, "units"...)
	r, err := DecodeRequest(wire)
	if err != nil || r.Sender != (command.Sender{Origin: 1, Serial: 2, Term: 3}) || r.Attempt != 4 || r.Oldest != 5 ||
		string(r.Units) != "units" || !bytes.Equal(r.Encode(), wire) {
		t.Errorf("%+v, %v", r, err)
	}
	for _, bad := range [][]byte{wire[:requestHeaderBytes-1], Request{}.Encode()} {
		if _, err := DecodeRequest(bad); err == nil {
			t.Errorf("%x was decoded", bad)
		}
	}
}

func TestCheckedRequestBeginsWithItsIndex(t *testing.T) {
	r := Request{Attempt: 4, Units: []byte("units")}
	wire := append(binary.LittleEndian.AppendUint64(nil, 1<<60+7), r.Encode()...)
	if got := r.EncodeChecked(1<<60 + 7); !bytes.Equal(got, wire) {
		t.Errorf("it is encoded as %x, want %x", got, wire)
	}
	for n := range len(wire) + 1 {
		index, rest, err := CutChecked(wire[:n:n])
		if n < 8 {
			if !errors.Is(err, peerrpc.ErrMalformed) {
				t.Errorf("%d bytes pass for an index: %v", n, err)
			}
		} else if err != nil || index != 1<<60+7 || !bytes.Equal(rest, wire[8:n]) {
			t.Errorf("%d bytes are cut into the index %d and %x: %v", n, index, rest, err)
		}
	}
}
