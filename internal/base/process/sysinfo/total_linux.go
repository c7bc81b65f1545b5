package sysinfo

import "syscall"

// TotalMemory returns the host's memory in bytes.
func TotalMemory() int64 {
	var si syscall.Sysinfo_t
	if syscall.Sysinfo(&si) != nil {
		return 0
	}
	return int64(uint64(si.Totalram) * uint64(si.Unit)) // 32-bit systems have narrower fields
}
