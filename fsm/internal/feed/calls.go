package feed

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/feed/patch"
)

// Cuckoo filters, sketches and suggestions have no parts that a patch could name. In a feed with CALLS their patch
// lists the commands that have changed them, which a consumer repeats on its copy. That is an option, because readers
// that were written without it rely on a put for such a value of up to 64 KiB.

// repeatable has the commands that change their first argument, as a function of its value and the other arguments.
// They change nothing if they are refused. The value says whether they also draw random numbers.
var repeatable = map[string]bool{
	"cf.add": false, "cf.addnx": false, "cf.insert": false, "cf.insertnx": false, "cf.del": false, "cf.compact": false,
	"cf.loadchunk": false, "cms.incrby": false, "tdigest.add": false, "ft.sugadd": false, "ft.sugdel": false,
	"topk.add": true, "topk.incrby": true,
}

// runningCall is the current write, if it is repeatable and a feed has CALLS. It is only valid during that call.
type runningCall struct {
	spec *command.Spec
	args [][]byte
	seed uint64
}

// withCalls returns the feeds that have CALLS.
func (s *Set) withCalls() (feeds feedMask) {
	for i, f := range s.feeds {
		if f.Calls {
			feeds |= 1 << i
		}
	}
	return feeds
}

// watchCall precedes a write.
func (s *Set) watchCall(tx *engine.Tx, c *command.Call) {
	s.unit.running = runningCall{}
	if s.withCalls() == 0 {
		return
	}
	if _, ok := repeatable[c.Spec.Name]; ok {
		s.unit.running = runningCall{c.Spec, c.Args, tx.Seed}
	}
}

// noteCall follows an edit for which the executor has reported no patch.
func (s *Set) noteCall(n *note) {
	c := s.unit.running
	s.unit.running = runningCall{}
	if c.spec == nil || n.feeds&s.withCalls() == 0 {
		n.unrepeatable = true
		return
	}
	if !n.isReplaced() {
		n.patch.Call(patch.Call{Name: c.spec.Name, Random: repeatable[c.spec.Name], Seed: c.seed}, c.args[2:])
	}
}
