// Package pitr is point-in-time recovery: it finds a moment in an archive or in a node's data directory, and restores,
// exports or serves it (docs/operate/RESTORE.md, docs/adr/0052). Package archive has the format and the replay.
//
// Every use of a moment begins with Source.Extract, which replays one shard after the other and writes an ordinary
// backup to a temporary file. So the process needs memory for the largest shard, and what follows is the code that
// handles any backup.
//
// Nothing is guessed and nothing is left out in silence: choice.go asks wherever two histories could be meant, and the
// Plan names the writes (omissions.go) and the users, functions and indexes (definitions.go) that an extract lacks.
//
// The command line calls it from one goroutine, and each call returns when its work is done or has failed.
package pitr
