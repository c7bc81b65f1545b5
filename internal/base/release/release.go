// Package release names the cluster level of each release (docs/adr/0028). A feature declares a constant of its own
// that equals one of these, so a search for the name finds all that a release changed in the state machine.
package release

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

// LevelMin is the level of the oldest release beside which this build runs. No node serves while its log is below that
// level, so code outside the state machine need not ask for a lower one.
const LevelMin = Level120

// These texts tell an operator what to do about a peer or a log below LevelMin. The command needs --force, because a
// node that waits for LevelMin counts as unhealthy.
const (
	AdviceOlder = "it runs a release before 1.2.0: upgrade to 1.2.0 first, or stop all nodes and start them with " +
		"the new release"
	AdviceNotFinal = `the upgrade to 1.2.0 is not final: once all members run 1.2.0, run "redoubt cluster config set ` +
		`auto-finalize-upgrade yes --force"`
)
