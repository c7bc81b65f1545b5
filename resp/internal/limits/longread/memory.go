package longread

import (
	"errors"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// ErrGivenUp is the reply to a read that was stopped because the node needed the memory that the read's copy kept
// alive. Such a read is not tried again, because a new copy would probably fill the memory in the same way.
var ErrGivenUp = errors.New("OOM the read was given up, because this node has no memory " +
	"for the values that were overwritten since it began")

// heldCopy registers a read's copy with package heaproom, which may give the read up when the node's memory is scarce.
// The zero value means that the read has no copy.
type heldCopy struct {
	hold *heaproom.Hold
	// givenUp is set by heaproom's callback, which may still run just after the copy has been released. Each copy
	// therefore gets a new flag, so that a late callback cannot stop the connection's next read.
	givenUp *atomic.Bool
}

func (c *heldCopy) begin() {
	c.end()
	givenUp := new(atomic.Bool)
	*c = heldCopy{heaproom.NewHold(func() { givenUp.Store(true) }), givenUp}
}

func (c *heldCopy) end() {
	c.hold.End()
	*c = heldCopy{}
}

// GivenUp reports whether the node has asked for the memory of the read's copy. Pace then stops the read, and the
// connection must reply with ErrGivenUp instead of trying the read again.
func (p *Pass) GivenUp() bool { return p.copy.givenUp != nil && p.copy.givenUp.Load() }
