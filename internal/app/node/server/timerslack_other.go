//go:build !linux

package server

// RelaxTimers does nothing outside Linux.
func RelaxTimers() {}
