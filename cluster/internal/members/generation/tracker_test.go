package generation

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// member is a node of the cluster c1.2.5, which has a quorum from a given time on.
type member struct {
	host
	*Tracker
	quorumAt time.Time
	asked    int
	saved    []string
}

const never = 24 * time.Hour

func newMember(t *testing.T, quorumAfter time.Duration) *member {
	m := &member{quorumAt: time.Now().Add(quorumAfter)}
	m.Tracker = NewTracker(Config{
		Profile:          api.Profile{Election: successorTimeout},
		SaveNotSuccessor: func(id string) error { m.saved = append(m.saved, id); return nil },
		Life:             parttest.Life(t), Clock: parttest.Clock{}, Logger: parttest.Logger,
	}, m)
	return m
}

func (m *member) ConfirmQuorum(context.Context) error {
	m.asked++
	if time.Now().Before(m.quorumAt) {
		return command.ErrLeaderUnknown
	}
	return nil
}

// meet has a handshake with a node of another cluster, and then lets some time pass.
func (m *member) meet(clusterID string, wait time.Duration) error {
	err := m.Reject(transport.Identity{ClusterID: clusterID}, "c1.2.5")
	time.Sleep(wait)
	synctest.Wait()
	return err
}

func TestOnlyALaterGenerationStopsANode(t *testing.T) {
	for peer, want := range map[string]string{
		"c1": "predate the recovery", "c1.2.6": "belongs to cluster", "c2.3.5": "belongs to cluster",
		"c1.3.5": "a later generation",
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMember(t, never)
			err := m.meet(peer, time.Minute)
			stopped := m.failed != nil
			if err == nil || !strings.Contains(err.Error(), want) || stopped != (peer == "c1.3.5") || m.conflict {
				t.Errorf("%s: %v; failed with %v, conflict %t", peer, err, m.failed, m.conflict)
			}
		})
	}
}

func TestClusterGetsTimeToElectALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, 4*successorTimeout)
		_ = m.meet("c1.3.5", time.Minute)
		if m.failed != nil || !m.conflict {
			t.Errorf("failed with %v, conflict %t", m.failed, m.conflict)
		}
	})
}

func TestClosingIsNoVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, never)
		_ = m.meet("c1.3.5", time.Second)
		m.cfg.Life.Close()
		synctest.Wait()
		if m.failed != nil || m.saved != nil {
			t.Errorf("failed with %v, saved %q", m.failed, m.saved)
		}
	})
}

func TestVerdictHoldsForOneRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, 0)
		for _, id := range []string{"c1.3.5", "c1.3.5", "c1.3.6"} {
			_ = m.meet(id, time.Minute)
		}
		if !slices.Equal(m.saved, []string{"c1.3.5", "c1.3.6"}) {
			t.Errorf("saved %q", m.saved)
		}
		m.quorumAt = time.Now().Add(never)
		_ = m.meet("c1.4.5", time.Minute)
		if by, ok := errors.AsType[*SupersededError](m.failed); !ok || by.By != "c1.4.5" {
			t.Errorf("after a recovery of the lost cluster: %v", m.failed)
		}
	})
}

func TestContactsInQuickSuccessionAreCheckedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, 0)
		_ = m.meet("c1.3.5", successorCheckPeriod-1)
		m.conflict = false
		_ = m.meet("c1.3.5", 0)
		if !m.conflict {
			t.Error("a known conflict is not reported at each contact")
		}
		_ = m.meet("c1.3.6", 1)
		if m.asked != 1 {
			t.Errorf("%d checks within a period", m.asked)
		}
		_ = m.meet("c1.3.6", 0)
		if m.asked != 2 {
			t.Errorf("%d checks after a period", m.asked)
		}
	})
}

// justStarted is the clock of a process that has been running for a second.
type justStarted struct{ parttest.Clock }

func (justStarted) Elapsed() time.Duration { return time.Second }

func TestFirstContactIsCheckedRightAfterTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, never)
		m.cfg.Clock = justStarted{}
		_ = m.meet("c1.3.5", time.Minute)
		if m.failed == nil {
			t.Error("the node goes on")
		}
	})
}

func TestNewestGenerationIsRememberedInAnyOrder(t *testing.T) {
	ids := []string{"", "c1", "c1.2.5", "c1.3.5"}
	for first := range ids {
		tracker := NewTracker(Config{}, nil)
		for _, id := range slices.Concat(ids[first:], ids[:first]) {
			tracker.Observe(id)
		}
		if !tracker.Superseded("c1.2.5") || tracker.Superseded("c1.3.5") {
			t.Errorf("the newest generation is lost if %q is met first", ids[first])
		}
	}
}

func TestOnlyANodeThatBeganEmptyTrustsItsFirstClusterID(t *testing.T) {
	for _, resumed := range []bool{false, true} {
		tracker := NewTracker(Config{Resumed: resumed}, nil)
		tracker.Observe("c1.2.5")
		if !tracker.MayBeReplaced("c1") || tracker.MayBeReplaced("c1.2.5") != resumed {
			t.Errorf("it is wrong for a node that has resumed: %t", resumed)
		}
	}
}

func TestRivalIsNamedWhileItCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, 0)
		for _, step := range []struct {
			peer string
			wait time.Duration
			want string
		}{{"c2", 0, ""}, {"c1", rivalGoneAfter - 1, "c1"}, {"c2", 1, ""}, {"c1.3.5", 0, "c1.3.5"}} {
			_ = m.meet(step.peer, step.wait)
			if got := m.Rival(); got != step.want {
				t.Errorf("after %+v: %q", step, got)
			}
		}
	})
}
