//go:build !linux

package storage

import "syscall"

// bootID returns a text that changes when the machine restarts, or "".
func bootID() string {
	id, err := syscall.Sysctl("kern.bootsessionuuid")
	if err != nil {
		id, _ = syscall.Sysctl("kern.boottime")
	}
	return id
}
