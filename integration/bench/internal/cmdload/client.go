package cmdload

import (
	"errors"
	"regexp"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
)

const (
	// silenceMax is how long a connection waits for input. A subscriber gets none while other servers are measured.
	silenceMax   = 10 * time.Minute
	readBytesMin = 16 << 10
)

var streamID = regexp.MustCompile(`^\d+-\d+$`)

// client is a connection that only scans its replies. Decoding them would take more of the shared cores than the server
// needs to write them.
type client struct {
	encoder
	conn     *respclient.Conn
	needsIDs bool
	replies  []byte // of the last round trip; the encoder's ids point into them
}

func dial(addr string) (*respclient.Conn, error) {
	conn, err := respclient.Dial(addr)
	if err == nil {
		conn.Timeout = silenceMax
	}
	return conn, err
}

// exchange sends the request and waits for all replies. An error reply, even inside an array, is returned as a
// respclient.ReplyError, because a refusal costs a server less than the work that is to be measured.
func (c *client) exchange() error {
	if err := c.conn.SendRaw(c.request); err != nil {
		return err
	}
	due := c.commands
	c.request, c.commands = c.request[:0], 0
	c.replies, c.ids = c.replies[:0], c.ids[:0]
	for at := 0; due > 0; {
		next, children, err := c.awaitValue(at)
		if err != nil {
			return err
		}
		switch value := c.replies[at:next]; {
		case value[0] == '-':
			return respclient.ReplyError(respscan.Text(value))
		case c.needsIDs && value[0] == '$' && streamID.Match(respscan.Text(value)):
			c.ids = append(c.ids, respscan.Text(value))
		}
		at = next
		due += children - 1
	}
	return nil
}

// awaitValue is respscan.ValueAt, but reads until the value is complete.
func (c *client) awaitValue(at int) (next, children int, err error) {
	for {
		next, children, err = respscan.ValueAt(c.replies, at)
		if !errors.Is(err, respscan.ErrIncomplete) {
			return next, children, err
		}
		c.replies = slices.Grow(c.replies, readBytesMin)
		n, err := c.conn.Read(c.replies[len(c.replies):cap(c.replies)])
		if err != nil {
			return 0, 0, err
		}
		c.replies = c.replies[:len(c.replies)+n]
	}
}

// runPipeline runs an operation for each key. The operations share their round trips.
func (c *client) runPipeline(operation []roundTrip, keys []int) error {
	for _, trip := range operation {
		for _, key := range keys {
			c.add(trip, key)
		}
		if err := c.exchange(); err != nil {
			return err
		}
	}
	return nil
}

func (c *client) reconnect(addr string) error {
	_ = c.conn.Close() // All replies have been read.
	conn, err := dial(addr)
	if err == nil {
		c.conn = conn
	}
	return err
}
