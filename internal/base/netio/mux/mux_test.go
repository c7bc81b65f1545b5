package mux

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// pair is both ends of a connection.
type pair struct {
	t              *testing.T
	client, server *Conn
	accepted       chan *Stream
	memory         atomic.Int64
}

func run(t *testing.T, nc net.Conn, cfg Config) *Conn {
	c := New(nc, cfg)
	var wg sync.WaitGroup
	wg.Go(func() { _ = c.Run() })
	t.Cleanup(wg.Wait)
	t.Cleanup(c.Close)
	return c
}

func newPair(t *testing.T, near, far net.Conn) *pair {
	p := &pair{t: t, accepted: make(chan *Stream, 1)}
	t.Cleanup(func() { expect(t, "memory at the end", p.memory.Load(), 0) })
	p.client = run(t, near, Config{Memory: &p.memory})
	p.server = run(t, far, Config{Memory: &p.memory, Accept: func(s *Stream) { p.accepted <- s }})
	return p
}

// inMemory runs a test with a simulated clock.
func inMemory(t *testing.T, test func(*testing.T, *pair)) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		test(t, newPair(t, near, far))
	})
}

func sockets(t *testing.T) (near, far net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	defer l.Close()
	near, err = net.Dial("tcp", l.Addr().String())
	testenv.Must(t, err)
	far, err = l.Accept()
	testenv.Must(t, err)
	testenv.Must(t, far.SetDeadline(time.Now().Add(20*time.Second))) // A test that hangs then fails.
	return sockio.Wrap(near), sockio.Wrap(far)
}

func (p *pair) open() (near, far *Stream) {
	near, err := p.client.Open()
	testenv.Must(p.t, err)
	_, _ = near.WriteNow(nil)
	far = <-p.accepted
	p.t.Cleanup(func() { _ = errors.Join(near.Close(), far.Close()) })
	return near, far
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func expectRest(t *testing.T, s *Stream, want string, end error) {
	t.Helper()
	if got, err := io.ReadAll(s); string(got) != want || !errors.Is(err, end) {
		t.Errorf("got %d bytes and %v, want %d and %v", len(got), err, len(want), end)
	}
}

func TestStreamsPassOneThatIsNotRead(t *testing.T) {
	a, b := sockets(t)
	p := newPair(t, a, b)
	_, unread := p.open()
	_, err := unread.Write(make([]byte, windowBytesMax))
	testenv.Must(t, err)
	budget := &Budget{Bytes: func() int64 { return 8 << 20 }}
	var wg sync.WaitGroup
	for i := range 24 {
		near, far := p.open()
		far.SetBudget(budget)
		text := make([]byte, 1<<i)
		_, _ = rand.Read(text)
		wg.Go(func() {
			_, _ = io.Copy(far, far)
			_ = far.Close()
		})
		wg.Go(func() {
			n, _ := near.WritevNow(text[:i], text[i:])
			_, _ = near.Write(text[n:])
			_ = near.CloseWrite()
		})
		wg.Go(func() { expectRest(t, near, string(text), nil) })
	}
	wg.Wait()
	expect(t, "loans", budget.lent, 0)
}

func TestEndsAndDeliveryNeedNoCredit(t *testing.T) {
	inMemory(t, func(t *testing.T, p *pair) {
		near, far := p.open()
		hangUps := make(chan caller.Presence, 8)
		far.OnHangUp(func() { hangUps <- far.Presence() })
		text := make([]byte, 2*windowBytesMin)
		_ = near.SetWriteDeadline(time.Now().Add(time.Second))
		n, err := near.Write(text)
		expect(t, "written", n, windowBytesMin)
		expect(t, "error", err, os.ErrDeadlineExceeded)
		_ = near.CloseWrite()
		expect(t, "after a half-close", <-hangUps, caller.Silent)
		began := time.Now()
		expect(t, "delivered to a reader", far.Delivered(time.Hour), true)
		_ = near.Close()
		expect(t, "delivered after a close", far.Delivered(time.Hour), false)
		expect(t, "time waited", time.Since(began), 0)
		expect(t, "after a close", far.Presence(), caller.Gone)
		expectRest(t, far, string(text[:n]), nil)
	})
}

func TestLossIsNoClose(t *testing.T) {
	inMemory(t, func(t *testing.T, p *pair) {
		closed, closer := p.open()
		lost, loser := p.open()
		_, _ = closer.Write([]byte("bye"))
		_, _ = loser.Write([]byte("half"))
		_ = closer.Close()
		synctest.Wait()
		p.server.Close()
		expectRest(t, lost, "half", ErrLost)
		expectRest(t, closed, "bye", nil)
	})
}

func TestRetiredConnectionEndsWithItsLastStream(t *testing.T) {
	inMemory(t, func(t *testing.T, p *pair) {
		near, far := p.open()
		crossing, _ := p.client.Open()
		p.server.Retire()
		_, _ = crossing.Write([]byte("late"))
		expectRest(t, crossing, "", nil)
		_, err := p.client.Open()
		expect(t, "opening", err, ErrRetired)
		time.Sleep(time.Hour)
		_, _ = far.Write([]byte("last"))
		_ = far.Close()
		expectRest(t, near, "last", nil)
		<-p.client.done
	})
}

func TestWindowsGrowWithinTheirBudget(t *testing.T) {
	inMemory(t, func(t *testing.T, p *pair) {
		const streams, limit = 100, 1 << 20
		budget := &Budget{Bytes: func() int64 { return limit }}
		for range streams {
			near, far := p.open()
			far.SetBudget(budget)
			go func() { _, _ = io.Copy(near, rand.Reader) }()
			_, _ = io.CopyN(io.Discard, far, windowBytesMin/2)
		}
		synctest.Wait()
		if extra := p.memory.Load() - streams*windowBytesMin; extra < limit/4 || extra > limit {
			t.Errorf("%d bytes wait beyond the smallest windows", extra)
		}
	})
}

func frame(k kind, stream uint32, size int) []byte {
	b := header{kind: k, size: size, stream: stream}.encode()
	if k == kindData {
		return append(b[:], make([]byte, size)...)
	}
	return b[:]
}

func TestStreamsTakeTurnsAtAFullSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		run(t, far, Config{Accept: func(s *Stream) { go func() { _, _ = s.Write(make([]byte, windowBytesMax)) }() }})
		for id := range uint32(2) {
			_, _ = near.Write(frame(kindOpen, id+1, 0))
			synctest.Wait()
		}
		output := make([]byte, 4*queueBytesMax)
		_, _ = io.ReadFull(near, output)
		served := map[uint32]bool{}
		testenv.Must(t, new(parser).parse(output, func(h header, _ []byte) error {
			served[h.stream] = true
			return nil
		}))
		expect(t, "streams served", len(served), 2)
	})
}

// countingSocket counts the writes that do not wait.
type countingSocket struct {
	sockio.Stream
	writes int
}

func (s *countingSocket) WriteNow(b []byte) (int, error) {
	s.writes++
	return s.Stream.WriteNow(b)
}

func TestRoundTakesOneWrite(t *testing.T) {
	near, far := sockets(t)
	defer far.Close()
	socket := &countingSocket{Stream: near.(sockio.Stream)}
	c := run(t, socket, Config{})
	var batch Batch
	batch.Begin()
	for range 50 {
		s, _ := c.Open()
		s.SetBatch(&batch)
		_, _ = s.WriteNow([]byte("PING"))
	}
	batch.End()
	expect(t, "writes", socket.writes, 1)
}

// feed gives a server its input in pieces. It returns what each stream has received, and the error.
func feed(input []byte, pieceBytes int) (received [][]byte, err error) {
	var streams []*Stream
	nc, _ := net.Pipe()
	c := New(nc, Config{Accept: func(s *Stream) { streams = append(streams, s) }})
	defer c.Close()
	for piece := range slices.Chunk(input, pieceBytes) {
		if err := c.dispatch(piece); err != nil {
			return nil, err
		}
	}
	for _, s := range streams {
		received = append(received, unreadOf(s))
	}
	return received, nil
}

// violations follow the opening of stream 1.
var violations = map[string][]byte{
	"a command":          []byte("*1\r\n$4\r\nPING\r\n"),
	"an id again":        frame(kindOpen, 1, 0),
	"an unknown stream":  frame(kindData, 2, 1),
	"a large frame":      frame(kindData, 1, dataBytesMax+1)[:headerBytes],
	"data beyond credit": frame(kindData, 1, windowBytesMin+1),
	"data after the end": slices.Concat(frame(kindHalfClose, 1, 0), frame(kindData, 1, 1)),
	"too much credit":    frame(kindCredit, 1, 1),
}

func TestViolationsEndTheConnection(t *testing.T) {
	for name, input := range violations {
		_, err := feed(slices.Concat(frame(kindOpen, 1, 0), input), 5)
		expect(t, name, errors.Is(err, ErrProtocol), true)
	}
	_, err := feed(bytes.Repeat(frame(kindPing, wholeConn, 0), 2*backlogBytesMax/headerBytes), polledReadBytes)
	expect(t, "pings whose answers are not read", err, errNotReading)
}

// FuzzFrames checks that no input overfills a stream, and that the result does not depend on how the input is split.
func FuzzFrames(f *testing.F) {
	opening := slices.Concat(frame(kindOpen, 1, 0), frame(kindData, 1, 9), frame(kindPing, 1, 0))
	f.Add(slices.Concat(opening, frame(kindRetire, wholeConn, 0), frame(kindOpen, 2, 0), frame(kindClose, 1, 0)), uint8(0))
	for _, input := range violations {
		f.Add(slices.Concat(opening, input), uint8(6))
	}
	f.Fuzz(func(t *testing.T, input []byte, pieceBytes uint8) {
		whole, wholeErr := feed(input, len(input)+1)
		split, splitErr := feed(input, int(pieceBytes)+1)
		if (wholeErr == nil) != (splitErr == nil) || !slices.EqualFunc(whole, split, bytes.Equal) {
			t.Errorf("whole: %q, %v; split: %q, %v", whole, wholeErr, split, splitErr)
		}
		for _, received := range whole {
			expect(t, "within the window", len(received) <= windowBytesMin, true)
		}
	})
}

// unreadOf empties the input of a stream, and gives no credit for it.
func unreadOf(s *Stream) (all []byte) {
	for s.unread.Len() > 0 {
		piece := s.unread.TakeFirst()
		all = append(all, piece.Bytes()...)
	}
	return all
}
