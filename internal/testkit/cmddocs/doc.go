// Package cmddocs generates docs/reference/COMMANDS.md from the command table: the supported commands, their
// differences from Redis 7.0, and the unsupported ones. A test fails if the page is out of date, and make rewrite
// regenerates it. Page is a pure function of the table and of the notes in notes.go and redis.go.
package cmddocs
