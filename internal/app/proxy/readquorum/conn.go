package readquorum

import (
	"context"
	"net"
	"sync"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
)

// answerBytesMax is far more than a link.TermReply takes.
const answerBytesMax = 4 << 10

var termCommand = respclient.AppendCommand(nil, "REDOUBT", "LINK", "TERM")

// conn carries questions to a voter, and its answers back in the same order. It closes on anything unusual.
type conn struct {
	nc    net.Conn
	ctx   context.Context
	close context.CancelFunc
	take  func(from *conn, answer []byte)
	// stopPolling is nil unless an event loop reads. Otherwise run reads, and writes a question for each of unsent.
	stopPolling func()
	unsent      chan struct{}
	// input has the beginning of the next answer, and belongs to the reader.
	input []byte
}

func openConn(ctx context.Context, nc net.Conn, poll func(net.Conn, func(bool)) func(), take func(*conn, []byte)) *conn {
	c := &conn{nc: nc, take: take, unsent: make(chan struct{}, roundsMax+1), input: make([]byte, 0, answerBytesMax)}
	c.ctx, c.close = context.WithCancel(ctx)
	c.stopPolling = poll(nc, c.onReadable)
	return c
}

// run returns when the connection is closed.
func (c *conn) run() {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer c.nc.Close()
	if c.stopPolling != nil {
		defer c.stopPolling()
	} else {
		wg.Go(c.readAlone)
		wg.Go(c.writeAlone)
	}
	<-c.ctx.Done()
}

// ask does not block. After a failure it sends nothing more, or the answers would no longer match the questions.
func (c *conn) ask() {
	if c.ctx.Err() != nil {
		return
	}
	if c.stopPolling != nil {
		if n, _ := c.nc.(sockio.Stream).WriteNow(termCommand); n < len(termCommand) {
			c.close()
		}
		return
	}
	select {
	case c.unsent <- struct{}{}:
	default:
		c.close()
	}
}

func (c *conn) writeAlone() {
	for c.ctx.Err() == nil {
		select {
		case <-c.unsent:
			if _, err := c.nc.Write(termCommand); err != nil {
				c.close()
			}
		case <-c.ctx.Done():
		}
	}
}

func (c *conn) readAlone() {
	for c.ctx.Err() == nil {
		c.received(c.nc.Read(c.input[len(c.input):cap(c.input)]))
	}
}

func (c *conn) onReadable(peerClosed bool) {
	for c.ctx.Err() == nil {
		n, drained, err := c.nc.(sockio.Stream).ReadNow(c.input[len(c.input):cap(c.input)])
		if err != sockio.ErrWouldBlock {
			c.received(n, err)
		}
		if drained {
			break
		}
	}
	if peerClosed {
		c.close()
	}
}

// received takes n more bytes of input. An answer is a bulk string of JSON. Any other reply counts as an empty answer,
// which agrees with nothing.
func (c *conn) received(n int, readErr error) {
	rest := c.input[:len(c.input)+n]
	var scanner respscan.Scanner
	size, err := scanner.Scan(rest)
	for ; err == nil; size, err = scanner.Scan(rest) {
		answer, _, _ := respscan.BulkAt(rest, 0)
		c.take(c, answer)
		rest = rest[size:]
	}
	c.input = append(c.input[:0], rest...)
	if readErr != nil || err != respscan.ErrIncomplete || len(c.input) == cap(c.input) {
		c.close()
	}
}
