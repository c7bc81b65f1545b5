// Package sysinfo reports the resources of the host or container and the process's use of them. Its functions may be
// called from any goroutine. They return zero for values that the system does not provide.
package sysinfo

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
)

// MemoryLimit returns the process's cgroup memory limit in bytes, or 0 if there is none.
func MemoryLimit() int64 { return memoryLimit(os.DirFS("/")) }

// ReadMemoryLimit is MemoryLimit for a caller that must tell a lifted limit from one that cannot be read.
func ReadMemoryLimit() (limit int64, known bool) {
	return leastLimit(os.DirFS("/"), cgroupV2Limit, cgroupV1Limit)
}

// MemoryHigh returns the bytes above which the kernel throttles the process's cgroup, or 0 if it never does.
func MemoryHigh() int64 { return memoryHigh(os.DirFS("/")) }

// The memory limit of a control group, versions 2 and 1.
const (
	cgroupV2Root  = "sys/fs/cgroup"
	cgroupV2Limit = "memory.max"
	cgroupV2High  = "memory.high"
	cgroupV1Root  = "sys/fs/cgroup/memory"
	cgroupV1Limit = "memory.limit_in_bytes"
	cgroupV1Stat  = "memory.stat"
	controller    = "memory"
	unlimitedMin  = 1 << 60 // Version 1 reports "unlimited" as a huge number.
)

func memoryLimit(root fs.FS) int64 {
	limit, _ := leastLimit(root, cgroupV2Limit, cgroupV1Limit)
	return limit
}

func memoryHigh(root fs.FS) int64 {
	high, _ := leastLimit(root, cgroupV2High, "")
	return high
}

// leastLimit returns the lowest value that a limit has in the process's cgroups. v1File is empty if version 1 lacks it.
// The value is known if some cgroup has the file, and each such file could be read.
func leastLimit(root fs.FS, v2File, v1File string) (least int64, known bool) {
	text, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return 0, false
	}
	var found, failed bool
	for line := range strings.Lines(string(text)) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3) // number:controllers:path
		if len(f) < 3 {
			continue
		}
		top, file := cgroupV2Root, v2File
		switch {
		case f[1] == "":
		case v1File != "" && strings.Contains(","+f[1]+",", ","+controller+","):
			top, file = cgroupV1Root, v1File
		default:
			continue
		}
		// The limits of all ancestors apply too. In a container the path may be the host's, and only the root is
		// visible.
		for p := path.Join("/", f[2]); ; p = path.Dir(p) {
			n, err := readLimit(root, path.Join(top, p, file))
			if err == nil && top == cgroupV1Root {
				n, err = withAncestors(root, path.Join(top, p), n)
			}
			found = found || err == nil
			failed = failed || err != nil && !errors.Is(err, fs.ErrNotExist)
			least = lowerLimit(least, n)
			if p == "/" {
				break
			}
		}
	}
	return least, found && !failed
}

// withAncestors lowers the limit of a cgroup of version 1 to the limit that the cgroup inherits. A container cannot see
// the ancestors of its cgroup, and Amazon's ECS sets the limit on one of those. Version 2 does not report such a limit.
func withAncestors(root fs.FS, dir string, own int64) (int64, error) {
	stat, err := fs.ReadFile(root, path.Join(dir, cgroupV1Stat))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return own, err
	}
	for line := range strings.Lines(string(stat)) {
		if text, found := strings.CutPrefix(line, "hierarchical_memory_limit "); found {
			inherited, err := parseLimit(text)
			return lowerLimit(own, inherited), err
		}
	}
	return own, nil
}

// lowerLimit returns the lower of two limits, where 0 stands for none.
func lowerLimit(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

func readLimit(root fs.FS, name string) (int64, error) {
	data, err := fs.ReadFile(root, name)
	if err != nil {
		return 0, err
	}
	return parseLimit(string(data))
}

func parseLimit(text string) (int64, error) {
	text = strings.TrimSpace(text)
	if text == "max" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n >= unlimitedMin {
		return 0, err
	}
	return int64(n), nil
}
