package sysinfo

import (
	"os"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// CPUTimes are processor times since the process started. The main thread is one of many that serve clients.
type CPUTimes struct{ Sys, User, SysChildren, UserChildren, SysMain, UserMain time.Duration }

var statm = procFile{path: "/proc/self/statm"}

// ProcessRSS returns the resident set size in bytes. Where the system does not say, it is what the runtime holds.
func ProcessRSS() int64 {
	var buf [procLineBytesMax]byte
	pages, ok := numberAt(statm.read(buf[:]), 1)
	if !ok {
		samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
		metrics.Read(samples)
		return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
	}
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

// ResourceUsage returns the processor times of the process.
func ResourceUsage() CPUTimes {
	var self, children syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &self)
	_ = syscall.Getrusage(syscall.RUSAGE_CHILDREN, &children)
	sysMain, userMain := mainThread(time.Duration(self.Stime.Nano() + self.Utime.Nano()))
	return CPUTimes{
		SysMain: sysMain, UserMain: userMain,
		Sys: time.Duration(self.Stime.Nano()), User: time.Duration(self.Utime.Nano()),
		SysChildren: time.Duration(children.Stime.Nano()), UserChildren: time.Duration(children.Utime.Nano()),
	}
}
