// Package fsm is the replicated state machine. Its state is a pure function of the log: it reads no clock, draws no
// randomness, starts no goroutine and never depends on map order. Each entry brings its own timestamp and seed. The
// package knows nothing of Raft, sockets or configuration files.
//
// Machine owns the state and one lock. Package cluster applies batches of entries (Begin) and calls Restore from Raft's
// FSM goroutine, in log order. Connections call View concurrently, between entries. Snapshot takes a copy-on-write view
// in microseconds, which any goroutine can write out while entries are applied. Machines that have applied the same log
// have the same Digest, whether they replayed it or restored a snapshot.
//
// Imports run downwards through these packages:
//
//	fsm           Machine: entries, reads, snapshots, imports, users
//	fsm/internal  the machine's parts, in groups such as types, structures, entries and memory
//	fsm/script    EVAL, FCALL, the script cache and function libraries
//	fsm/internal/commands  command tables and executors, one package per data type
//	fsm/engine    Tx, the executors' API: keys, time, events, blocking, propagation
//	fsm/store     databases and values
//	fsm/command   types shared with the rest of the project
//
// Every command runs through engine.Run, except those that a script issues with redis.call and those that a slot move
// replays.
package fsm
