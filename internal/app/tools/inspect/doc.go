// Package inspect describes the log, the snapshots and the stable store of a stopped node. It changes nothing. If a
// file is damaged, its functions return what is readable together with the error.
//
// The command line calls it from one goroutine, and each call returns when its work is done or has failed.
package inspect
