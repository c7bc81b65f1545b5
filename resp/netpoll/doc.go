// Package netpoll waits for many sockets at once, and reads and writes them without blocking (ADR 12).
//
// One goroutine at a time calls a Poller's Wait or Poll; any may add and remove sockets, or call Wake. The package
// starts no goroutine and closes no socket. Waiting for input works on Linux only. Elsewhere New fails, the caller
// gives each connection a goroutine, and hang-ups are found with poll(2). The build tag "portable" selects that code on
// Linux too, so that it can be tested there.
package netpoll
