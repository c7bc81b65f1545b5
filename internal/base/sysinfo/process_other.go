//go:build !linux

package sysinfo

import "runtime"

func OSName() string { return runtime.GOOS + " " + runtime.GOARCH }

func TotalMemory() int64 { return 0 }

func MachineMemory() int64 { return 0 }

func AvailableMemory() int64 { return 0 }

func ResourceUsage() CPUTimes { return CPUTimes{} }
