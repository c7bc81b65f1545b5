// Package cmdinfo writes what COMMAND INFO, COMMAND DOCS and the HELP subcommands say of commands, in the layout of
// Redis 7.0. All of it is derived from command.Spec and package syntax. It keeps no state, so any goroutine may call
// it.
package cmdinfo
