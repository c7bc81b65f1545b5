// Package script runs Lua scripts and functions: EVAL, FCALL, SCRIPT, FUNCTION and the redis library (ADR 19, ADR 22).
//
// Its executors run under the state machine's lock, either in a log entry on every node or in a read on one node.
// Everything that a logged script can observe, including error texts and step counts, must be the same on all nodes, so
// changing any of it requires a new cluster level (ADR 28). Only log entries modify Cache and Functions. Compiler has
// its own lock, because reads use it concurrently.
package script
