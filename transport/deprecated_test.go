package transport

import (
	"context"
	"errors"
	"testing"
)

func TestDeprecatedCall(t *testing.T) {
	a, b := startNode(t, "a"), startNode(t, "b")
	resp, peer, err := a.Call(t.Context(), b.Addr(), methodEcho, []byte("hello"))
	a.mustEcho(t, b.Addr(), "overwrites the read buffer")
	if err != nil || string(resp) != "hello" || peer.NodeID != "b" {
		t.Errorf("got %q from %v, %v", resp, peer, err)
	}

	const methodHang = 100
	canceled, cancel := context.WithCancel(t.Context())
	defer cancel()
	b.Handle(methodHang, func(Identity, []byte) ([]byte, error) {
		cancel()
		<-t.Context().Done()
		return nil, nil
	})
	if _, _, err := a.Call(canceled, b.Addr(), methodHang, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("a canceled call: %v", err)
	}
}

func TestDeprecatedMaybeSent(t *testing.T) {
	for err, want := range map[error]bool{
		nil: true, ErrLost: true, ErrTimeout: true, context.Canceled: true, &RemoteError{}: true,
		ErrBusy: false, ErrClosed: false, errors.Join(ErrDial, ErrTimeout): false,
	} {
		if got := MaybeSent(err); got != want {
			t.Errorf("%v: got %t, want %t", err, got, want)
		}
	}
}
