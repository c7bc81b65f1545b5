// Package inspect describes the log, the snapshots and the stable store of a stopped node. It changes nothing. If a
// file is damaged, its functions return what is readable together with the error.
package inspect
