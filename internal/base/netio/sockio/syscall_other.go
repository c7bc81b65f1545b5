//go:build race || !linux

package sockio

import "syscall"

// The race detector orders a socket's writes and reads only if they go through package syscall.
var read, write = syscall.Read, syscall.Write
