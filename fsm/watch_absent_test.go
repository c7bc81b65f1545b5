package fsm

import (
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// neighbourOf returns another key of the same bucket of creations.
func neighbourOf(m *machine, key string) string {
	bucket := func(key string) uint64 { return m.core.Hash.Sum([]byte(key)) % engine.CreationBuckets }
	for i := 0; ; i++ {
		if other := "n" + strconv.Itoa(i); bucket(other) == bucket(key) {
			return other
		}
	}
}

// The watch begins at the level of 0.5.0 or at the next. Each step creates and deletes the key itself or a neighbour,
// swaps databases, or raises the level.
func TestWatchOfAnAbsentKeyIgnoresOtherKeys(t *testing.T) {
	names := map[string]string{"self": "k", "other": neighbourOf(atLevel(t, release.Level050), "k")}
	for _, tc := range []struct {
		level Level
		steps string
		holds bool
	}{
		{release.Level060, "other", true},
		{release.Level060, "other other", true},
		{release.Level060, "self", false},
		{release.Level060, "other self", false},
		{release.Level060, "self other", false},
		{release.Level060, "self other other", false},
		{release.Level060, "swap other", false},
		{release.Level060, "epoch", false},
		{release.Level050, "other", false},
		{release.Level050, "raise other", true},
		{release.Level050, "raise self", false},
		{release.Level050, "self raise", false},
		{release.Level050, "self raise other", false},
	} {
		m := atLevel(t, tc.level)
		create := func(name string) {
			execute(t, m, "SET "+names[name]+" v")
			execute(t, m, "DEL "+names[name])
		}
		create("self")
		create("other")
		w := m.Watch(0, words("k"), 0)
		for step := range strings.FieldsSeq(tc.steps) {
			switch step {
			case "raise":
				applyNext(t, m, levelEntry(release.Level060))
			case "swap":
				execute(t, m, "SWAPDB 0 1")
			case "epoch": // The least that a restore or the loss of a slot does.
				m.core.VersionBase++
			default:
				create(step)
			}
		}
		if got := m.WatchesHold(w); got != tc.holds {
			t.Errorf("level %d, %s: the watch holds: %t", tc.level, tc.steps, got)
		}
	}
}
