package testcluster

import (
	"fmt"
	"os"
	"strings"
)

// AnonymousMemory returns the resident bytes of a process that no file backs, or 0 if /proc does not tell.
func AnonymousMemory(pid int) int64 { return memoryField(pid, "RssAnon:") }

// PeakMemory returns the most resident bytes that a process has had, or 0 if /proc does not tell.
func PeakMemory(pid int) int64 { return memoryField(pid, "VmHWM:") }

func memoryField(pid int, name string) int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), name)
	var kib int64
	_, _ = fmt.Sscan(rest, &kib)
	return kib << 10
}
