package mux

import (
	"io"
	"net"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// releasedPeer speaks version 1 as release 0.7.0 does. Its frames and limits are spelled out, so that they do not follow
// a change of this package's constants.
type releasedPeer struct {
	t *testing.T
	net.Conn
}

func (p releasedPeer) send(frames string) {
	p.t.Helper()
	_, err := io.WriteString(p, frames)
	testenv.Must(p.t, err)
}

func (p releasedPeer) receive(want string) {
	p.t.Helper()
	got := make([]byte, len(want))
	_, err := io.ReadFull(p, got)
	testenv.Must(p.t, err)
	if string(got) != want {
		p.t.Fatalf("got the frames %q, want %q", got, want)
	}
}

func TestVersion1KeepsItsLimits(t *testing.T) {
	expect(t, "a proxy's first credit", windowBytesMin, 16384)
	expect(t, "a node's first credit", windowBytesMax, 4194304)
	expect(t, "the largest payload", dataBytesMax, 32768)
}

func TestVersion1KeepsItsFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		proxy := releasedPeer{t, near}
		accepted := make(chan *Stream, 1)
		node := run(t, far, Config{Accept: func(s *Stream) { accepted <- s }})

		proxy.send("\x01\x00\x00\x00\x00\x00\x00\x01") // open
		proxy.send("\x02\x00\x00\x04\x00\x00\x00\x01PING")
		proxy.send("\x04\x00\x00\x00\x00\x00\x00\x01") // half-close
		s := <-accepted
		expectRest(t, s, "PING", nil)

		_, err := s.Write([]byte("+PONG"))
		testenv.Must(t, err)
		proxy.receive("\x02\x00\x00\x05\x00\x00\x00\x01+PONG")
		proxy.send("\x03\x00\x00\x05\x00\x00\x00\x01") // credit
		proxy.send("\x06\x00\x00\x00\x00\x00\x00\x00") // ping
		proxy.receive("\x07\x00\x00\x00\x00\x00\x00\x00")

		node.Retire()
		proxy.receive("\x08\x00\x00\x00\x00\x00\x00\x00")
		testenv.Must(t, s.Close())
		proxy.receive("\x05\x00\x00\x00\x00\x00\x00\x01")
	})
}
