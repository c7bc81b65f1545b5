package wire

import (
	"bytes"
	"cmp"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// Replay decodes replies that a Writer has encoded and writes them to r. It trusts its input.
func Replay(encoded []byte, r command.Reply) { command.Replay(encoded, r) }

// Capture is a command.Reply for commands that the server runs itself. It keeps the values and drops their nesting.
type Capture struct {
	command.Reply
	Strings [][]byte // bulk strings and decimals, in order
	Integer int64    // the last integer
	Nil     bool     // set by either kind of null
	Err     string   // the first error
}

// NewCapture returns an empty Capture.
func NewCapture() *Capture { return &Capture{Reply: command.Discard} }

func (c *Capture) Bulk(b []byte)       { c.Strings = append(c.Strings, bytes.Clone(b)) }
func (c *Capture) BulkString(s string) { c.Strings = append(c.Strings, []byte(s)) }
func (c *Capture) Decimal(s string)    { c.BulkString(s) }
func (c *Capture) Int(n int64)         { c.Integer = n }
func (c *Capture) Null()               { c.Nil = true }
func (c *Capture) NullArray()          { c.Nil = true }
func (c *Capture) Error(text string)   { c.Err = cmp.Or(c.Err, text) }
