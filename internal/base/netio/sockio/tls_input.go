package sockio

import (
	"sync"
	"sync/atomic"
	"syscall"
)

// Peeker is a Stream whose input the kernel cannot describe. With TLS, input may have left the socket without having
// been read, and a peer may end its input with a closing alert while it keeps the socket open.
type Peeker interface {
	// Peek decrypts the input that has arrived, and keeps it for later reads. It never waits, and ignores deadlines. Any
	// goroutine may call it, but it finds nothing during a Read.
	Peek() Input
	// Peeked returns the memory of what Peek has kept, and whether a read is due. No poller tells of that read.
	Peeked() (bytes int, due bool)
}

var _ Peeker = (*tlsStream)(nil)

// Input describes what has arrived and has not been read.
type Input struct {
	Waiting bool // There are data, or a part of a record.
	Ended   bool // Nothing will follow them.
}

const (
	// peekBytesMax is how far Peek looks. The end of a plain connection is likewise hidden behind more input than the
	// kernel takes, which is half as much by default.
	peekBytesMax  = 256 << 10
	peekStepBytes = 16 << 10
)

var peekBuffers = sync.Pool{New: func() any { return new([peekStepBytes]byte) }}

// tlsInput is the reading side of a tlsStream.
type tlsInput struct {
	mu      sync.Mutex // is never held during a wait
	waiting bool       // A Read is using crypto/tls.
	peeked  []byte

	// These are the results of Peeked.
	bytes atomic.Int64
	due   atomic.Bool
}

// take moves peeked input into b. The caller holds mu.
func (in *tlsInput) take(b []byte) int {
	if in.peeked == nil {
		return 0
	}
	n := copy(b, in.peeked)
	in.peeked = in.peeked[n:]
	if len(in.peeked) == 0 {
		in.peeked = nil
		in.bytes.Store(0)
	}
	return n
}

func (s *tlsStream) Read(b []byte) (int, error) {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	if n := s.in.take(b); n > 0 {
		return n, nil
	}
	s.in.waiting = true
	s.in.mu.Unlock()
	n, err := s.secure.Read(b)
	s.in.mu.Lock()
	s.in.waiting = false
	return n, err
}

func (s *tlsStream) ReadNow(b []byte) (n int, drained bool, err error) {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	if n := s.in.take(b); n > 0 {
		return n, false, nil
	}
	s.in.due.Store(false)
	return s.decrypt(s.records.socket, b)
}

// decrypt is ReadNow for the input that has not been peeked at.
func (s *tlsStream) decrypt(from *plainStream, b []byte) (n int, drained bool, err error) {
	r := s.records
	r.polled, r.drained = from, false
	r.allowance = len(b) + recordBytesMax // Records that carry next to nothing must not keep the caller here.
	for n < len(b) && err == nil {
		var read int
		read, err = s.secure.Read(b[n:])
		n += read
		if r.drained {
			r.allowance = 0 // Only crypto/tls can have more.
		}
	}
	r.polled = nil
	drained = r.drained && err == ErrWouldBlock
	if n > 0 {
		return n, drained, nil // crypto/tls repeats an error that lasts.
	}
	return 0, drained, err
}

func (s *tlsStream) Peek() Input {
	in := &s.in
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.waiting || !s.records.collecting.Load() {
		return Input{}
	}
	buffer := peekBuffers.Get().(*[peekStepBytes]byte)
	defer peekBuffers.Put(buffer)
	socket := &plainStream{raw: withoutDeadline{s.records.socket.raw}}
	var drained, ended bool
	for room := peekBytesMax - len(in.peeked); room > 0 && !drained && !ended; room -= peekStepBytes {
		n, empty, err := s.decrypt(socket, buffer[:])
		in.peeked = append(in.peeked, buffer[:n]...)
		drained = empty
		ended = err != nil && err != ErrWouldBlock
	}
	in.bytes.Store(int64(cap(in.peeked)))
	in.due.Store(len(in.peeked) > 0 || !drained)
	return Input{Waiting: len(in.peeked) > 0 || s.records.position.inRecord(), Ended: ended}
}

func (s *tlsStream) Peeked() (bytes int, due bool) { return int(s.in.bytes.Load()), s.in.due.Load() }

// withoutDeadline is a socket for reads that do not wait, and that work even if the deadline has passed.
type withoutDeadline struct{ syscall.RawConn }

func (w withoutDeadline) Read(try func(fd uintptr) bool) error {
	return w.Control(func(fd uintptr) { try(fd) })
}
