package fsm

import "testing"

func TestLowestMemoryLimitFollowsTheMembers(t *testing.T) {
	m := atLevel(t, LevelNewest)
	step := func(kind EntryKind, body []byte, want int64) {
		t.Helper()
		applyNext(t, m, rawEntry(kind, testTime, body))
		if got, loaded := m.LowestMemoryLimit(), restored(t, snapshotOf(t, m)).LowestMemoryLimit(); got != want || loaded != want {
			t.Errorf("after %s the limit is %d, and %d from a snapshot; want %d", body, got, loaded, want)
		}
	}
	step(EntryMember, toJSON(t, Member{ID: "n1"}), 0)
	step(EntryMember, toJSON(t, Member{ID: "n2", MemoryLimit: 300}), 300)
	step(EntryMember, toJSON(t, Member{ID: "n3", MemoryLimit: 200}), 200)
	step(EntryMember, toJSON(t, Member{ID: "n3", MemoryLimit: 400}), 300)
	step(EntryForget, []byte("n2"), 400)
	step(EntryMember, toJSON(t, Member{ID: "n3"}), 0)
}
