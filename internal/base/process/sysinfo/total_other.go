//go:build !linux && !darwin

package sysinfo

// TotalMemory returns 0, because the host's memory is not known.
func TotalMemory() int64 { return 0 }
