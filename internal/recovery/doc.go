// Package recovery turns one stopped node into a new cluster after quorum is lost (docs/adr/0023). That can lose
// acknowledged writes, so the caller shows the result of Examine to the operator, and calls Recover only if Check
// passes and the operator agrees.
package recovery
