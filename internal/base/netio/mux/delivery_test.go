package mux

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"maps"
	"math"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// endings are the ways in which the server's end of a stream can be left without a reader.
var endings = map[string]func(p *pair, near, far *Stream){
	"the peer closes the stream":     func(_ *pair, near, _ *Stream) { _ = near.Close() },
	"the peer closes the connection": func(p *pair, _, _ *Stream) { p.client.Close() },
	"the socket breaks":              func(p *pair, _, _ *Stream) { _ = p.server.NetConn().Close() },
	"this side closes the stream":    func(_ *pair, _, far *Stream) { _ = far.Close() },
	"this side closes it all":        func(p *pair, _, _ *Stream) { p.server.Close() },
}

// A node puts a popped element back only if it learns that the reply has not arrived.
func TestNothingIsDeliveredAfterAnEnd(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(endings)) {
		inMemory(t, func(t *testing.T, p *pair) {
			near, far := p.open()
			expect(t, "presence before "+name, far.Presence(), caller.Present)
			endings[name](p, near, far)
			synctest.Wait()
			_, _ = far.Write([]byte("element"))
			expect(t, "delivered after "+name, far.Delivered(time.Hour), false)
			expect(t, "presence after "+name, far.Presence(), caller.Gone)
			_, err := far.Write([]byte("more"))
			expect(t, "a second write fails after "+name, err != nil, true)
			expect(t, "a half-close fails after "+name, far.CloseWrite() != nil, true)
		})
	}
}

// stalledStream returns the server's end of a stream whose client reads nothing.
func stalledStream(t *testing.T) (client net.Conn, s *Stream) {
	client, far := net.Pipe()
	accepted := make(chan *Stream, 1)
	run(t, far, Config{Accept: func(s *Stream) { accepted <- s }})
	_, err := client.Write(frame(kindOpen, 1, 0))
	testenv.Must(t, err)
	return client, <-accepted
}

// The element would be popped twice if it were put back while it may have arrived.
func TestDeliveryIsAssumedOnlyWhileThePeerIsThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, s := stalledStream(t)
		expect(t, "delivered when the time runs out", s.Delivered(time.Second), true)
		_, _ = client.Write(frame(kindPong, 1, 0))
		time.AfterFunc(time.Minute, func() { _ = client.Close() })
		expect(t, "delivered by the answer to an earlier ping", s.Delivered(time.Hour), false)
	})
}

func TestOnlyAnOpenStreamConfirmsADelivery(t *testing.T) {
	c := New(nil, Config{})
	c.out.busy = true // That keeps the output in its queue.
	open, _ := c.Open()
	closed, _ := c.Open()
	_ = closed.Close()
	c.out.queued.Reset()
	pings := slices.Concat(frame(kindPing, closed.id, 0), frame(kindPing, open.id, 0), frame(kindData, closed.id, 1))
	testenv.Must(t, c.dispatch(pings))
	expect(t, "answers", string(c.out.queued.Bytes()), string(frame(kindPong, open.id, 0)))
}

func TestOwnerLearnsOfInputAndItsEnd(t *testing.T) {
	for name, end := range map[string]func(*pair, *Stream){
		"a half-close": func(_ *pair, near *Stream) { _ = near.CloseWrite() },
		"a close":      func(_ *pair, near *Stream) { _ = near.Close() },
		"a loss":       func(p *pair, _ *Stream) { p.client.Close() },
	} {
		inMemory(t, func(t *testing.T, p *pair) {
			near, far := p.open()
			events := make(chan string, 8)
			onHangUp := func() { events <- "hang-up" }
			onReadable := func(ended bool) { events <- map[bool]string{false: "input", true: "end"}[ended] }
			expectState := func(when string, readable, hungUp bool, wantEvents ...string) {
				synctest.Wait()
				expect(t, "readable "+when, far.OnReadable(onReadable), readable)
				expect(t, "hung up "+when, far.OnHangUp(onHangUp), hungUp)
				expect(t, "events "+when, len(events), len(wantEvents))
				for _, want := range wantEvents {
					expect(t, "event "+when, <-events, want)
				}
			}
			expectState("at first", false, false)
			_, _ = near.Write([]byte("x"))
			expectState("after a write", true, false, "input")
			expectReadNow(t, far, 2, "x", true)
			end(p, near)
			expectState("after "+name, true, true, "hang-up", "end")
		})
	}
}

func expectReadNow(t *testing.T, s *Stream, size int, want string, wantDrained bool) error {
	t.Helper()
	b := make([]byte, size)
	n, drained, err := s.ReadNow(b)
	expect(t, "read", string(b[:n]), want)
	expect(t, "drained after "+want, drained, wantDrained)
	return err
}

// An event loop reads until the stream is drained, and is not told again of what it has left.
func TestStreamIsDrainedOnlyWhenNothingIsLeft(t *testing.T) {
	inMemory(t, func(t *testing.T, p *pair) {
		near, far := p.open()
		expect(t, "without input", expectReadNow(t, far, 1, "", true), sockio.ErrWouldBlock)
		_, _ = near.Write([]byte("ab"))
		synctest.Wait()
		testenv.Must(t, expectReadNow(t, far, 1, "a", false))
		testenv.Must(t, near.CloseWrite())
		synctest.Wait()
		testenv.Must(t, expectReadNow(t, far, 1, "b", false))
		expect(t, "at the end", expectReadNow(t, far, 1, "", true), io.EOF)
		testenv.Must(t, far.Close())
		expect(t, "a second close", far.Close(), net.ErrClosed)
	})
}

// The caller sends the rest later, so a gap would join the halves of two commands.
func TestPartialWriteSendsAPrefix(t *testing.T) {
	inMemory(t, func(t *testing.T, p *pair) {
		near, far := p.open()
		text := make([]byte, 2*windowBytesMin)
		_, _ = rand.Read(text)
		n, err := near.WritevNow(text[:1], text[1:windowBytesMin+1], text[windowBytesMin+1:])
		testenv.Must(t, errors.Join(err, near.CloseWrite()))
		expect(t, "written", n, windowBytesMin)
		expectRest(t, far, string(text[:n]), nil)
	})
}

// A stream serves as the socket here, because it takes writes only in part, as a full socket does.
func TestBytesKeepTheirOrderAtAFullSocket(t *testing.T) {
	inMemory(t, func(t *testing.T, outer *pair) {
		serverSocket, clientSocket := outer.open()
		p := newPair(t, clientSocket, serverSocket)
		near, far := p.open()
		text := make([]byte, 2*queueBytesMax)
		_, _ = rand.Read(text)
		for piece := range slices.Chunk(text, dataBytesMax+1) {
			_, err := far.Write(piece)
			testenv.Must(t, err)
		}
		testenv.Must(t, far.Close())
		expectRest(t, near, string(text), nil)
	})
}

func TestInputMayArriveInAnyPieces(t *testing.T) {
	input := slices.Concat(frame(kindOpen, 1, 0), frame(kindOpen, 2, 0), frame(kindData, 2, 1), frame(kindData, 1, 9))
	for size := range len(input) {
		received, err := feed(input, size+1)
		testenv.Must(t, err)
		if !slices.EqualFunc(received, [][]byte{make([]byte, 9), {0}}, bytes.Equal) {
			t.Errorf("in pieces of %d bytes, the streams receive %q", size+1, received)
		}
	}
}

// Input that has lost its framing must end the connection before any of it is taken for a command or a reply.
func TestMalformedHeadersAreRefused(t *testing.T) {
	for _, h := range []header{
		{0, 0, 1}, {kindRetire + 1, 0, 1}, {kindData, 1, wholeConn}, {kindData, 0, 1}, {kindData, dataBytesMax + 1, 1},
		{kindCredit, 1, wholeConn}, {kindClose, 0, wholeConn}, {kindClose, 1, 1}, {kindPing, 1, 1},
		{kindRetire, 0, 1}, {kindRetire, 1, wholeConn},
	} {
		encoded := h.encode()
		err := new(parser).parse(encoded[:], func(header, []byte) error { return nil })
		if !errors.Is(err, ErrProtocol) {
			t.Errorf("%+v: got %v", h, err)
		}
	}
	client := New(nil, Config{})
	expect(t, "a server opens a stream", errors.Is(client.dispatch(frame(kindOpen, 1, 0)), ErrProtocol), true)
}

// Late frames of the first stream with an id would reach the second.
func TestNoIDIsUsedTwice(t *testing.T) {
	c := New(nil, Config{})
	c.lastID = math.MaxUint32 - 1
	_, err := c.Open()
	testenv.Must(t, err)
	_, err = c.Open()
	expect(t, "opening", err, ErrRetired)
}

// A reply would otherwise never be completed.
func TestLastByteIsSent(t *testing.T) {
	inMemory(t, func(t *testing.T, outer *pair) {
		clientSocket, serverSocket := outer.open()
		c := run(t, clientSocket, Config{})
		s, _ := c.Open()
		text := make([]byte, windowBytesMin-2*headerBytes+1) // The socket takes all but one byte of the two frames.
		_, _ = s.WriteNow(text)
		_ = serverSocket.SetReadDeadline(time.Now().Add(time.Minute))
		_, err := io.ReadFull(serverSocket, make([]byte, windowBytesMin+1))
		testenv.Must(t, err)
		_, _ = s.WriteNow(make([]byte, windowBytesMin-len(text)-1))
		n, _ := s.WriteNow([]byte("ab"))
		expect(t, "written with the last credit", n, 1)
	})
}
