// Package psync speaks the replica's side of Redis replication, up to the start of the data. An importer
// calls Dial, Psync and, for a full sync, Payload from one goroutine, and then parses Link.Reader itself. Other
// goroutines may send acknowledgements or close the link. The source is not trusted, so replies are limited in size.
package psync

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Link is a replica's connection to a Redis. One goroutine reads, and any may send. It closes when its context
// ends, because a silent source would otherwise block the reader.
type Link struct {
	Conn      net.Conn
	Reader    *bufio.Reader
	unhook    func() bool // detaches the link from its context
	psyncSent bool        // RequestFullSync has already sent PSYNC
	heard     atomic.Bool
}

const (
	// valkeyVersion is the newest Valkey whose dumps can be read. If a replica announces an older version or none,
	// Valkey uses an older format, and aborts the dump at the first value for which that has no type.
	valkeyVersion = "9.2.0"

	// ReplTimeout is how long a source may be silent. It equals Redis's default repl-timeout; Redis pings every ten
	// seconds.
	ReplTimeout = time.Minute

	// NoWrites is the value of min-replicas-to-write with which a cut-over fences its source. No Redis can satisfy it.
	NoWrites = "1000000"

	dialTimeout     = 5 * time.Second
	readBufferBytes = 64 << 10
	replyBytesMax   = 1 << 20
)

// Close closes the connection. It may be called twice.
func (l *Link) Close() error {
	l.unhook()
	if err := l.Conn.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// Heard reports whether any byte has been read since its last call. Any goroutine may call it.
func (l *Link) Heard() bool { return l.heard.Swap(false) }

// Options configure Dial.
type Options struct {
	Addr, User, Password string
	// DefaultAuth, if set, supplies credentials when Password is empty and the source requires one.
	DefaultAuth func() (user, password string)
	// TLS encrypts the connection. It requires TLSConfig.
	TLS       bool
	TLSConfig func(addr string) (*tls.Config, error)
	// ListeningPort is the port that the source lists for this replica.
	ListeningPort string
	// Received counts the bytes read. Required.
	Received *atomic.Int64
	// Network, if set, replaces TCP.
	Network network.Network
}

// Dial connects, authenticates and performs the REPLCONF handshake.
func Dial(ctx context.Context, o Options) (*Link, error) {
	d := net.Dialer{Timeout: dialTimeout, KeepAlive: 10 * time.Second}
	nc, err := network.Dial(ctx, o.Network, &d, o.Addr)
	if err != nil {
		return nil, err
	}
	if o.TLS {
		tc, err := startTLS(ctx, nc, o)
		if err != nil {
			return nil, errors.Join(err, nc.Close())
		}
		nc = tc
	}
	l := newLink(nc, nil)
	l.Reader = bufio.NewReaderSize(countingConn{nc, o.Received, &l.heard}, readBufferBytes)
	l.CloseWith(ctx)
	if err := l.authenticate(o); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	for _, words := range [][]string{
		{"REPLCONF", "listening-port", o.ListeningPort}, {"REPLCONF", "capa", "eof", "capa", "psync2"},
		{"REPLCONF", "version", valkeyVersion},
	} {
		// Older versions of Redis reject these options.
		if _, err := l.Do(words...); err != nil && !errors.As(err, new(ReplyError)) {
			return nil, errors.Join(err, l.Close())
		}
	}
	return l, nil
}

func startTLS(ctx context.Context, nc net.Conn, o Options) (net.Conn, error) {
	if o.TLSConfig == nil {
		return nil, errNoSourceTLS
	}
	conf, err := o.TLSConfig(o.Addr)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	tc := tls.Client(nc, conf)
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return tc, nil
}

var errNoSourceTLS = errors.New("this node is not configured for TLS to a source")

func (l *Link) authenticate(o Options) error {
	user, password := o.User, o.Password
	_, err := l.Do("PING")
	switch {
	case password != "":
	case err == nil || !strings.Contains(err.Error(), "NOAUTH") && !strings.Contains(err.Error(), "NOPERM"):
		return err
	case o.DefaultAuth != nil:
		user, password = o.DefaultAuth()
	}
	if password == "" {
		return err
	}
	words := []string{"AUTH", password}
	if user != "" {
		words = []string{"AUTH", user, password}
	}
	_, err = l.Do(words...)
	// A Redis whose AUTH is renamed repeats the arguments, and the error ends up in the log and in INFO.
	if refusal, ok := errors.AsType[ReplyError](err); ok {
		text, _, _ := strings.Cut(string(refusal), ", with args beginning with")
		return ReplyError(text)
	}
	return err
}

// Send writes raw text to the source.
func (l *Link) Send(text string) error {
	if err := l.Conn.SetWriteDeadline(time.Now().Add(dialTimeout)); err != nil {
		return err
	}
	_, err := l.Conn.Write([]byte(text))
	return err
}

// SendCommand sends a command without reading a reply.
func (l *Link) SendCommand(words ...string) error {
	return l.Send(string(respclient.AppendCommand(nil, words...)))
}

// readLine returns the next non-empty line. The source sends empty ones as keepalives.
func (l *Link) readLine() (string, error) {
	for {
		if err := l.Conn.SetReadDeadline(time.Now().Add(ReplTimeout)); err != nil {
			return "", err
		}
		b, err := l.Reader.ReadSlice('\n')
		if err != nil {
			return "", fmt.Errorf("read from the source: %w", err)
		}
		if text := strings.TrimRight(string(b), "\r\n"); text != "" {
			return text, nil
		}
	}
}

// Do sends a command and returns its status or bulk string reply.
func (l *Link) Do(words ...string) (string, error) {
	if err := l.SendCommand(words...); err != nil {
		return "", err
	}
	return l.readReply()
}

// DoFlat is Do for a reply of nested arrays, whose scalars it returns.
func (l *Link) DoFlat(words ...string) (scalars []string, err error) {
	const elementsMax = 4096
	if err := l.SendCommand(words...); err != nil {
		return nil, err
	}
	for read, announced := 0, 1; read < announced; read++ {
		mark, _ := l.Reader.Peek(1) // readReply gets the same error.
		isArray := string(mark) == "*"
		text, err := l.readReply()
		if err != nil {
			return nil, err
		}
		if !isArray {
			scalars = append(scalars, text)
			continue
		}
		n, err := strconv.Atoi(text)
		if err != nil || n > elementsMax-announced {
			return nil, fmt.Errorf("%w: an array of %.64q elements", ErrProtocol, text)
		}
		announced += max(n, 0)
	}
	return scalars, nil
}

func (l *Link) readReply() (string, error) {
	text, err := l.readLine()
	switch {
	case err != nil:
		return "", err
	case text[0] == '-':
		return "", ReplyError(text[1:])
	case text[0] != '$':
		return text[1:], nil
	}
	n, err := strconv.Atoi(text[1:])
	if err != nil || n < 0 || n > replyBytesMax {
		return "", fmt.Errorf("%w: %.64q", ErrProtocol, text)
	}
	b := make([]byte, n+2)
	if _, err := io.ReadFull(l.Reader, b); err != nil {
		return "", err
	}
	return string(b[:n]), nil
}

// CheckSource refuses a server that is not a standalone Redis with a complete data set.
func (l *Link) CheckSource() error {
	info, err := l.Do("INFO")
	switch {
	case errors.As(err, new(ReplyError)):
		return nil // the user may run PSYNC but not INFO
	case err != nil:
		return err
	case strings.Contains(info, "redoubt_version:"):
		return errors.New("it is a node of a Redoubt cluster; only a Redis can be imported. To join that cluster, " +
			"give this node replicaof and masterauth in its settings, and restart it: see docs/start/TWO_SERVERS.md")
	case strings.Contains(info, "cluster_enabled:1"):
		return errors.New("it is a node of a Redis Cluster, which has only part of the data; use redoubt import, which must be able to reach all masters")
	case strings.Contains(info, "redis_mode:sentinel"):
		return errors.New("it is a Sentinel, which has no data; name the master that it watches")
	}
	return nil
}

// PsyncReply describes a full or partial resynchronization.
type PsyncReply struct {
	Full   bool
	ReplID string
	Offset int64
}

// Psync requests the stream after offset, or a full sync if replID is empty.
func (l *Link) Psync(replID string, offset int64) (a PsyncReply, err error) {
	words := []string{"PSYNC", "?", "-1"}
	if replID != "" {
		words = []string{"PSYNC", replID, strconv.FormatInt(offset+1, 10)}
	}
	if !l.psyncSent {
		err = l.SendCommand(words...)
	}
	l.psyncSent = false
	text := ""
	if err == nil {
		text, err = l.readReply()
	}
	if err != nil {
		return a, err
	}
	f := strings.Fields(text)
	switch {
	case len(f) == 3 && f[0] == "FULLRESYNC":
		a = PsyncReply{Full: true, ReplID: f[1]}
		a.Offset, err = strconv.ParseInt(f[2], 10, 64)
	case len(f) >= 1 && f[0] == "CONTINUE" && replID != "":
		a = PsyncReply{ReplID: replID, Offset: offset}
		if len(f) > 1 {
			a.ReplID = f[1]
		}
	default:
		err = fmt.Errorf("%w: PSYNC: %.100q", ErrProtocol, text)
	}
	return a, err
}

// Payload starts reading the dump of a full sync, which either has a known size or ends with mark.
func (l *Link) Payload() (src io.Reader, size int64, mark string, err error) {
	text, err := l.readLine()
	if err != nil {
		return nil, 0, "", err
	}
	if mark, ok := strings.CutPrefix(text, "$EOF:"); ok && mark != "" {
		return l.Reader, 0, mark, nil
	}
	if text[0] == '-' {
		return nil, 0, "", ReplyError(text[1:])
	}
	size, err = strconv.ParseInt(strings.TrimPrefix(text, "$"), 10, 64)
	if err != nil || size < 0 {
		return nil, 0, "", fmt.Errorf("%w: %.100q at the start of the dump", ErrProtocol, text)
	}
	return io.LimitReader(l.Reader, size), size, "", nil
}

func newLink(nc net.Conn, rd *bufio.Reader) *Link {
	return &Link{Conn: nc, Reader: rd, unhook: func() bool { return true }}
}

// RequestFullSync sends PSYNC for all data and returns once the source has not refused. The next call of Psync reads
// the reply.
func (l *Link) RequestFullSync() error {
	if err := l.SendCommand("PSYNC", "?", "-1"); err != nil {
		return err
	}
	if err := l.Conn.SetReadDeadline(time.Now().Add(refusalTimeout)); err != nil {
		return err
	}
	first, err := l.Reader.Peek(1)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
	case err != nil:
		return fmt.Errorf("read from the source: %w", err)
	case first[0] == '-':
		_, err := l.readReply()
		refusal, ok := errors.AsType[ReplyError](err)
		if ok && (strings.Contains(string(refusal), "unknown command") || strings.HasPrefix(string(refusal), "NOPERM")) {
			return noPsyncError(refusal)
		}
		return err
	}
	l.psyncSent = true
	return nil
}

// CloseWith closes the link when ctx ends. It replaces any earlier context.
func (l *Link) CloseWith(ctx context.Context) {
	l.unhook()
	l.unhook = context.AfterFunc(ctx, func() { _ = l.Conn.Close() })
}

// refusalTimeout is how long a source may take to refuse PSYNC. One that accepts sends a newline every second until its
// dump begins.
const refusalTimeout = 2 * time.Second

// noPsyncError means that the source does not allow replicas, which is common with managed services.
type noPsyncError string

// IsNoPsync reports whether RequestFullSync failed because the source does not allow replicas.
func IsNoPsync(err error) bool { return errors.As(err, new(noPsyncError)) }

// Error implements error.
func (e noPsyncError) Error() string {
	return "it does not allow replication (PSYNC: " + string(e) + "); redoubt import copies such a source by SCAN and DUMP"
}

// Code returns the error code that clients see.
func (noPsyncError) Code() string { return "NOPSYNC" }

// ErrProtocol means that the source sent something that is not valid in the replication protocol.
var ErrProtocol = errors.New("invalid replication data from the source")

// ReplyError is an error reply from the source.
type ReplyError string

func (e ReplyError) Error() string { return "the source refuses: " + string(e) }

// countingConn counts the bytes read from a connection.
type countingConn struct {
	net.Conn
	received *atomic.Int64
	heard    *atomic.Bool
}

// Read implements io.Reader.
func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	if n > 0 {
		c.heard.Store(true)
	}
	return n, err
}
