package storage

import "os"

// bootID returns a text that changes when the machine restarts, or "".
func bootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return string(id)
}
