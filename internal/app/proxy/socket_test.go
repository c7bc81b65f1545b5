package proxy

import (
	"bytes"
	"crypto/rand"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

// tightStream takes room bytes, and then fails with err unless that is nil.
type tightStream struct {
	sockio.Stream
	room int
	err  error
	got  []byte
}

func (s *tightStream) WriteNow(b []byte) (int, error) {
	n := min(len(b), s.room-len(s.got))
	s.got = append(s.got, b[:n]...)
	if n < len(b) {
		return n, s.err
	}
	return n, nil
}

func TestLargeReplyIsCopiedOnlyAsFarAsTheKernelLeavesIt(t *testing.T) {
	const first, size = "+OK\r\n", 2 * directBytesMin
	all := make([]byte, len(first)+size)
	_, _ = rand.Read(all)
	for name, c := range map[string]struct {
		prepare               func(*socket)
		room                  int
		err                   error
		sent, unsent, dropped int
	}{
		"the last byte waits for flush": {room: 2 * size, sent: len(all) - 1, unsent: 1},
		"full within the reply":         {room: 99, sent: 99, unsent: len(all) - 99},
		"full before the reply":         {room: 2, sent: 2, unsent: len(all) - 2},
		"reset within the reply":        {room: 99, err: syscall.ECONNRESET, sent: 99, dropped: len(all) - 99},
		"reset before the reply":        {room: 2, err: syscall.ECONNRESET, sent: 2, dropped: 3, unsent: size},
		"a goroutine is writing":        {prepare: func(s *socket) { s.sending = 1 }, room: size, unsent: len(all)},
		"a probe may be due":            {prepare: func(s *socket) { s.peerClosed = true }, room: size, unsent: len(all)},
		"output has been lost":          {prepare: func(s *socket) { s.dropped = 1 }, room: size, unsent: len(all), dropped: 1},
	} {
		stream := &tightStream{room: c.room, err: c.err}
		s := &socket{nc: stream, polled: stream}
		if c.prepare != nil {
			c.prepare(s)
		}
		s.write(all[:len(first)])
		s.write(all[len(first):])
		var left []byte
		for s.out.Len() > 0 {
			piece := s.out.TakeFirst()
			left = append(left, piece.Bytes()...)
		}
		if !bytes.Equal(stream.got, all[:c.sent]) || !bytes.Equal(left, all[len(all)-c.unsent:]) ||
			s.dropped != c.dropped || s.reset != c.err {
			t.Errorf("%s: %d sent, %d unsent, %d dropped, and %v", name, len(stream.got), len(left), s.dropped, s.reset)
		}
	}
}
