package resp

import (
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/sockio"
	"github.com/redoubtdb/redoubt/resp/netpoll"
	"github.com/redoubtdb/redoubt/resp/stats"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// nextCommand waits for a command, for at most the idle timeout, and sends pushes meanwhile.
func (c *conn) nextCommand() ([][]byte, error) {
	for {
		if !c.sendDuePushes() {
			return nil, errClosing
		}
		deadline, ready := c.awaitInput()
		switch {
		case c.finished():
			return nil, errClosing
		case !ready:
			continue
		}
		args, err := c.rd.Next()
		c.reading.Store(false)
		if err == wire.ErrThrottled {
			if !c.awaitInputMemory() {
				return nil, errClosing
			}
			continue
		}
		if err == nil && !c.sendPushes() { // These pushes predate the command.
			return nil, errClosing
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return args, err
		}
		if c.Shared.Closing.Load() && !c.pushes.Waiting.Load() {
			return nil, errClosing
		}
		if !deadline.IsZero() && !time.Now().Before(deadline) && !c.out.Active.Load() {
			return nil, err
		}
		// It was woken for pushes.
	}
}

// awaitInput prepares to wait for input until the deadline, which is zero if there is no idle timeout. ready is false
// if pushes are due, because their wake-up may have been missed.
func (c *conn) awaitInput() (deadline time.Time, ready bool) {
	if c.rd.Buffered() {
		return deadline, true
	}
	if t := c.srv.live.timeout.Duration(); t > 0 && !c.ReceivesPushes() {
		deadline = time.Now().Add(t)
	}
	_ = c.nc.SetReadDeadline(deadline)
	c.updateReaderLimits()
	c.restInput()
	c.publishBuffers()
	c.reading.Store(true)
	return deadline, !c.pushesDue()
}

var errClosing = errors.New("resp: the server closes this connection")

// updateReaderLimits applies the current settings to the Reader.
func (c *conn) updateReaderLimits() {
	bulk, query := c.srv.live.bulkMax.Int(), c.srv.live.queryMax.Int()
	if bulk == c.bulkMax && query == c.queryMax {
		return
	}
	c.bulkMax, c.queryMax = bulk, query
	c.rd.SetLimits(&wire.Limits{BulkBytesMax: bulk, QueryBufferMax: query, MemoryMax: c.srv.requestBytesMax})
}

// wakeReader interrupts the read of the connection's goroutine. If that has just returned, the next read may wake
// spuriously.
func (c *conn) wakeReader() { _ = c.nc.SetReadDeadline(time.Unix(1, 0)) }

// input is the source of a connection's Reader. It counts reads and bytes for INFO.
type input struct {
	nc    net.Conn
	stats *stats.Counters
	// raw is set in an event loop, and makes reads non-blocking. drained is set once the socket is empty, which a short
	// read normally proves. toEnd is set after a hang-up, when reading must go on until EOF.
	raw            syscall.RawConn
	drained, toEnd bool
	// ahead holds input that was read while the client was backpressured.
	ahead []byte
}

func (in *input) Read(p []byte) (n int, err error) {
	switch {
	case len(in.ahead) > 0:
		n = copy(p, in.ahead)
		if in.ahead = in.ahead[n:]; len(in.ahead) == 0 {
			in.ahead = nil
		}
		return n, nil
	case in.raw == nil:
		n, err = in.nc.Read(p)
	case in.drained:
		return 0, sockio.ErrWouldBlock
	default:
		if n, err = sockio.ReadNow(in.raw, p); err == nil && n == 0 {
			err = io.EOF
		}
		in.drained = err == sockio.ErrWouldBlock || (n < len(p) && !in.toEnd)
	}
	in.stats.Reads.Add(1)
	in.stats.BytesIn.Add(int64(n))
	return n, err
}

// aheadBytesMax limits input.ahead.
const aheadBytesMax = 1 << 20

// readAhead buffers the input that has arrived. It returns false if there is too much, or if the amount is unknown.
func (in *input) readAhead(sock syscall.RawConn) (all bool) {
	for len(in.ahead) < aheadBytesMax {
		arrived := netpoll.Unread(sock)
		if arrived <= 0 {
			return arrived == 0
		}
		in.ahead = slices.Grow(in.ahead, min(arrived, aheadBytesMax))
		n, err, room := 0, error(nil), in.ahead[len(in.ahead):cap(in.ahead)]
		if in.raw != nil {
			n, err = sockio.ReadNow(in.raw, room)
		} else {
			_ = in.nc.SetReadDeadline(time.Now().Add(stallTime)) // The TLS record may be incomplete.
			n, err = in.nc.Read(room)
		}
		in.ahead = in.ahead[:len(in.ahead)+n]
		in.stats.Reads.Add(1)
		in.stats.BytesIn.Add(int64(n))
		if err != nil {
			return true // If the connection is broken, the sender will notice.
		}
	}
	return false
}
