package workloads

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Conn sends commands to a cluster. It never repeats a write whose outcome is unknown.
type Conn interface {
	Write(words ...string) command.Outcome
	// Read returns the scalars of the reply to a linearizable read, or false if it got none.
	Read(words ...string) (reply []string, ok bool)
}

// Options configure a Client.
type Options struct {
	// Prefix starts all keys and the names of the indexes. ID tells the clients with one prefix apart.
	Prefix string
	ID     int
	// LargeBytes is the least size of a large element. One value in four gets one.
	LargeBytes int
	// Rand returns a number in [0, n).
	Rand func(n int) int
	// Violation is told of each read that contradicts the history.
	Violation func(format string, args ...any)
}

// state is what a client knows of an element.
type state int

const (
	absent state = iota
	present
	arriving // its addition has an unknown outcome
	leaving  // its removal has an unknown outcome
)

// elementsMax is the number of additions after which a value is checked, deleted and replaced, to keep the data small.
const elementsMax = 16

// Client works on one value of each type. It is not safe for concurrent use.
type Client struct {
	o         Options
	histories []*history
	made      int // values so far
	// Counts says how much the client has done.
	Counts Counts
}

// Counts are a client's operations. Large counts the acknowledged additions of large elements, and Compared the reads
// that were answered.
type Counts struct{ Operations, Large, Compared int }

// history is what has been done to one value.
type history struct {
	*valueType
	value
	sent []*element
	// created is set once the command of valueType.create has been acknowledged.
	created bool
	// checked is set once the full value has been read, so that it may be deleted.
	checked bool
}

// NewClient returns a client that has sent nothing yet.
func NewClient(o Options) *Client {
	c := &Client{o: o}
	for _, t := range types {
		c.histories = append(c.histories, c.newHistory(t))
	}
	return c
}

func (c *Client) newHistory(t *valueType) *history {
	c.made++
	return &history{valueType: t, value: value{c.o.Prefix, fmt.Sprintf("c%dv%d", c.o.ID, c.made)}}
}

// Step sends one command for a random type.
func (c *Client) Step(conn Conn) {
	c.Counts.Operations++
	i := c.o.Rand(len(c.histories))
	switch h, choice := c.histories[i], c.o.Rand(6); {
	case h.checked:
		if conn.Write(append([]string{"DEL"}, h.allKeys()...)...) == command.Applied {
			c.histories[i] = c.newHistory(h.valueType)
		}
	case h.create != nil && !h.created:
		outcome := conn.Write(h.create(h.value, nil)...)
		h.created = outcome == command.Applied
		h.checked = outcome == command.Unknown // A second try might fail, so the value is replaced.
	case len(h.sent) == elementsMax:
		h.checked = c.compare(conn, h)
	case len(h.sent) == 0 || choice < 3:
		c.add(conn, h)
	case choice == 3 && h.remove != nil:
		c.removeOne(conn, h)
	default:
		c.compare(conn, h)
	}
}

// Check compares every value with its history, and reports whether all reads were answered.
func (c *Client) Check(conn Conn) bool {
	return !slices.ContainsFunc(c.histories, func(h *history) bool {
		return len(h.sent) > 0 && !h.checked && !c.compare(conn, h)
	})
}

func (h *history) allKeys() []string {
	if h.keys != nil {
		return h.keys(h.value, h.sent)
	}
	return []string{h.key()}
}

// pieceBytesMax lets a string of elementsMax pieces reach about 16 KiB.
const pieceBytesMax = 2 << 10

func (c *Client) add(conn Conn, h *history) {
	e, padding := &element{number: len(h.sent) + 1}, 0
	if c.o.Rand(4*elementsMax) == 0 {
		padding = c.o.LargeBytes + c.o.Rand(c.o.LargeBytes+1)
	} else if h.valueType.name == "string" { // It grows through the sizes that the defragmenter moves.
		padding = c.o.Rand(min(c.o.LargeBytes, pieceBytesMax) + 1)
	}
	e.text = textOf(e.number, padding)
	h.sent = append(h.sent, e)
	switch conn.Write(h.add(h.value, e)...) {
	case command.Applied:
		e.state = present
		if padding > 0 && padding >= c.o.LargeBytes {
			c.Counts.Large++
		}
	case command.Unknown:
		e.state = arriving
	}
}

// textOf pads an element with text that never repeats, so that parts in the wrong order show.
func textOf(number, padding int) string {
	text := fmt.Appendf(nil, "<%d:", number)
	for i := number; len(text) < padding; i++ {
		text = append(strconv.AppendInt(text, int64(i), 10), '.')
	}
	return string(append(text, '>'))
}

func (c *Client) removeOne(conn Conn, h *history) {
	e := h.sent[c.o.Rand(len(h.sent))]
	if e.state != present {
		c.compare(conn, h)
		return
	}
	switch conn.Write(h.remove(h.value, e)...) {
	case command.Applied:
		e.state = absent
	case command.Unknown:
		e.state = leaving
	}
}

// compare reads a value and reports each difference from its history. It returns false if the read was not answered.
func (c *Client) compare(conn Conn, h *history) bool {
	reply, ok := conn.Read(h.read(h.value, h.sent)...)
	if !ok {
		return false
	}
	c.Counts.Compared++
	violation := func(what, text string) {
		c.o.Violation("%s (%s) %s: %.40s", h.key(), h.valueType.name, what, text)
	}
	times := map[string]int{}
	for _, text := range h.found(reply, h.sent) {
		times[text]++
	}
	for _, e := range h.sent {
		switch n := times[e.text]; {
		case n > 1:
			violation("has an element twice", e.text)
		case n == 1 && e.state == absent:
			violation("has an element that was refused or removed", e.text)
		case n == 0 && e.state == present:
			violation("has lost an element", e.text)
		case n == 1 && e.state == arriving:
			e.state = present
		case n == 0 && e.state == leaving:
			e.state = absent
		}
		delete(times, e.text)
	}
	for text := range times {
		violation("has an element that nobody wrote", text)
	}
	return true
}
