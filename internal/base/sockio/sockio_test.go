package sockio

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func pair(t *testing.T) (a, b *Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	defer l.Close()
	wrap := func(c net.Conn, err error) *Conn {
		testenv.Must(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return Wrap(c).(*Conn)
	}
	return wrap(net.Dial("tcp", l.Addr().String())), wrap(l.Accept())
}

func TestStreamSurvivesAFullSocket(t *testing.T) {
	a, b := pair(t)
	_, _ = a.SetWriteBuffer(128<<10), b.SetReadBuffer(128<<10)
	want := make([]byte, 4<<20)
	rand.Read(want)
	sent := 0
	for err := error(nil); err != ErrWouldBlock; {
		var n int
		if n, err = a.WriteNow(want[sent:][:10_000]); err != nil && err != ErrWouldBlock {
			t.Fatal(err)
		}
		sent += n
	}
	go func() {
		defer a.Close()
		for part := range slices.Chunk(want[sent:], 1<<20) {
			if n, err := a.Write(part); n != len(part) || err != nil {
				t.Errorf("wrote %d of %d bytes: %v", n, len(part), err)
			}
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
	}
}

func TestReadErrors(t *testing.T) {
	a, b := pair(t)
	buf := make([]byte, 1)
	if _, err := ReadNow(a.raw, buf); err != ErrWouldBlock {
		t.Errorf("without input: %v", err)
	}
	_ = a.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := a.Read(buf); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline: %v", err)
	}
	_, _ = a.SetLinger(0), a.Close()
	if _, err := a.Read(buf); !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	if _, err := b.Read(buf); !errors.As(err, new(*net.OpError)) {
		t.Errorf("after a reset: %v", err)
	}
}
