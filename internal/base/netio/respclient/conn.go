// Package respclient is a small RESP2 and RESP3 client for the CLI, for nodes that call other servers, and for tests.
// It preserves the wire type of replies and can send arbitrary bytes. It shares no code with the server's parser and
// writer, so one bug cannot hide on both sides.
//
// One goroutine at a time may send on a Conn, and one may receive. Close may be called from any. No call waits longer
// than Timeout without progress.
package respclient

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"time"
)

const (
	// TimeoutDefault bounds each call.
	TimeoutDefault = 10 * time.Second
	// These bound a string's length, the queued push messages, the nesting of aggregates and a line's length.
	bulkBytesMax = 1 << 30
	pushesMax    = 1 << 16
	depthMax     = 32
	lineBytesMax = 64 << 10
	// elemsHint bounds the capacity allocated for an aggregate before its elements arrive.
	elemsHint = 1024
	// progressBytes is how much must pass for the timeout to begin anew. With less, a peer could hold a call for days.
	progressBytes = 64 << 10
)

// ErrProtocol is returned for invalid RESP. The connection is unusable afterwards.
var ErrProtocol = errors.New("respclient: malformed reply")

// Conn is a connection.
type Conn struct {
	// Timeout bounds each call, and begins anew with every 64 KiB, because a slow link is not a silent one. Zero means
	// TimeoutDefault.
	Timeout time.Duration

	nc     net.Conn
	rd     *bufio.Reader
	buf    []byte
	pushes []Value
	// received counts the bytes since the read deadline was set.
	received int
	// deadlineDue is set while the read deadline is still that of an earlier call.
	deadlineDue bool
	// room is memory for the elements of aggregates, which the caller of ReceiveNextInto has lent.
	room []Value
}

// Dial connects to a server's RESP address.
func Dial(addr string) (*Conn, error) {
	nc, err := net.DialTimeout("tcp", addr, TimeoutDefault)
	if err != nil {
		return nil, fmt.Errorf("respclient: %w", err)
	}
	return NewConn(nc), nil
}

// NewConn wraps an existing connection and takes ownership of it.
func NewConn(nc net.Conn) *Conn {
	c := &Conn{nc: nc}
	c.rd = bufio.NewReaderSize(progressReader{c}, lineBytesMax)
	return c
}

// Close closes the connection. It may be called twice.
func (c *Conn) Close() error {
	if err := c.nc.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("respclient: %w", err)
	}
	return nil
}

// Do sends a command and returns its reply. Push messages that arrive first are queued for Pushes. An error reply is
// returned as a Value, not as an error.
func (c *Conn) Do(args ...string) (Value, error) {
	if err := c.Send(args...); err != nil {
		return Value{}, err
	}
	for {
		v, err := c.Receive()
		if err != nil || v.Kind != Push {
			return v, err
		}
		if len(c.pushes) == pushesMax {
			return Value{}, fmt.Errorf("respclient: more than %d push messages", pushesMax)
		}
		c.pushes = append(c.pushes, v)
	}
}

// Pushes returns and clears the push messages queued by Do.
func (c *Conn) Pushes() []Value {
	p := c.pushes
	c.pushes = nil
	return p
}

// Send sends a command without waiting for a reply.
func (c *Conn) Send(args ...string) error {
	c.buf = AppendCommand(c.buf[:0], args...)
	return c.SendRaw(c.buf)
}

// SendRaw sends bytes as they are.
func (c *Conn) SendRaw(b []byte) error {
	for piece := range slices.Chunk(b, progressBytes) {
		if err := c.nc.SetWriteDeadline(c.deadline()); err != nil {
			return fmt.Errorf("respclient: %w", err)
		}
		if _, err := c.nc.Write(piece); err != nil {
			return fmt.Errorf("respclient: %w", err)
		}
	}
	return nil
}

// Receive returns the next reply or push message.
func (c *Conn) Receive() (Value, error) {
	if err := c.renewReadDeadline(); err != nil {
		return Value{}, fmt.Errorf("respclient: %w", err)
	}
	return c.value(0)
}

// ReceiveNext is Receive for the replies of a pipeline. It sets the deadline only if it has to wait, which for a small
// reply costs more than all the rest.
func (c *Conn) ReceiveNext() (Value, error) {
	c.deadlineDue = true
	return c.value(0)
}

// ReceiveNextInto is ReceiveNext, but keeps the elements of aggregates in room as far as they fit. It returns the part
// of room that is still free.
func (c *Conn) ReceiveNextInto(room []Value) (v Value, free []Value, err error) {
	c.room = room
	v, err = c.ReceiveNext()
	free = c.room
	c.room = nil
	return v, free, err
}

// SkipOK discards the next reply if it is a buffered OK. It never blocks and is much cheaper than Receive.
func (c *Conn) SkipOK() bool {
	const ok = "+OK\r\n"
	if b, _ := c.rd.Peek(min(len(ok), c.rd.Buffered())); string(b) != ok {
		return false
	}
	_, _ = c.rd.Discard(len(ok))
	return true
}

// ReceiveLine returns the next line without its CRLF. It bounds memory use for an untrusted peer that should reply with
// a status or an error.
func (c *Conn) ReceiveLine() (string, error) {
	if err := c.renewReadDeadline(); err != nil {
		return "", fmt.Errorf("respclient: %w", err)
	}
	line, err := c.line()
	return string(line), err
}

// Read implements io.Reader for the raw bytes after the last reply, such as an RDB payload.
func (c *Conn) Read(p []byte) (int, error) {
	if err := c.renewReadDeadline(); err != nil {
		return 0, fmt.Errorf("respclient: %w", err)
	}
	return c.rd.Read(p)
}

// progressReader reads the socket, and renews its deadline while a long reply keeps arriving.
type progressReader struct{ conn *Conn }

// Read implements io.Reader.
func (r progressReader) Read(p []byte) (int, error) {
	c := r.conn
	if c.deadlineDue {
		if err := c.renewReadDeadline(); err != nil {
			return 0, err
		}
	}
	n, err := c.nc.Read(p)
	c.received += n
	if c.received >= progressBytes {
		_ = c.renewReadDeadline() // It fails only on a closed connection, which the next read reports.
	}
	return n, err
}

func (c *Conn) renewReadDeadline() error {
	c.received = 0
	c.deadlineDue = false
	return c.nc.SetReadDeadline(c.deadline())
}

func (c *Conn) deadline() time.Time {
	if c.Timeout > 0 {
		return time.Now().Add(c.Timeout)
	}
	return time.Now().Add(TimeoutDefault)
}

// AppendCommand encodes a command as clients send it.
func AppendCommand[T string | []byte](dst []byte, args ...T) []byte {
	dst = append(dst, '*')
	dst = strconv.AppendInt(dst, int64(len(args)), 10)
	dst = append(dst, "\r\n"...)
	for _, a := range args {
		dst = append(dst, '$')
		dst = strconv.AppendInt(dst, int64(len(a)), 10)
		dst = append(dst, "\r\n"...)
		dst = append(dst, a...)
		dst = append(dst, "\r\n"...)
	}
	return dst
}

func malformed(format string, a ...any) error {
	return fmt.Errorf("%w: %s", ErrProtocol, fmt.Sprintf(format, a...))
}

// line returns bytes that are valid until the next read.
func (c *Conn) line() ([]byte, error) {
	b, err := c.rd.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil, malformed("line of more than %d bytes", lineBytesMax)
	}
	if err != nil {
		return nil, fmt.Errorf("respclient: %w", err)
	}
	if len(b) < 3 || b[len(b)-2] != '\r' {
		return nil, malformed("line %q", b)
	}
	return b[:len(b)-2], nil
}

func (c *Conn) value(depth int) (Value, error) {
	line, err := c.line()
	if err != nil {
		return Value{}, err
	}
	v := Value{Kind: Kind(line[0])}
	text := line[1:]
	switch v.Kind {
	case Simple, Error, Double, BigNumber:
		v.Str = string(text)
		return v, nil
	case Null:
		return Value{Kind: Null}, nil
	case Bool:
		if string(text) != "t" && string(text) != "f" {
			return v, malformed("boolean %q", line)
		}
		if string(text) == "t" {
			v.Int = 1
		}
		return v, nil
	}
	if v.Int, err = strconv.ParseInt(string(text), 10, 64); err != nil {
		return v, malformed("line %q", line)
	}
	switch v.Kind {
	case Int:
		return v, nil
	case Bulk, Verbatim:
		return c.bulk(v)
	case Array, Map, Set, Push, '|':
		return c.aggregate(v, depth)
	}
	return v, malformed("line %q", line)
}

func (c *Conn) bulk(v Value) (Value, error) {
	n := v.Int
	v.Int = 0
	if n == -1 && v.Kind == Bulk {
		return Value{Kind: Null}, nil
	}
	if n < 0 || n > bulkBytesMax {
		return v, malformed("length %d", n)
	}
	b, err := c.take(int(n) + 2)
	if err != nil {
		return v, fmt.Errorf("respclient: %w", err)
	}
	if b[n] != '\r' || b[n+1] != '\n' {
		return v, malformed("bulk without its end")
	}
	v.Str = string(b[:n])
	if v.Kind == Verbatim {
		if n < 4 || v.Str[3] != ':' {
			return v, malformed("verbatim %q", v.Str)
		}
		v.Format, v.Str = v.Str[:3], v.Str[4:]
	}
	return v, nil
}

// take returns the next n bytes, which are valid until the next read. It allocates only for bytes that have arrived.
func (c *Conn) take(n int) ([]byte, error) {
	if n <= c.rd.Buffered() {
		b, _ := c.rd.Peek(n) // Buffered bytes cannot fail.
		_, err := c.rd.Discard(n)
		return b, err
	}
	b, err := io.ReadAll(io.LimitReader(c.rd, int64(n)))
	if err == nil && len(b) < n {
		err = io.ErrUnexpectedEOF
	}
	return b, err
}

// aggregate reads elements. An attribute ('|') is dropped: the value that it describes follows.
func (c *Conn) aggregate(v Value, depth int) (Value, error) {
	n := v.Int
	v.Int = 0
	if n == -1 && v.Kind == Array {
		return Value{Kind: NullArray}, nil
	}
	if v.Kind == Map || v.Kind == '|' {
		n *= 2
	}
	if n < 0 || depth == depthMax {
		return v, malformed("aggregate of %d elements at depth %d", n, depth)
	}
	if n > 0 && n <= int64(len(c.room)) {
		v.Elems = c.room[:0:n]
		c.room = c.room[n:]
	} else {
		v.Elems = make([]Value, 0, min(n, elemsHint))
	}
	for ; n > 0; n-- {
		e, err := c.value(depth + 1)
		if err != nil {
			return v, err
		}
		v.Elems = append(v.Elems, e)
	}
	if v.Kind == '|' {
		return c.value(depth)
	}
	return v, nil
}

// RestoreName is the name by which a cluster that awaits a restore knows the connections of "redoubt restore". It
// guards against accidents and is no secret: the user's permissions apply as always.
const RestoreName = "redoubt-restore"
