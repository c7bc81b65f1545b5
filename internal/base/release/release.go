// Package release names the cluster level of each release (docs/adr/0028). A feature declares a constant of its own
// that equals one of these, so a search for the name finds all that a release changed in the state machine.
package release

import "strings"

const (
	// Level050 is the level of release 0.5.0. What an entry does at this level never changes.
	Level050 = 13
	// Level060 is the level of release 0.6.0. What an entry does at this level never changes.
	Level060 = 14
	// Level070 is the level of release 0.7.0. What an entry does at this level never changes.
	Level070 = 15
	// Level100 is the level of release 1.0.0. What an entry does at this level never changes.
	Level100 = 16
	// Level110 is the level of release 1.1.0. What an entry does at this level never changes.
	Level110 = 17
	// Level120 is the level of release 1.2.0. What an entry does at this level never changes.
	Level120 = 18
	// Level130 is the level of the next release. New behaviour starts here. The first change that uses it must also
	// raise fsm.LevelNewest, because a build that announced it earlier would claim behaviour that it lacks.
	Level130 = 19
)

// LevelOf returns the level of a release whose nodes name only their version, or 0 for any other version. Text may
// follow the version.
func LevelOf(version string) uint32 {
	for prefix, level := range map[string]uint32{
		"0.5.": Level050, "0.6.": Level060, "0.7.": Level070, "1.0.": Level100, "1.1.": Level110,
	} {
		if strings.HasPrefix(strings.TrimPrefix(version, "v"), prefix) {
			return level
		}
	}
	return 0
}
