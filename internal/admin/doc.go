// Package admin reads the status of a running cluster and changes its membership and leadership. It acts as an ordinary
// client, prints nothing, and reports success only once the cluster has committed a change.
//
// The command line calls it from one goroutine, and each call returns when its work is done or has failed.
package admin
