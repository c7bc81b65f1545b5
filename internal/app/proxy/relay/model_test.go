package relay

import (
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// modelLog is the replicated state, as far as a Session can tell (docs/adr/0064).
type modelLog struct {
	links  map[string]*modelLink
	opened int
	// applied has the keys of the writes that have run. Each write of a pipeline has a key of its own.
	applied []string
}

type modelLink struct {
	user    string
	batch   int
	settled bool
	replies []string
}

// reach makes a batch the newest, unless there is a newer one.
func (l *modelLink) reach(batch int) {
	if batch > l.batch {
		*l = modelLink{user: l.user, batch: batch}
	}
}

// modelConn is a node's end of a connection.
type modelConn struct {
	log   *modelLog
	input [][]string // has the commands that have not run, without the words REDOUBT LINK
	// forgetful is set if the node has kept no replies.
	forgetful bool
	// mixed is set if the batch has the option MIXED.
	mixed bool

	user, db string
	watching bool
	queue    [][]string // is nil outside of MULTI

	link                  string
	batch, position, size int
}

func sealed(text string) string { return "-" + text + " #1\r\n" }

func array(replies []string) string {
	return "*" + strconv.Itoa(len(replies)) + "\r\n" + strings.Join(replies, "")
}

func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

// needsCluster reports whether the next command is one that an outage fails.
func (c *modelConn) needsCluster() bool {
	switch c.input[0][0] {
	case "OPEN", "SETTLE", "EXEC":
		return true
	case "INCR", "GET", "BLPOP", "LPOP":
		return c.queue == nil
	}
	return false
}

// run executes the next command, and returns its reply.
func (c *modelConn) run() string {
	args := c.input[0]
	c.input = c.input[1:]
	switch args[0] {
	case "CLIENT", "INFO":
	case "HELLO":
		return `+{"seal":" #1"}` + "\r\n"
	case "OPEN":
		c.log.opened++
		id := strconv.Itoa(c.log.opened)
		c.log.links[id] = &modelLink{user: c.user}
		return ":" + id + "\r\n"
	case "NEXT":
		c.link, c.batch, c.position, c.size = args[1], number(args[2]), 0, number(args[3])
		c.mixed = len(args) > 4
	case "SETTLE":
		return c.settle(c.log.links[args[1]], number(args[2]))
	case "AUTH":
		c.user = args[1]
	case "SELECT":
		c.db = strings.TrimPrefix(args[1], "0")
		c.pass()
	case "PING":
		c.pass()
		return "+PONG\r\n"
	case "TIME":
		c.pass()
		return "+now\r\n"
	case "WATCH":
		c.watching = true
	case "MULTI":
		c.queue = [][]string{}
	case "DISCARD":
		c.endTransaction()
	case "EXEC":
		defer c.endTransaction()
		return c.runUnit(args)
	default:
		if c.queue == nil {
			return c.runUnit(args)
		}
		c.queue = append(c.queue, args)
		return "+QUEUED\r\n"
	}
	return "+OK\r\n"
}

// pass counts a command that the connection answers. Unless the batch is mixed, that leaves a gap.
func (c *modelConn) pass() {
	if c.mixed {
		c.size--
	} else {
		c.position++
	}
}

func (c *modelConn) endTransaction() {
	c.queue = nil
	c.watching = false
}

// skip drops the next command, as a node does that refuses it.
func (c *modelConn) skip() {
	if c.input[0][0] == "EXEC" {
		c.endTransaction()
	}
	c.input = c.input[1:]
	c.position++
}

func (c *modelConn) runAll() {
	for len(c.input) > 0 {
		c.run()
	}
}

func (c *modelConn) settle(l *modelLink, batch int) string {
	if l == nil || l.user != c.user || batch < l.batch {
		return "-" + link.ErrNoLink + "\r\n"
	}
	l.reach(batch)
	l.settled = true
	if c.forgetful {
		return "*" + strconv.Itoa(len(l.replies)) + "\r\n" + strings.Repeat("-"+link.ErrReplyLost+"\r\n", len(l.replies))
	}
	return array(l.replies)
}

func (c *modelConn) runUnit(args []string) string {
	position := c.position
	c.position++
	if position >= c.size {
		return c.apply(args)
	}
	l := c.log.links[c.link]
	if l == nil || l.user != c.user {
		return sealed(link.ErrNoLink)
	}
	if position == 0 {
		l.reach(c.batch)
	}
	if l.batch != c.batch || len(l.replies) != position || l.settled {
		return sealed(link.ErrSkipped)
	}
	l.replies = append(l.replies, c.apply(args))
	return l.replies[position]
}

// apply answers a read with the number of writes so far, and a write with its key and the connection's state.
func (c *modelConn) apply(args []string) string {
	switch args[0] {
	case "GET":
		return ":" + strconv.Itoa(len(c.log.applied)) + "\r\n"
	case "EXEC":
		var replies []string
		for _, queued := range c.queue {
			if len(queued) == 1 { // It is failingCommand.
				return "-EXECABORT because of previous errors\r\n"
			}
		}
		for _, queued := range c.queue {
			replies = append(replies, c.apply(queued))
		}
		return array(replies)
	}
	c.log.applied = append(c.log.applied, args[1])
	return "+" + args[1] + " " + c.user + " " + c.db + " " + strconv.FormatBool(c.watching) + "\r\n"
}
