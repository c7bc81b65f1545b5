package sysinfo

import (
	"bytes"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// OSName returns the system name, release and architecture from uname.
func OSName() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return "Linux"
	}
	text := unix.ByteSliceToString
	return text(u.Sysname[:]) + " " + text(u.Release[:]) + " " + text(u.Machine[:])
}

// MachineMemory returns the host's memory with its swap space, in bytes.
func MachineMemory() int64 {
	var si syscall.Sysinfo_t
	if syscall.Sysinfo(&si) != nil {
		return 0
	}
	return int64((uint64(si.Totalram) + uint64(si.Totalswap)) * uint64(si.Unit)) // 32-bit systems have narrower fields
}

// AvailableMemory returns the smaller of the host's memory and the container's limit, in bytes.
func AvailableMemory() int64 { return AvailableWithin(MemoryLimit()) }

// AvailableWithin is AvailableMemory for a given limit, or 0 for none.
func AvailableWithin(limit int64) int64 {
	total := TotalMemory()
	if limit > 0 && (total == 0 || limit < total) {
		return limit
	}
	return total
}

var mainThreadStat = procFile{path: "/proc/self/task/" + strconv.Itoa(os.Getpid()) + "/stat"}

// tick is the unit of CPU times in /proc.
const tick = 10 * time.Millisecond

// lastMainThread is the latest reading of mainThreadStat. It is good until the process has used validUntil of CPU time.
var lastMainThread struct {
	sync.Mutex
	sys, user, validUntil time.Duration
}

// mainThread returns the CPU times of the initial thread, given the total CPU time of the process. They are read again
// only when the process has run for another tick, because no thread of it can have gained a whole tick before that.
func mainThread(total time.Duration) (sys, user time.Duration) {
	last := &lastMainThread
	last.Lock()
	defer last.Unlock()
	if total >= last.validUntil {
		last.sys, last.user = readMainThread()
		last.validUntil = total + tick
	}
	return last.sys, last.user
}

func readMainThread() (sys, user time.Duration) {
	var buf [procLineBytesMax]byte
	line := mainThreadStat.read(buf[:])
	line = line[bytes.LastIndexByte(line, ')')+1:] // Skip the command name, which may contain anything.
	userTicks, _ := numberAt(line, 11)
	sysTicks, _ := numberAt(line, 12)
	return time.Duration(sysTicks) * tick, time.Duration(userTicks) * tick
}
