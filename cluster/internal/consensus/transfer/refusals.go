package transfer

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/internal/middle/leadership"
)

// noTargetError says why no member can take over. It also matches api.ErrNoSuchNode, by which callers tell the want of
// a target from a transfer that went wrong.
type noTargetError struct{ why string }

func (e noTargetError) Error() string { return api.ErrRefusedOp.Error() + ": " + e.why }
func (noTargetError) Unwrap() []error { return []error{api.ErrRefusedOp, api.ErrNoSuchNode} }

func unready(why string) error { return leadership.Unready.Mark(noTargetError{why}) }

// obstacle returns what keeps another member from leading, as the rest of a sentence about it, or "".
func (c *Coordinator) obstacle(s raft.Server) string {
	return cmp.Or(c.lastingObstacle(s), c.passingObstacle(s))
}

// lastingObstacle returns an obstacle that only an operator can remove.
func (c *Coordinator) lastingObstacle(s raft.Server) string {
	switch m, _ := c.cfg.Member(string(s.ID)); {
	case m.Witness:
		return "is a witness: it serves no clients"
	case m.Drained:
		return "is drained (see redoubt cluster undrain)"
	case s.Suffrage != raft.Voter && m.Standby:
		return "is a non-voter until it is promoted (see redoubt cluster promote)"
	}
	return ""
}

func (c *Coordinator) passingObstacle(s raft.Server) string {
	switch id := string(s.ID); {
	case !c.cfg.Probes.Alive(id):
		return "does not answer"
	case c.host.IsLeaving(id):
		return "is stopping"
	case c.host.IsOutvoted(id):
		return "has data that differ from those of a majority"
	case s.Suffrage != raft.Voter:
		return "does not vote yet: it becomes a voter once it has caught up"
	}
	return ""
}

// explainFailure says why leadership has not moved to id, or to any member if that is empty. failed has the errors of
// the targets that were tried.
func (c *Coordinator) explainFailure(id string, failed map[string]error) error {
	var reasons []string
	reachedRaft, lasting := false, false
	for s := range api.Others(c.cfg.Raft.Servers(), c.cfg.ID) {
		name := string(s.ID)
		switch refusal, isUnready := errors.AsType[noTargetError](failed[name]); {
		case id != "" && name != id:
		case isUnready:
			reasons = append(reasons, refusal.why)
		case failed[name] != nil:
			reasons = append(reasons, failed[name].Error())
			reachedRaft = true
		default:
			reasons = append(reasons, "node "+name+" "+cmp.Or(c.obstacle(s), "was not tried"))
			lasting = c.lastingObstacle(s) != ""
		}
	}
	why := strings.Join(reasons, "; ")
	switch {
	case reachedRaft: // It is no refusal, because that target may yet take over.
		return errors.New(why)
	case id != "" && why == "":
		return leadership.Never.Mark(fmt.Errorf("%w: %s", api.ErrNoSuchNode, id))
	case id != "" && lasting:
		return leadership.Never.Mark(noTargetError{why})
	case id != "":
		return unready(why)
	case why == "":
		return unready("node " + c.cfg.ID + " is the only member")
	}
	return unready("no other voter can lead: " + why)
}

// position is what a target must have reached.
type position struct{ term, lastIndex, applied uint64 }

// shortfall is obstacle for a target's response to a probe.
func (want position) shortfall(p probe.Response) string {
	switch {
	case p.Term != want.term:
		return "does not follow this leader yet"
	case p.LastIndex < want.lastIndex:
		return fmt.Sprintf("has not caught up: its log ends at entry %d of %d", p.LastIndex, want.lastIndex)
	case p.Applied < want.applied:
		return fmt.Sprintf("has not caught up: it has applied its log up to entry %d of %d", p.Applied, want.applied)
	}
	return ""
}
