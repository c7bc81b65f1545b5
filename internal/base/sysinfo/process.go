package sysinfo

import (
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// CPUTimes are processor times since the process started. The main thread is one of many that serve clients.
type CPUTimes struct{ Sys, User, SysChildren, UserChildren, SysMain, UserMain time.Duration }

// ProcessRSS returns the resident set size in bytes.
func ProcessRSS() int64 {
	b, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	f := strings.Fields(string(b))
	if len(f) < 2 {
		return 0
	}
	pages, _ := strconv.ParseInt(f[1], 10, 64)
	return pages * int64(os.Getpagesize())
}

// PeakRSS returns the largest resident set size of the process so far, in bytes. Where the system does not say, it is
// what the runtime has obtained.
func PeakRSS() int64 {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	number, _, _ := strings.Cut(rest, "kB")
	if kib, err := strconv.ParseInt(strings.TrimSpace(number), 10, 64); err == nil {
		return kib << 10
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.Sys)
}
