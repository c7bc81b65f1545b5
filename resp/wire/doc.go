// Package wire is the server's side of RESP2 and RESP3: Reader cuts a byte stream into commands, and Writer encodes
// replies into memory, both as Redis 7.0 does.
//
// Each is used by one goroutine at a time. The package starts none, writes to no socket, and never allocates by a
// length that a client has only announced. Writer is the command.Reply that the state machine writes to, so it also
// notes what statistics need to know of each reply.
//
// This package is meant for use by other programs, as its example shows.
package wire
