//go:build !linux

package sysinfo

import (
	"runtime"
	"time"
)

func OSName() string { return runtime.GOOS + " " + runtime.GOARCH }

func MachineMemory() int64 { return 0 }

func AvailableMemory() int64 { return 0 }

func AvailableWithin(limit int64) int64 { return limit }

func mainThread(time.Duration) (sys, user time.Duration) { return 0, 0 }
