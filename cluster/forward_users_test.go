package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func changeUsers(t testing.TB, leader *simtest.Member, args [][]byte) {
	if w := leader.Propose(command.Call{Args: args}).Wait(); w.Outcome != command.Applied {
		t.Errorf("a change of users: %+v", w)
	}
}

// knownUser may write for as long as a node knows the name.
type knownUser struct {
	machine *fsm.Machine
	name    string
}

func (u knownUser) Revoked() bool { return u.machine.AppliedUsers().Get(u.name) == nil }

func writeAs(at *simtest.Member, user string) *command.Proposal {
	n, p := at.Node(), command.NewProposal(command.Discard)
	p.AddCall(0, simtest.Call("SET", user, "v").Args)
	p.Forward, p.Author = true, knownUser{n.Machine(), user}
	n.Propose(p)
	return p
}

func TestForwardedWriteIsCheckedAgainstTheLatestUsers(t *testing.T) {
	apart(t, 3, func(t testing.TB, s *simtest.Sim, leader, near *simtest.Member) {
		changeUsers(t, leader, acl.SetCall("gone", acl.Defaults{}, []string{"on"}))
		s.WaitConverged()
		changeUsers(t, leader, simtest.Call(acl.CallDelete, "gone").Args)
		if near.Node().Machine().AppliedUsers().Get("gone") == nil {
			t.Fatal("the follower does not lag")
		}
		forbidden, allowed := writeAs(near, "gone"), writeAs(near, acl.DefaultName)
		<-forbidden.Done
		<-allowed.Done
		if forbidden.Outcome != command.Refused || !strings.HasPrefix(forbidden.Err.Error(), "NOPERM") {
			t.Errorf("the write of a deleted user is %v: %v", forbidden.Outcome, forbidden.Err)
		}
		testenv.Must(t, allowed.Err)
	})
}

func TestChangesOfUsersStarveNoForwardedWrite(t *testing.T) {
	apart(t, 3, func(t testing.TB, _ *simtest.Sim, leader, near *simtest.Member) {
		var p *command.Proposal
		for i := range 4 * zoneTrip / time.Millisecond {
			leader.Propose(command.Call{Args: acl.SetCall(fmt.Sprint("u", int(i)), acl.Defaults{}, []string{"on"})})
			time.Sleep(2 * time.Millisecond)
			if i == zoneTrip/time.Millisecond {
				p = writeAs(near, acl.DefaultName)
			}
		}
		select {
		case <-p.Done:
			testenv.Must(t, p.Err)
		default:
			t.Error("the write still waits")
		}
	})
}
