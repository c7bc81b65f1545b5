package slots

import (
	"errors"
	"fmt"
	"reflect"
)

// Op says what a Step does. The values are stored in logs.
type Op string

// The steps, each with the fields of Step that it uses.
const (
	OpFound   Op = "found"   // makes a cluster the first shard, which owns all slots
	OpJoin    Op = "join"    // makes an empty cluster a shard beside that of Report
	OpObserve Op = "observe" // acts on another shard's Report
	OpLeave   Op = "leave"   // removes this shard, which must own nothing
	OpForget  Op = "forget"  // removes Shard, which is gone for good, and takes over its slots without their keys
	OpUnshard Op = "unshard" // makes the only shard a plain cluster again

	OpMigrate Op = "migrate" // queues Migration, which brings Slots from Shard
	OpCancel  Op = "cancel"  // ends Migration; with a Reason it counts as failed
	OpBegin   Op = "begin"   // begins a move for Migration, given the source's Report
	OpBatch   Op = "batch"   // adds the next Batch of Move; with the last one the target owns the slots
	OpAbandon Op = "abandon" // gives up Move for a Reason; its migration will be tried again
	OpRelease Op = "release" // gives up the slots of Move, at its source
	OpSweep   Op = "sweep"   // deletes some garbage; the state machine sets Slots to those that are empty now

	OpFence   Op = "fence"   // stops serving until all shards have answered; Incarnation is a lower bound
	OpUnfence Op = "unfence" // serves again without the missing answers, at the risk of two owners
)

// Step is one log entry of the protocol.
type Step struct {
	Op          Op      `json:"op"`
	Report      *Report `json:"report,omitempty"`
	Move        *Move   `json:"move,omitempty"`
	Batch       Batch   `json:"batch,omitzero"`
	Migration   string  `json:"migration,omitempty"`
	Shard       string  `json:"shard,omitempty"`
	Slots       Set     `json:"slots,omitzero"`
	Incarnation uint64  `json:"age,omitempty"`
	Reason      string  `json:"reason,omitempty"`
	// Tentative marks an OpFound that is taken back if no shard joins, and the OpUnshard that does so.
	Tentative bool `json:"tentative,omitempty"`
}

// Errors of Apply.
var (
	ErrUnknownOp  = errors.New("unknown or incomplete step")
	ErrNotSharded = errors.New("this cluster has no other shards")
	ErrRemoved    = errors.New("the shard was removed from its cluster")
	// ErrNotOwner means that a move cannot succeed however often it is tried.
	ErrNotOwner = errors.New("the source does not own all of the slots")
	errStale    = errors.New("the move is no longer running")
)

// Apply returns the state after a step. self is the shard's id, and now the log time in milliseconds. If the step is
// refused or changes nothing, the result is s itself. A step may be applied late or twice without harm.
func (s *State) Apply(self string, now int64, step Step) (*State, error) {
	if !step.complete() {
		return s, ErrUnknownOp
	}
	if s == nil {
		return first(self, now, step)
	}
	if s.Plain {
		return s.applyPlain(now, step)
	}
	if s.Removed && step.Op != OpSweep && step.Op != OpLeave {
		return s, ErrRemoved
	}
	next := s.clone()
	if err := next.apply(now, step); err != nil {
		return s, err
	}
	if step.Op == OpBatch && !next.Import.Owned() {
		return next, nil // Progress is of no interest to other shards.
	}
	next.settleIfAnswered()
	if reflect.DeepEqual(s, next) {
		return s, nil
	}
	if step.Op == OpObserve {
		// A new version alone is not recorded, or two shards would observe each other forever.
		next.recordVersion(step.Report)
	}
	if !reflect.DeepEqual(&s.Report, &next.Report) {
		next.Version++
	}
	return next, nil
}

func (step *Step) complete() bool {
	switch step.Op {
	case OpJoin, OpObserve, OpBegin:
		return step.Report != nil
	case OpBatch, OpAbandon, OpRelease:
		return step.Move != nil
	case OpFound, OpLeave, OpForget, OpMigrate, OpCancel, OpSweep, OpFence, OpUnfence, OpUnshard:
		return true
	}
	return false
}

// first applies a step to a cluster without other shards.
func first(self string, now int64, step Step) (*State, error) {
	s := &State{Report: Report{Cluster: self, Shard: self, Revision: Revision{Version: 1}}}
	if step.Op == OpFound {
		s.Joined, s.Tentative = true, step.Tentative
		s.gain(All(), 0)
		return s, nil
	}
	if step.Op == OpUnshard {
		return nil, nil
	}
	if step.Op != OpJoin && step.Op != OpObserve {
		return nil, ErrNotSharded
	}
	s.Cluster = step.Report.Cluster
	if _, wasMember := step.Report.Peers[self]; wasMember { // The log was cut back to before it became a shard.
		if s.Cluster == self {
			s.gain(All(), 0)
		} else {
			s.discard(All())
		}
		s.fence(now, 0)
	} else if step.Op == OpObserve {
		return nil, ErrNotSharded
	}
	if err := s.observe(now, step.Report); err != nil {
		return nil, err
	}
	s.recordVersion(step.Report)
	return s, nil
}

func (s *State) apply(now int64, step Step) error {
	switch step.Op {
	case OpJoin:
		if step.Report.Cluster != s.Cluster {
			return fmt.Errorf("it is a shard of cluster %s already", s.Cluster)
		}
	case OpObserve:
		return s.observe(now, step.Report)
	case OpLeave:
		return s.leave()
	case OpForget:
		return s.forget(now, step.Shard)
	case OpUnshard:
		return s.unshard(step.Tentative)
	case OpMigrate:
		return s.queue(Migration{ID: step.Migration, Source: step.Shard, Slots: step.Slots, CreatedAt: now})
	case OpCancel:
		return s.cancel(now, step.Migration, step.Reason)
	case OpBegin:
		return s.begin(now, step.Migration, step.Report)
	case OpBatch:
		return s.addBatch(now, step.Move, step.Batch)
	case OpAbandon:
		if !s.Importing(step.Move) {
			return errStale
		}
		s.endImport(now, step.Reason)
	case OpRelease:
		return s.release(step.Move)
	case OpSweep:
		s.Garbage = s.Garbage.Minus(step.Slots)
	case OpFence:
		s.fence(now, step.Incarnation)
		if step.Incarnation != 0 {
			s.Recovery = s.Incarnation
		}
	case OpUnfence:
		s.forceSettle()
	}
	return nil
}
