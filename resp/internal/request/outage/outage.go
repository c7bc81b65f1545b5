// Package outage hides the cluster's troubles from a client of the standalone port (docs/adr/0058). What has certainly
// not run is tried again, so that a change of leader is only a pause. If the trouble lasts, the client is told in a way
// that workers survive, and that makes no library repeat a write.
//
// Every library survives a closed connection, and most send their commands again, while some programs end on any error
// reply. But a library repeats a whole pipeline, so what happens depends on what the pipeline has done so far:
//
//	no write   Nothing is written any more, and the connection is closed in place of the reply.
//	a write    The rest of the pipeline gets CLUSTERDOWN. The connection stays open.
//
// A pipeline ends when replies are sent while no input is waiting. Only the owner of a connection may call the methods
// of its Client. A nil Client stands for a client of another port, and changes nothing.
package outage

import (
	"context"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// ReadTimeoutMin is how long a read waits for the cluster. It may outlast a library's timeout, because a read that
	// is sent again does no harm.
	ReadTimeoutMin = 4500 * time.Millisecond
	// BlockedTimeoutMin is how long a blocking write waits for the cluster, on top of its own timeout. The log may yet
	// show that it has popped an element, which would be lost with the connection.
	BlockedTimeoutMin = 5 * time.Second

	// The pause between two attempts doubles from pauseMin to pauseMax.
	pauseMin = 2 * time.Millisecond
	pauseMax = 50 * time.Millisecond
	// hangUpCountsAfter is the wait from which a client that has hung up is taken to have timed out, and to send its
	// command again elsewhere. One that does so sooner may only have closed its sending side.
	hangUpCountsAfter = 500 * time.Millisecond
	// refusalTimeMax ends the refusal of a pipeline whose client never pauses.
	refusalTimeMax = time.Second
	// pieceBytesMin is less than the pieces in which libraries send a long pipeline.
	pieceBytesMin = 1 << 10
)

// Conn is a client's connection.
type Conn interface {
	// Submit proposes writes. HungUp reports that the client sends no more, and Closing that the server wants to close
	// the connection. Any goroutine may call these three.
	Submit(p *command.Proposal)
	HungUp() bool
	Closing() bool
	// Removed reports that the node has left its cluster, so that no wait helps. Any goroutine may call it.
	Removed() bool
	// Buffered reports that input has been read and not executed. HasInput also asks the kernel.
	Buffered() bool
	HasInput() bool
	// ReplyBytes is the size of the replies that have not been sent.
	ReplyBytes() int
}

// Client is what one connection has met.
type Client struct {
	// AlwaysAnswered is set for a client that gets CLUSTERDOWN where another is closed. The HTTP API could not tell a
	// closed session from one that has lost the reply to a write.
	AlwaysAnswered bool
	// Seal is set for a proxy (link.Hello). It is always answered too, because it would take a close for CLIENT KILL.
	Seal string

	ctx          context.Context
	conn         Conn
	writeTimeout func() time.Duration

	pipeline pipeline
	// starvedSince is when the first of the blocking calls began that were all refused, or zero.
	starvedSince time.Time
	retry        retry
}

// pipeline is the state of the commands that a client has sent without waiting for replies.
type pipeline struct {
	wrote     bool      // a write has been applied, or may have been
	mayGoOn   bool      // that write came in a batch which may be a piece of a longer pipeline
	spent     bool      // a command has waited in vain, so later ones get a single attempt
	refusedAt time.Time // unless it is zero, nothing more runs
	dismissed bool      // the connection is closed after the first keepBytes of the replies
	keepBytes int
}

// New returns the Client of a connection that ends with ctx.
func New(ctx context.Context, conn Conn, writeTimeout func() time.Duration) *Client {
	c := &Client{ctx: ctx, conn: conn, writeTimeout: writeTimeout}
	c.retry.init(c)
	return c
}

var (
	errBehindFailure = errors.New("an earlier command of this connection has failed")
	errHungUp        = errors.New("the client has stopped waiting")
)

// Wrote must be called when writes have been applied.
func (c *Client) Wrote(p *command.Proposal) {
	if c == nil {
		return
	}
	c.pipeline.wrote = true
	c.pipeline.mayGoOn = c.pipeline.mayGoOn || p.Units+len(p.Reads.Calls) > 1 || len(p.Body) >= pieceBytesMin
	c.starvedSince = time.Time{}
}

// Await calls try, which must change no data, until it succeeds or the client has waited for long enough. An attempt
// should end by its deadline. writes says that a write follows, so that the write timeout applies.
func (c *Client) Await(writes bool, try func(deadline time.Time) error) error {
	if c.Refusing() {
		return errBehindFailure
	}
	timeout := c.writeTimeout()
	if !writes && !c.pipeline.wrote {
		timeout = max(timeout, ReadTimeoutMin)
	}
	began := time.Now()
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		err := try(began.Add(timeout))
		waited := time.Since(began)
		if c.gaveUp(waited) { // The writes behind this command must not run either.
			return errHungUp
		}
		if err == nil || c.pipeline.spent || c.conn.Removed() || waited+pause >= timeout || !tick.Sleep(c.ctx, pause) {
			return err
		}
	}
}

// gaveUp reports whether a client that has waited for so long has probably timed out.
func (c *Client) gaveUp(waited time.Duration) bool {
	return waited >= hangUpCountsAfter && c.conn.HungUp()
}

// Refusing reports whether an earlier command of the pipeline has failed, so that no further one may run.
func (c *Client) Refusing() bool {
	if c == nil {
		return false
	}
	p := &c.pipeline
	return p.dismissed || (!p.refusedAt.IsZero() && time.Since(p.refusedAt) < refusalTimeMax)
}

// Word returns the error reply for a command that the cluster has failed, given the one of the main port. It must see
// every such reply just before it is written, because it may decide that this one and later ones are not sent.
func (c *Client) Word(text string) string { return c.word(text, false) }

// WordBlocking is Word for a blocking command. Its client is a worker, which would not survive any error.
func (c *Client) WordBlocking(text string) string { return c.word(text, true) }

func (c *Client) word(text string, blocking bool) string {
	if c == nil {
		return text
	}
	p := &c.pipeline
	switch code, reason, _ := strings.Cut(text, " "); code {
	case "ELSEWHERE":
	case "MISCONF":
		p.spent = true
	case "UNKNOWN":
		p.wrote = true
		c.refuseRest()
	case "CLUSTERDOWN", "TRYAGAIN", "LOADING":
		c.refuseRest()
		if blocking || !p.wrote {
			c.dismiss(c.conn.ReplyBytes())
		}
		text = "CLUSTERDOWN " + reason
	default:
		return text
	}
	return text + c.Seal
}

// CloseAfterReply is for a refusal that the client should read, because it says what an operator has left to do.
// go-redis repeats a pipeline that begins with one, so nothing is written any more.
func (c *Client) CloseAfterReply() { c.dismiss(math.MaxInt) }

// Silenced reports that replies which are written from now on are not sent.
func (c *Client) Silenced() bool {
	return c != nil && c.pipeline.dismissed && c.pipeline.keepBytes != math.MaxInt
}

func (c *Client) dismiss(keepBytes int) {
	if p := &c.pipeline; !p.dismissed && !c.AlwaysAnswered && c.Seal == "" {
		p.dismissed = true
		p.keepBytes = keepBytes
	}
}

func (c *Client) refuseRest() {
	if !c.Refusing() {
		c.pipeline.refusedAt = time.Now()
	}
}

// Answering must be called before replies are sent. If last is set, no more than keepBytes of them may be sent, and the
// connection must then be closed.
func (c *Client) Answering() (keepBytes int, last bool) {
	if c == nil || c.pipeline == (pipeline{}) {
		return 0, false
	}
	p := &c.pipeline
	if p.dismissed {
		keepBytes = p.keepBytes
		p.keepBytes = 0
		return keepBytes, true
	}
	// A single small write is not worth a system call.
	askKernel := p.mayGoOn || p.spent || !p.refusedAt.IsZero()
	goesOn := c.conn.Buffered() || (askKernel && c.conn.HasInput())
	if !goesOn {
		*p = pipeline{}
	}
	return 0, false
}

// Starved must be called when a blocking write has been refused until its end. It reports whether the client should
// try another node, because that has been going on for long, or will go on for good.
func (c *Client) Starved() bool {
	if c.starvedSince.IsZero() {
		c.starvedSince = c.retry.began
	}
	return c.conn.Removed() || time.Since(c.starvedSince) >= c.BlockedTimeout()
}

// BlockedTimeout returns how long a blocking write waits for the cluster.
func (c *Client) BlockedTimeout() time.Duration { return max(c.writeTimeout(), BlockedTimeoutMin) }
