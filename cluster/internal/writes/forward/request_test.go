package forward

import (
	"bytes"
	"encoding/binary"
	"testing"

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
