package fault

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

func TestCheckIdle(t *testing.T) {
	for want, spoil := range map[string]func(*slots.ShardStatus){
		"<nil>":                    func(*slots.ShardStatus) {},
		"is busy":                  func(s *slots.ShardStatus) { s.Busy = true },
		"has fenced itself":        func(s *slots.ShardStatus) { s.Incarnation = 1 },
		"slots 10 have two owners": func(s *slots.ShardStatus) { s.Owned.Add(10) },
		"slots 0-4 have no owner":  func(s *slots.ShardStatus) { s.Owned = slots.Range(5, 9) },
	} {
		st := &slots.Status{Shards: make([]slots.ShardStatus, 2)}
		st.Shards[0].Owned, st.Shards[1].Owned = slots.Range(0, 9), slots.Range(10, slots.Count-1)
		spoil(&st.Shards[0])
		if err := checkIdle(st, false); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestMigrations(t *testing.T) {
	ms := Migrations{"a": {Phase: slots.Canceled}, "b": {Phase: slots.Failed, Error: slots.ErrNotOwner.Error()}}
	if got := ms.Problems(); len(got) != 1 || !strings.HasPrefix(got[0], "no migration was completed") {
		t.Errorf("without a completed migration: %q", got)
	}
	ms["c"] = slots.Migration{Phase: slots.Done, Attempts: 3}
	ms["d"] = slots.Migration{ID: "d", Phase: slots.Failed, Error: "broken"}
	if got := ms.Problems(); !slices.Equal(got, []string{"migration d failed: broken"}) {
		t.Errorf("with a failed migration: %q", got)
	}
	if got := ms.String(); got != "1 completed (1 of them retried, after 2 abandoned moves), 1 canceled, 2 failed" {
		t.Error(got)
	}
}
