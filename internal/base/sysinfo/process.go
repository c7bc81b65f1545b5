package sysinfo

import (
	"os"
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
