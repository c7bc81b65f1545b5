package socket

import (
	"bytes"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

const (
	// SendBytesMax is the size of one write that waits for the client.
	SendBytesMax = 64 << 10
	// writeNowBytesMax is the most that is written without a goroutine: copying more would hold up an event loop.
	writeNowBytesMax = 512 << 10
	// Once backpressureBytes are queued, the server stops executing until the client reads. But a client that has read
	// nothing for stallTime may want to send its whole pipeline first. Its input is then read ahead, and executed if
	// there is a lot of it or if it has effects that other clients can see.
	backpressureBytes = 1 << 20
	stallTime         = 100 * time.Millisecond
	stallPollMin      = time.Millisecond
)

// stall is the backpressure state of a client that does not read.
type stall struct {
	recheckAt int64 // queue size at which the input is checked again
	scanned   int   // bytes of input that are known to hold only reads
}

// Backpressured reports whether execution should wait for the client to read. next is the next command, if known.
func (s *Socket) Backpressured(next ...[]byte) bool {
	o := &s.Out
	queued := o.Bytes.Load()
	switch {
	case queued <= backpressureBytes, !o.Active.Load(), o.IsClosed():
		return false
	case o.Stalled() < stallTime:
		s.stall.recheckAt, s.stall.scanned = 0, 0
		return true
	case queued <= s.stall.recheckAt:
		return false
	case s.readAhead() && !s.hasPendingEffects(next):
		return true
	}
	s.stall.recheckAt = queued + backpressureBytes
	return false
}

// hasPendingEffects reports whether the input holds anything but reads. Such commands run even for a client that never
// reads its replies, because other clients may be waiting for their effects.
func (s *Socket) hasPendingEffects(next [][]byte) bool {
	all := len(s.ahead) + s.Reader.Pending()
	if all > 0 && all == s.stall.scanned {
		return false
	}
	matters := func(args [][]byte) bool {
		spec := s.table.Lookup(args)
		return spec != nil && spec.Is(command.Write|command.MayReplicate|command.PubSub|command.Admin)
	}
	parsed, rest := s.Reader.Peek()
	if matters(next) || matters(parsed) {
		return true
	}
	r := wire.NewReader(bytes.NewReader(slices.Concat(rest, s.ahead)), nil)
	r.SetAuthenticated(true)
	for args, err := r.Next(); err == nil; args, err = r.Next() {
		if matters(args) {
			return true
		}
	}
	s.stall.scanned = all
	return false
}

// AwaitClient waits while the client is backpressured. This bounds its memory however much it has requested.
func (s *Socket) AwaitClient(next ...[]byte) {
	for again, ahead := stallPollMin, 0; s.Backpressured(next...); again = min(2*again, stallTime) {
		if n := len(s.ahead); n != ahead {
			again, ahead = stallPollMin, n
		}
		select {
		case <-s.Out.Progress:
		case <-time.After(again): // No event signals new input, so poll for it.
		}
	}
}

// WriteNow writes what the socket accepts without blocking. The caller must queue the rest, or close the connection.
func (s *Socket) WriteNow(w *wire.Writer) (n int, err error) {
	pipe, _ := s.Conn.(*Pipe)
	if s.stream == nil && pipe == nil || w.Len() > writeNowBytesMax || s.Out.Active.Load() {
		return 0, nil
	}
	switch head, shared, tail := w.Pieces(); {
	case pipe != nil:
		n = pipe.Offer(head, shared, tail)
	case shared == nil:
		n, err = s.stream.WriteNow(head)
	default:
		n, err = s.stream.WritevNow(head, shared, tail)
	}
	s.stats.BytesOut.Add(int64(n))
	s.BytesOut.Add(int64(n))
	s.stats.Writes.Add(1)
	return n, err
}

// SendQueued empties Out, on the goroutine that Out.Put asks for. If a write fails, it closes Out and calls broken.
func (s *Socket) SendQueued(broken func()) {
	for left := s.Out.Next(); left != nil; left = s.Out.Next() {
		for len(left) > 0 {
			n, err := s.writeSome(left)
			s.stats.BytesOut.Add(int64(n))
			s.BytesOut.Add(int64(n))
			s.stats.Writes.Add(1)
			if err != nil {
				s.Out.NoteSent(min(len(left), n+SendBytesMax)) // TLS may have sent whole records before the error.
				s.Out.Close()
				broken()
				break
			}
			left = left[n:]
			s.Out.NoteSent(n)
			s.Out.NoteProgress()
		}
	}
}

// writeSome writes the start of b, and waits until that is at least one byte. Large writes cost much less for each
// byte, but a write that waits must be small, or a client that reads slowly would seem to have stalled.
func (s *Socket) writeSome(b []byte) (int, error) {
	// The stream of a proxy gains nothing, because its frames are small anyway.
	if len(b) > SendBytesMax && s.stream != nil && s.Stream == nil {
		if n, err := s.stream.WriteNow(b[:min(len(b), writeNowBytesMax)]); n > 0 || err != nil {
			return n, err
		}
	}
	return s.Conn.Write(b[:min(len(b), SendBytesMax)])
}
