// Package server assembles a node from its data directory, transport, Raft node, RESP
// port and HTTP port, has package join bring it into its cluster, and shuts it down.
// The package owns the process's signals, limits and log, so a process runs one server. "redoubt reset-admin" is here
// because the server executes its request.
//
// "redoubt server" calls Run once, on its main goroutine, and exits when it returns.
package server
