// Package acl implements the access control lists of Redis 7.0, with Valkey's rules for databases: it parses rules into
// users, and compiles a user's permissions against a command table. It reads no clock or setting and starts no
// goroutine. Returned values are immutable, so the state machine, snapshots and connections can share them
// across goroutines.
//
// Rules are stored as given, one per command or category, and "+@read" is expanded only when permissions are compiled.
// Nodes of different versions therefore store identical users even if one of them knows more commands.
package acl
