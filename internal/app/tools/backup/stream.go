package backup

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	// firstChunkTimeout is long, because the node may have to catch up, or wait for a script, before its snapshot.
	firstChunkTimeout = time.Minute
	// chunkTimeout bounds the silence after that. The node gives priority to its clients, but only by short pauses.
	chunkTimeout = clusterclient.ReplyTimeout
)

// dialUntilDone connects to a node. The connection is closed when ctx ends.
func dialUntilDone(ctx context.Context, addr string, o clusterclient.Options) (*respclient.Conn, error) {
	c, err := clusterclient.Dial(ctx, addr, o)
	if err == nil {
		context.AfterFunc(ctx, func() { _ = c.Close() })
	}
	return c, err
}

// stream reads one node's backup. The first Read requests it, so that several can connect first and start together.
//
// A node that has just transferred its leadership disconnects its clients. So the stream connects again if it is
// disconnected ahead of the backup's first chunk. After that chunk a new connection would not help, because a new
// request starts another backup.
type stream struct {
	dial      func() (*respclient.Conn, error)
	conn      *respclient.Conn
	addr      string
	requested bool
	chunk     string // the unread rest of the last reply
	size      int64
	err       error
}

// dialStream connects to a node. The connection is closed when ctx ends.
func dialStream(ctx context.Context, addr string, o clusterclient.Options) (*stream, error) {
	s := &stream{addr: addr, dial: func() (*respclient.Conn, error) { return dialUntilDone(ctx, addr, o) }}
	if err := clusterclient.OutlastDisconnects(s.connect); err != nil {
		return nil, fmt.Errorf("node at %s: %w", addr, err)
	}
	return s, nil
}

// connect dials the node unless the stream has a connection.
func (s *stream) connect() (err error) {
	if s.conn == nil {
		s.conn, err = s.dial()
	}
	return err
}

// Read implements io.Reader.
func (s *stream) Read(p []byte) (int, error) {
	switch {
	case !s.requested:
		s.requested = true
		s.chunk, s.err = s.chunkOf(s.request())
	case s.chunk == "" && s.err == nil:
		s.conn.Timeout = chunkTimeout
		s.chunk, s.err = s.chunkOf(s.conn.Receive())
	}
	n := copy(p, s.chunk)
	s.chunk, s.size = s.chunk[n:], s.size+int64(n)
	return n, s.err
}

// request asks for the backup, and returns the node's first reply.
func (s *stream) request() (first respclient.Value, err error) {
	err = clusterclient.OutlastDisconnects(func() error {
		if err := s.connect(); err != nil {
			return err
		}
		s.conn.Timeout = firstChunkTimeout
		if first, err = s.conn.Do("REDOUBT", "BACKUP"); err != nil {
			s.conn = nil // The end of the context closes the connection.
		}
		return err
	})
	return first, err
}

// chunkOf returns the chunk in a reply. An empty chunk marks the end.
func (s *stream) chunkOf(v respclient.Value, err error) (string, error) {
	switch {
	case err != nil: // It is not wrapped, because readers would take an io.EOF for the regular end.
		return "", fmt.Errorf("node at %s: the backup was cut off after %d bytes: %s", s.addr, s.size, err.Error())
	case v.IsError():
		return "", fmt.Errorf("node at %s: %w", s.addr, clusterclient.NodeError(v))
	case v.Str == "":
		return "", io.EOF
	default:
		return v.Str, nil
	}
}

// explain replaces a parser's error with the failure of the stream that caused it.
func (s *stream) explain(err error) error {
	if err != nil && s.err != nil && s.err != io.EOF {
		return s.err
	}
	return err
}
