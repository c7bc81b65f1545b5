package main

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	historySuffix = ".history.gz"
	// historyBytesMax limits the history of one workload before compression, which shrinks it about tenfold.
	historyBytesMax = 1 << 30
)

// history logs the traffic of one workload's connections. Each line has the seconds since the start, the connection
// number, "<" for received or ">" for sent, and the bytes.
type history struct {
	started time.Time
	connect dialer

	mu    sync.Mutex // guards what follows
	file  *os.File
	zip   *gzip.Writer
	line  []byte
	bytes int
	conns int
	err   error // the first error, after which nothing is written
}

type dialer func(ctx context.Context, addr string) (net.Conn, error)

func newHistory(dir, workload string, started time.Time, connect dialer) (*history, error) {
	f, err := os.Create(filepath.Join(dir, workload+historySuffix))
	if err != nil {
		return nil, err
	}
	zip, err := gzip.NewWriterLevel(f, gzip.BestSpeed)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &history{started: started, connect: connect, file: f, zip: zip}, nil
}

// dial opens a connection whose traffic is logged.
func (h *history) dial(ctx context.Context, addr string) (net.Conn, error) {
	nc, err := h.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	h.conns++
	c := &recordedConn{Conn: nc, h: h, number: h.conns}
	h.mu.Unlock()
	c.h.record(c.number, "to", []byte(addr))
	return c, nil
}

func (h *history) record(conn int, what string, b []byte) {
	at := time.Since(h.started)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err != nil || h.bytes >= historyBytesMax {
		return
	}
	h.line = fmt.Appendf(h.line[:0], "%.6f #%d %s %q\n", at.Seconds(), conn, what, b)
	_, h.err = h.zip.Write(h.line)
	h.bytes += len(h.line)
}

// close closes the file and returns an error if the history is incomplete.
func (h *history) close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.err == nil && h.bytes >= historyBytesMax {
		h.err = fmt.Errorf("%s ends after %d bytes", h.file.Name(), h.bytes)
	}
	return errors.Join(h.err, h.zip.Close(), h.file.Close())
}

// recordedConn is a connection that logs its traffic.
type recordedConn struct {
	net.Conn
	h      *history
	number int
}

func (c *recordedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.h.record(c.number, "<", b[:n])
	}
	if err != nil {
		c.h.record(c.number, "end", []byte(err.Error()))
	}
	return n, err
}

func (c *recordedConn) Write(b []byte) (int, error) {
	c.h.record(c.number, ">", b) // Log first, so that the request precedes its reply.
	return c.Conn.Write(b)
}

// CloseWrite half-closes the connection.
func (c *recordedConn) CloseWrite() error {
	c.h.record(c.number, "end", []byte("of what the client sends"))
	half, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok {
		return errors.ErrUnsupported
	}
	return half.CloseWrite()
}
