// Package backup moves the whole dataset between a running cluster and a file, as a client. The path "-" stands for the
// terminal's input or output. A file appears under its name only once it is verified and on disk. A restore goes
// through the log and is atomic in each shard (docs/adr/0025). Package fsm/backup has the format.
//
// The command line calls it from one goroutine, and each call returns when its work is done or has failed.
package backup
