//go:build !linux

package sysinfo

import (
	"runtime"
	"time"
)

func OSName() string { return runtime.GOOS + " " + runtime.GOARCH }

func MachineMemory() int64 { return 0 }

func AvailableMemory() int64 { return 0 }

func mainThread() (sys, user time.Duration) { return 0, 0 }
