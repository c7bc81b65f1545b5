package sockio

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// socketPair returns Unix sockets, at which input has arrived as soon as it is written.
func socketPair(t *testing.T) (a, b net.Conn) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	testenv.Must(t, err)
	open := func(fd int) net.Conn {
		testenv.Must(t, syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_SNDBUF, 128<<10))
		file := os.NewFile(uintptr(fd), "socket")
		defer file.Close()
		c, err := net.FileConn(file)
		testenv.Must(t, err)
		t.Cleanup(func() { _ = c.Close() })
		testenv.Must(t, c.SetDeadline(time.Now().Add(time.Minute)))
		return c
	}
	return open(fds[0]), open(fds[1])
}

// secure returns a Stream on one socket, and an ordinary client of crypto/tls on the other.
func secure(t *testing.T, ours, theirs net.Conn, version uint16) (Stream, *tls.Conn) {
	certificates := []tls.Certificate{testcert.SelfSigned(t, "server", time.Hour).Certificate}
	s := Wrap(tls.Server(UnderTLS(ours), &tls.Config{Certificates: certificates}))
	peer := tls.Client(theirs, &tls.Config{InsecureSkipVerify: true, MaxVersion: version})
	done := make(chan error)
	go func() { done <- peer.Handshake() }()
	_, err := Handshake(t.Context(), s)
	testenv.Must(t, errors.Join(err, <-done))
	return s.(Stream), peer
}

func forEachStream(t *testing.T, test func(t *testing.T, s Stream, peer net.Conn)) {
	t.Run("plain", func(t *testing.T) {
		ours, theirs := socketPair(t)
		test(t, Wrap(ours).(Stream), theirs)
	})
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			ours, theirs := socketPair(t)
			s, peer := secure(t, ours, theirs, version)
			test(t, s, peer)
		})
	}
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

func send(t *testing.T, c net.Conn, b []byte) {
	t.Helper()
	_, err := c.Write(b)
	testenv.Must(t, err)
}

// fill writes until the socket accepts nothing more, and returns what is left.
func fill(t *testing.T, s Stream, b []byte) []byte {
	for {
		n, err := s.WritevNow(b[:7], nil, b[7:70_000], b[70_000:70_002])
		testenv.Must(t, err)
		if n == 0 {
			return b
		}
		b = b[n:]
	}
}

func TestStreamSurvivesAFullSocket(t *testing.T) {
	forEachStream(t, func(t *testing.T, s Stream, peer net.Conn) {
		want := randomBytes(4 << 20)
		got := new(bytes.Buffer)
		left := want
		for range 20 {
			left = fill(t, s, left)
			_, err := io.CopyN(got, peer, 30_000)
			testenv.Must(t, err)
		}
		written := make(chan error, 1)
		go func() {
			defer s.Close()
			written <- Writev(s, slices.Collect(slices.Chunk(left, 100_000)))
		}()
		_, err := got.ReadFrom(peer)
		if err = errors.Join(err, <-written); err != nil || !bytes.Equal(got.Bytes(), want) {
			t.Errorf("read %d of %d bytes: %v", got.Len(), len(want), err)
		}
	})
}

// A caller that is told that all is written does not come back, so nothing may stay behind.
func TestWholeWritesArrive(t *testing.T) {
	forEachStream(t, func(t *testing.T, s Stream, peer net.Conn) {
		reply := randomBytes(1000)
		for whole := 0; ; whole += len(reply) {
			n, err := s.WriteNow(reply)
			testenv.Must(t, err)
			if n < len(reply) {
				testenv.Must(t, s.NetConn().Close())
				_, err = io.ReadFull(peer, make([]byte, whole))
				testenv.Must(t, err)
				return
			}
		}
	})
}

func TestABlockedWriteHoldsUpNothing(t *testing.T) {
	forEachStream(t, func(t *testing.T, s Stream, peer net.Conn) {
		written := make(chan error)
		go func() {
			_, err := s.Write(make([]byte, 4<<20))
			written <- err
		}()
		_, err := peer.Read(make([]byte, 1))
		testenv.Must(t, err)
		if secured, ok := peer.(*tls.Conn); ok {
			send(t, secured.NetConn(), []byte("This is no record, so the read writes an alert."))
		}
		if _, _, err := s.ReadNow(make([]byte, 1)); err == nil {
			t.Error("there is input")
		}
		testenv.Must(t, s.Close())
		if <-written == nil {
			t.Error("the write has succeeded")
		}
	})
}

// drain reads as an event loop does after one event.
func drain(t *testing.T, s Stream, bufferBytes int) (got []byte) {
	buffer := make([]byte, bufferBytes)
	for {
		n, drained, err := s.ReadNow(buffer)
		if err != ErrWouldBlock {
			testenv.Must(t, err)
		}
		got = append(got, buffer[:n]...)
		if drained {
			return got
		}
	}
}

func TestDrainedLeavesNoInput(t *testing.T) {
	forEachStream(t, func(t *testing.T, s Stream, peer net.Conn) {
		for _, bufferBytes := range []int{1, 100, 16 << 10, 1 << 20} {
			for _, size := range []int{1, 100, 16 << 10, 40_000} {
				want := randomBytes(2 * size)
				send(t, peer, want[:size])
				send(t, peer, want[size:])
				if got := drain(t, s, bufferBytes); !bytes.Equal(got, want) {
					t.Fatalf("a buffer of %d bytes got %d of %d", bufferBytes, len(got), len(want))
				}
			}
		}
	})
}

// diverted is a connection whose output a test can hold back.
type diverted struct {
	net.Conn
	to io.Writer
}

func (d *diverted) Write(b []byte) (int, error) { return d.to.Write(b) }

// heldRecords returns a Stream, the socket of its peer, and the records of what write has done at that peer.
func heldRecords(t *testing.T, write func(peer *tls.Conn)) (Stream, net.Conn, []byte) {
	ours, theirs := socketPair(t)
	under := &diverted{theirs, theirs}
	s, peer := secure(t, ours, under, tls.VersionTLS13)
	var records bytes.Buffer
	under.to = &records
	write(peer)
	testenv.Must(t, theirs.SetWriteDeadline(time.Time{}))
	return s, theirs, records.Bytes()
}

func TestARecordArrivesByteByByte(t *testing.T) {
	s, socket, records := heldRecords(t, func(peer *tls.Conn) { send(t, peer, []byte("PING")) })
	var got []byte
	for b := range slices.Chunk(records, 1) {
		send(t, socket, b)
		got = append(got, drain(t, s, 100)...)
	}
	if string(got) != "PING" {
		t.Errorf("got %q", got)
	}
}

// The socket stays open, so no event will tell of this end.
func TestAClosingAlertFollowsInput(t *testing.T) {
	s, socket, records := heldRecords(t, func(peer *tls.Conn) {
		send(t, peer, []byte("PING"))
		testenv.Must(t, peer.CloseWrite())
	})
	send(t, socket, records)
	buffer := make([]byte, 100)
	if n, drained, err := s.ReadNow(buffer); n != 4 || drained || err != nil {
		t.Errorf("got %d bytes, drained %v, %v", n, drained, err)
	}
	if _, _, err := s.ReadNow(buffer); err != io.EOF {
		t.Errorf("then got %v", err)
	}
}

func TestTinyRecordsEndARead(t *testing.T) {
	const count = 4000
	s, socket, records := heldRecords(t, func(peer *tls.Conn) {
		for range count {
			send(t, peer, []byte("x"))
		}
	})
	send(t, socket, records)
	n, drained, err := s.ReadNow(make([]byte, count))
	if n == count || drained || err != nil {
		t.Errorf("got %d bytes, drained %v, %v", n, drained, err)
	}
	if n += len(drain(t, s, count)); n != count {
		t.Errorf("got %d bytes in all", n)
	}
}

func TestReadErrors(t *testing.T) {
	forEachStream(t, func(t *testing.T, s Stream, _ net.Conn) {
		buf := make([]byte, 1)
		if _, _, err := s.ReadNow(buf); err != ErrWouldBlock {
			t.Errorf("without input: %v", err)
		}
		_ = s.SetReadDeadline(time.Now().Add(time.Millisecond))
		if _, err := s.Read(buf); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after the deadline: %v", err)
		}
		_ = s.Close()
		if _, err := s.Read(buf); !errors.Is(err, net.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestABrokenSocketIsANetworkError(t *testing.T) {
	forEachStream(t, func(t *testing.T, s Stream, peer net.Conn) {
		_ = peer.Close()
		if _, err := s.Write([]byte("x")); !errors.As(err, new(*net.OpError)) {
			t.Errorf("got %v", err)
		}
	})
}

func TestPeekSeesEachByteAndLosesNone(t *testing.T) {
	s, socket, records := heldRecords(t, func(peer *tls.Conn) {
		send(t, peer, []byte("PI"))
		send(t, peer, []byte("NG"))
		testenv.Must(t, peer.CloseWrite())
	})
	p := s.(Peeker)
	testenv.Must(t, s.SetReadDeadline(time.Unix(1, 0)))
	for i := range records {
		if got := p.Peek(); got != (Input{Waiting: i > 0}) {
			t.Fatalf("after %d bytes: %+v", i, got)
		}
		send(t, socket, records[i:i+1])
	}
	if got := p.Peek(); got != (Input{Waiting: true, Ended: true}) {
		t.Errorf("after the alert: %+v", got)
	}
	if _, due := p.Peeked(); !due {
		t.Error("no read is due")
	}
	if got, err := io.ReadAll(s); string(got) != "PING" || err != nil {
		t.Errorf("read %q, %v", got, err)
	}
	if got := p.Peek(); got != (Input{Ended: true}) {
		t.Errorf("after the read: %+v", got)
	}
}

func TestPeekIsBounded(t *testing.T) {
	ours, theirs := socketPair(t)
	s, peer := secure(t, ours, theirs, tls.VersionTLS13)
	want := randomBytes(peekBytesMax + 4*peekStepBytes)
	for b := range slices.Chunk(want, 10_000) {
		send(t, peer, b)
		s.(Peeker).Peek()
	}
	if kept := len(s.(*tlsStream).in.peeked); kept > peekBytesMax+peekStepBytes {
		t.Errorf("%d bytes are kept", kept)
	}
	if got := drain(t, s, 1000); !bytes.Equal(got, want) {
		t.Errorf("read %d of %d bytes", len(got), len(want))
	}
	if kept, due := s.(Peeker).Peeked(); kept != 0 || due {
		t.Errorf("%d bytes are left, and a read is due: %v", kept, due)
	}
}
