package compaction

import "testing"

// Thresholds lie between half and all of the setting, and are well apart for similar node IDs.
func TestStagger(t *testing.T) {
	const whole = 1 << 20
	for _, ids := range [][]string{
		{"n1", "n2", "n3"}, {"a", "b", "c", "d", "e"}, {"redoubt-0", "redoubt-1", "redoubt-2"},
	} {
		var seen []uint64
		for _, id := range ids {
			got := Stagger(whole, id)
			if got < whole/2 || got > whole || got != Stagger(whole, id) {
				t.Errorf("%s: %d", id, got)
			}
			for _, other := range seen {
				if max(got, other)-min(got, other) < whole/2/10 {
					t.Errorf("%v: %d and %d are close", ids, got, other)
				}
			}
			seen = append(seen, got)
		}
	}
	for _, threshold := range []uint64{0, 1, 2, 3, 1<<64 - 1} {
		if got := Stagger(threshold, "n1"); got < threshold/2 || got > threshold {
			t.Errorf("%d becomes %d", threshold, got)
		}
	}
}

func TestThresholdFollowsTheData(t *testing.T) {
	for _, c := range []struct{ setting, entries, want uint64 }{
		{1000, 0, 1000}, {1000, 999, 1000}, {1000, 5000, 5000}, {1000, 1 << 40, 16_000},
	} {
		if got := thresholdFor(c.setting, c.entries); got != c.want {
			t.Errorf("%d entries, where the newest snapshot is as large as %d; want %d", got, c.entries, c.want)
		}
	}
}
