package shards

import (
	"bytes"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// cues is a tool's output. It calls each function once, when the tool prints its key.
type cues map[string]func()

func (c cues) Write(text []byte) (int, error) {
	for key, do := range c {
		if bytes.Contains(text, []byte(key)) {
			delete(c, key)
			do()
		}
	}
	return len(text), nil
}

// The last request of a killed tool can take effect after the next run has made its plan.
func TestMoveIsQueuedAfterThePlan(t *testing.T) {
	testenv.FullOnly(t, "TestPlanContinuesRunningMigration")
	t.Parallel()
	for name, late := range map[string]struct {
		slots   slots.Set
		pending bool
	}{
		"the same slots are queued": {slots.Range(0, 9999), true},
		"the same slots have moved": {slots.Range(0, 9999), false},
		"some slots are queued":     {slots.Range(0, 4999), true},
		"some slots have moved":     {slots.Range(0, 4999), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startWithMovingKeys(t, 3)
			source, target, third := s.All[0], s.All[1], s.All[2]
			s.AwaitIdle()
			out := cues{}
			out["RANGES"] = func() {
				if late.pending { // No slots move to a fenced shard, and the fence lasts until all shards have answered.
					third.KillAll()
					s.Admin(slots.Request{Action: slots.ActionFence, Shard: target.ID})
					out["Waiting"] = third.LaunchAll
				}
				id := s.Migrate(source, target, late.slots)
				if !late.pending {
					s.AwaitMigration(id)
				}
			}
			o := &shardadmin.Operation{
				Admin: &clusterclient.Admin{Addr: source.Leader().RespAddr},
				UI:    terminal.New(nil, out, out), Yes: true, Patience: testcluster.AwaitTimeout,
			}
			_, err := o.MoveSlots(t.Context(), "0-9999", target.ID)
			testenv.Must(t, err)
			testenv.Must(t, checkLayout(s, 0, 6384, 10000))
		})
	}
}
