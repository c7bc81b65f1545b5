package reads

import (
	"context"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// fixedLeader ends every confirmation with err.
type fixedLeader struct {
	Backend
	err error
}

func (fixedLeader) QuorumMember() link.QuorumMember             { return nil }
func (fixedLeader) Leading() bool                               { return true }
func (l fixedLeader) ConfirmRead() error                        { return l.err }
func (l fixedLeader) ConfirmLease() error                       { return l.err }
func (l fixedLeader) ConfirmFollowerRead(context.Context) error { return l.err }

func TestOnlyARoundLeavesAProof(t *testing.T) {
	for _, c := range []struct {
		consistency string
		err         error
		before      Proof
		holds       bool
	}{
		{consistency: "linearizable", holds: true},
		{consistency: "linearizable", err: command.ErrNotConfirmed},
		{consistency: "linearizable", err: command.ErrNotConfirmed, before: Proof{Holds: true, Leading: false}},
		{consistency: "lease"},
		{consistency: "stale"},
	} {
		var s session.Session
		s.Consistency = c.consistency
		proof := c.before
		_, err := NewConfirmer(fixedLeader{err: c.err}, config.New()).ConfirmOnce(&s, &proof, time.Time{})
		if err != c.err || proof.Holds != c.holds {
			t.Errorf("%+v: the proof is %+v, and the error %v", c, proof, err)
		}
	}
}
