package longread

import (
	"errors"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// ErrGivenUp is the reply to a read whose copy the node has no memory for. To start it again would only repeat that.
var ErrGivenUp = errors.New("OOM the read was given up, because this node has no memory " +
	"for the values that were overwritten since it began")

// heldCopy lets the node give up a read when its memory is scarce. The zero value stands for no copy.
type heldCopy struct {
	hold *heaproom.Hold
	// givenUp is new for each copy, because the node may still set it just after the end.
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

// GivenUp reports whether the node wants the memory of the read's copy back. Pace then makes the read void, and it must
// end with ErrGivenUp.
func (p *Pass) GivenUp() bool { return p.copy.givenUp != nil && p.copy.givenUp.Load() }
