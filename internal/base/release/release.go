// Package release has the table of the cluster's levels (docs/adr/0028), and the oldest release with which this build
// runs. A level says which behaviour all members follow, and what a log entry does at a level never changes.
package release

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
