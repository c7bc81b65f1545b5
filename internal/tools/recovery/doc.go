// Package recovery turns one stopped node into a new cluster after quorum is lost (docs/adr/0023). That can lose
// acknowledged writes, so the caller shows the result of Examine to the operator, and calls Recover only if Check
// passes and the operator agrees. PlanZone and ZonePlan.Run do the same with the running nodes of a zone
// (docs/adr/0056).
//
// The command line calls it from one goroutine, and each call returns when its work is done or has failed.
package recovery
