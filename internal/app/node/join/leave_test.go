package join

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/fsm"
	fsmcommand "github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func changeOfSettings() *raft.Log {
	e := command(fsm.EntryCalls)
	e.Data = fsmcommand.AppendCall(e.Data, 0, keptsettings.Change{Op: keptsettings.OpReport}.Call())
	return e
}

func TestOperatorMakesOnlyAnUnusedNodeLeave(t *testing.T) {
	theirs, alone, write := answers(otherAddr, ledBy("n2", "theirs")), configuration("n1"), command(fsm.EntryCalls)
	unused := memberOf(1, alone, command(fsm.EntryTick))
	for name, c := range map[string]struct {
		given       []setup
		refusal     string
		racingWrite bool
	}{
		"it is unused":                  {given: given(unused, theirs)},
		"a write comes after the check": {given: given(unused, theirs), racingWrite: true},
		"it has had a write":            {given: given(memberOf(1, alone, write), theirs), refusal: "has had a write"},
		"it has had a member":           {given: given(memberOf(1, configuration("n1", "n2"), alone), theirs), refusal: "second member"},
		"it has a snapshot":             {given: given(unused, snapshotAt(1), theirs), refusal: "a snapshot"},
		"it would found another":        {given: given(unused, theirs, expects(1)), refusal: "bootstrap-expect"},
		"it has only its configuration": {given: given(memberOf(1, alone), theirs)},
		"a setting was changed":         {given: given(memberOf(1, alone, changeOfSettings()), theirs)},
		"its log is empty":              {given: given(memberOf(1), theirs), refusal: "has had a write"},
		"its snapshots are in doubt":    {given: given(unused, theirs, snapshotsUnreadable), refusal: "a snapshot"},
		"it is an old copy":             {given: given(unused, theirs, isOldCopy), refusal: "old-copy"},
		"it stands in for Redis":        {given: given(unused, theirs, standsIn), refusal: "stands in"},
		"it has former data":            {given: given(memberOf(3), startedOver, unused, theirs), refusal: "former data"},
		"the member is silent":          {given: given(unused), refusal: "refused"},
		"the member is in no cluster":   {given: given(unused, answers(otherAddr, waiting("n2"))), refusal: "no other cluster"},
	} {
		play(t, name, c.given, func(s *scene) {
			s.host = fakeNode{s}
			wantError(s.t, s.LeaveUnused(s.t.Context(), otherAddr), c.refusal)
			if Restarts(s.stopped) != (c.refusal == "") {
				s.t.Fatalf("the node stops with %v", s.stopped)
			}
			if c.refusal != "" {
				return
			}
			// A node that has not finished stopping may still acknowledge a write.
			testenv.Must(s.t, New(s.cfg).Conclude(s.stopped))
			if c.racingWrite {
				testenv.Must(s.t, s.dir.Log().StoreLog(&raft.Log{Index: 3, Term: 1, Type: write.Type, Data: write.Data}))
			}
			testenv.Must(s.t, s.closed().Conclude(s.stopped))
			s.wantStartedOver(!c.racingWrite)
		})
	}
	play(t, "the address is its own", given(unused, answers(otherAddr, ledBy("n1", "ours"))), func(s *scene) {
		s.host, s.others[otherAddr].Process = fakeNode{s}, s.process
		wantError(s.t, s.LeaveUnused(s.t.Context(), otherAddr), "no other cluster")
	})
}
