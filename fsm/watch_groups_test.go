package fsm

import (
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/release"
)

func TestWatchOfConsumerGroups(t *testing.T) {
	for line, breaks := range map[string]bool{
		"XACK x g 1":                             true,
		"XREADGROUP GROUP g c STREAMS x >":       true,
		"XREADGROUP GROUP g c NOACK STREAMS x >": true,
		"XCLAIM x g other 0 1":                   true,
		"XGROUP CREATE x new 0":                  true,
		"XGROUP DESTROY x idle":                  true,
		"XGROUP DELCONSUMER x g c":               true,
		"XGROUP SETID x idle 0":                  true,
		"XSETID x 9":                             true,
		"XREADGROUP GROUP idle c STREAMS x >":    false,
		"XREADGROUP GROUP g c STREAMS x 0":       false,
		"XACK x g 2":                             false,
	} {
		for _, level := range []Level{release.Level120, release.LevelGroupWatches} {
			m := atLevel(t, level)
			for _, setup := range []string{
				"SET s 1", "XADD x 1 f v", "XADD x 2 f v", "XGROUP CREATE x g 0", "XGROUP CREATE x idle $",
				"XREADGROUP GROUP g c COUNT 1 STREAMS x >",
			} {
				execute(t, m, setup)
			}
			plain := m.Watch(0, words("x", "s", "absent"), 0)
			whole := slices.Clone(plain)
			m.WatchGroups(whole)
			execute(t, m, line)
			if !m.WatchesHold(plain) {
				t.Errorf("level %d: %s broke a plain watch", level, line)
			}
			if holds := m.WatchesHold(whole); holds == (breaks && level == release.LevelGroupWatches) {
				t.Errorf("level %d, %s: the watch of the groups holds: %t", level, line, holds)
			}
		}
	}
}
