package sysinfo

import "golang.org/x/sys/unix"

// TotalMemory returns the host's memory in bytes.
func TotalMemory() int64 {
	total, _ := unix.SysctlUint64("hw.memsize") // It is 0 after an error.
	return int64(total)
}
