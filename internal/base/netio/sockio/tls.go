package sockio

import (
	"bytes"
	"context"
	"crypto/tls"
	"net"
	"sync"
)

// UnderTLS prepares a socket for tls.Client or tls.Server, so that Wrap can make a Stream of their result. It returns
// any other connection unchanged.
func UnderTLS(c net.Conn) net.Conn {
	if s, ok := Wrap(c).(*plainStream); ok {
		return &recordConn{Conn: c, socket: s}
	}
	return c
}

// Handshake completes TLS on what Wrap has returned for a *tls.Conn. It must succeed before the first read or write.
func Handshake(ctx context.Context, c net.Conn) (tls.ConnectionState, error) {
	if s, ok := c.(*tlsStream); ok {
		state, err := Handshake(ctx, s.secure)
		s.records.handshake.Load().finish()
		s.records.collecting.Store(err == nil)
		// Nothing answers the last message of TLS 1.3. A client without TCP_NODELAY keeps its first command until that
		// message is acknowledged, which TCP would put off for 40 ms.
		s.records.socket.acknowledgeNow()
		return state, err
	}
	secure := c.(*tls.Conn)
	err := secure.HandshakeContext(ctx)
	return secure.ConnectionState(), err
}

const (
	// sealBytesMax is how much is encrypted for one system call, and so how much a slow peer leaves in unsent.
	sealBytesMax = 64 << 10
	// recordBytesMax is the size of the largest TLS record.
	recordBytesMax = 5 + 18<<10
)

// tlsStream is a Stream with TLS.
type tlsStream struct {
	net.Conn // the socket, for addresses and deadlines
	secure   *tls.Conn
	records  *recordConn
	in       tlsInput

	writing sync.Mutex
	// unsent holds the records that the socket has not accepted, or is nil. The last byte that went into them has been
	// reported as not written, so the caller comes back with it, as it does after a short write to a plain socket.
	unsent *bytes.Buffer
}

var _ Stream = (*tlsStream)(nil)

func (s *tlsStream) Write(b []byte) (int, error)    { return s.write((*plainStream).Write, b) }
func (s *tlsStream) WriteNow(b []byte) (int, error) { return s.write((*plainStream).WriteNow, b) }

func (s *tlsStream) WritevNow(buffers ...[]byte) (int, error) {
	return s.write((*plainStream).WriteNow, buffers...)
}

// sender writes to a socket, with or without waiting.
type sender func(*plainStream, []byte) (int, error)

func (s *tlsStream) write(send sender, buffers ...[]byte) (n int, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	total := 0
	for _, b := range buffers {
		total += len(b)
	}
	for n < total {
		sealed := 1 // This is the byte that stands for unsent.
		if s.unsent == nil {
			sealed = min(total-n, sealBytesMax)
			if err := s.seal(buffers, n, n+sealed); err != nil {
				return n, err
			}
		}
		n += sealed
		if err := s.flush(send); s.unsent != nil {
			return n - 1, err
		}
	}
	return n, nil
}

// seal encrypts a range of the concatenated buffers into unsent.
func (s *tlsStream) seal(buffers [][]byte, from, to int) error {
	for _, b := range buffers {
		if from < len(b) && to > 0 {
			if _, err := s.secure.Write(b[max(from, 0):min(to, len(b))]); err != nil {
				return err
			}
		}
		from -= len(b)
		to -= len(b)
	}
	s.unsent = s.records.take()
	return nil
}

func (s *tlsStream) flush(send sender) error {
	if s.unsent == nil {
		return nil
	}
	n, err := send(s.records.socket, s.unsent.Bytes())
	s.unsent.Next(n)
	if s.unsent.Len() == 0 {
		s.unsent.Reset()
		recordBuffers.Put(s.unsent)
		s.unsent = nil
	}
	return err
}

// notifyClose sends the closing alert, unless that would have to wait, or would pass off a cut stream as whole.
func (s *tlsStream) notifyClose() {
	if !s.records.collecting.Load() || !s.writing.TryLock() {
		return
	}
	defer s.writing.Unlock()
	if s.unsent != nil {
		return
	}
	_ = s.secure.CloseWrite()
	if alerts := s.records.take(); alerts != nil {
		_, _ = s.records.socket.WriteNow(alerts.Bytes())
	}
}

func (s *tlsStream) CloseWrite() error {
	s.notifyClose()
	return s.records.socket.CloseWrite()
}

func (s *tlsStream) Close() error {
	s.notifyClose()
	return s.records.Close()
}

func (s *tlsStream) NetConn() net.Conn { return s.Conn }
