// Package recovery makes a new cluster out of what is left after quorum is lost (docs/adr/0023 and 0056). That can lose
// acknowledged writes, so each way has two steps, between which the caller shows the result to the operator:
//
//   - PlanMajority or PlanZone, and then Plan.Run, recover the nodes that run.
//   - Examine, and then Survivor.Recover if Survivor.Check passes, recover the directory of one stopped node.
//
// Of several recoveries that share a node, at most one takes effect (internal/app/clusterclient/agreement). The package
// keeps no state of its own and dials only through clusterclient. Each call returns when its work is done or has
// failed.
package recovery
