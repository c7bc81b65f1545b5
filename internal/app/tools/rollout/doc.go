// Package rollout makes machines match the folder of "redoubt init", over the operator's own ssh and sudo. ADR 103 has
// the reasons.
//
// A run surveys all machines, makes a plan of steps, shows it, and carries it out. The steps are "redoubt install" on a
// machine, and the restarts of "redoubt cluster roll". A plan follows from what the survey has seen, so a run that was
// interrupted is finished by the next. What no survey could see is written down before the step that needs it: on the
// machine that a restart is due (machine.go), and in the folder all else (provision.Progress).
//
// Rebuild and Rotate change the folder step by step, and make such a run after each. A run belongs to one goroutine.
package rollout
