// Package pause is the state of CLIENT PAUSE on one node. Any goroutine may use it. The Wait methods block their
// caller, so an event loop asks Active first and hands the connection to a goroutine.
package pause
