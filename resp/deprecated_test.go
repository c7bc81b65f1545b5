package resp_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestDeprecatedReaderKeepsItsLimit(t *testing.T) {
	for limits, want := range map[*resp.Limits]error{
		nil:                     resp.ErrProtocol,
		{BulkBytesMax: 1}:       resp.ErrProtocol,
		{MultibulkMax: 2 << 20}: io.ErrUnexpectedEOF,
	} {
		r := resp.NewReader(strings.NewReader("*1048577\r\n"), limits)
		r.SetAuthenticated(true)
		if _, err := r.Next(); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, want %v", limits, err, want)
		}
	}
}

func TestDeprecatedAddrs(t *testing.T) {
	s := resptest.Start(t)
	if got := s.Addrs(); len(got) != 1 || got[0].String() != s.Addr {
		t.Errorf("got %v, want %s", got, s.Addr)
	}
}
