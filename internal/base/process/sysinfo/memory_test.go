package sysinfo

import (
	"testing"
	"testing/fstest"
)

func TestMemoryHighIsNoLimit(t *testing.T) {
	root := fstest.MapFS{
		"proc/self/cgroup":                        {Data: []byte("0::/slice/service\n")},
		"sys/fs/cgroup/slice/memory.high":         {Data: []byte("1048576\n")},
		"sys/fs/cgroup/slice/service/memory.high": {Data: []byte("max\n")},
		"sys/fs/cgroup/slice/service/memory.max":  {Data: []byte("2097152\n")},
	}
	if high, limit := memoryHigh(root), memoryLimit(root); high != 1<<20 || limit != 2<<20 {
		t.Errorf("throttled above %d bytes, and limited to %d", high, limit)
	}
}

func TestMemoryLimit(t *testing.T) {
	const self = "proc/self/cgroup"
	for name, tt := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"none": {nil, 0},
		"version 2, in a container": {map[string]string{
			self: "0::/\n", "sys/fs/cgroup/memory.max": "536870912\n",
		}, 512 << 20},
		"version 2, a service of systemd": {map[string]string{
			self:                                    "0::/system.slice/redoubt.service\n",
			"sys/fs/cgroup/system.slice/memory.max": "1073741824\n", "sys/fs/cgroup/system.slice/redoubt.service/memory.max": "max\n",
		}, 1 << 30},
		"version 2, no limit": {map[string]string{
			self: "0::/user.slice\n", "sys/fs/cgroup/user.slice/memory.max": "max\n",
		}, 0},
		"version 1, in a container that sees the host's path": {map[string]string{
			self: "5:cpuset:/docker/ab\n4:cpu,memory:/docker/ab\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "268435456\n",
		}, 256 << 20},
		"version 1, no limit": {map[string]string{
			self: "4:memory:/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 0},
		"version 1, a limit on a parent that is not mounted": {map[string]string{
			self: "4:memory:/ecs/task/container\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/memory.stat": "rss 0\nhierarchical_memory_limit 268435456\nhierarchical_memsw_limit 4096\n",
		}, 256 << 20},
		"version 1, a parent that is tighter than the container": {map[string]string{
			self: "4:memory:/ecs/task/container\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "536870912\n",
			"sys/fs/cgroup/memory/memory.stat": "hierarchical_memory_limit 268435456\n",
		}, 256 << 20},
		"version 1, no limit on any parent": {map[string]string{
			self: "4:memory:/\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/memory.stat": "hierarchical_memory_limit 9223372036854771712\n",
		}, 0},
		"version 2, the tightest of several parents": {map[string]string{
			self: "0::/a/b/c\n", "sys/fs/cgroup/a/memory.max": "1048576\n",
			"sys/fs/cgroup/a/b/memory.max": "max\n", "sys/fs/cgroup/a/b/c/memory.max": "2097152\n",
		}, 1 << 20},
		"both, and the tighter one in version 1": {map[string]string{
			self: "4:memory:/a\n0::/a\n", "sys/fs/cgroup/memory/a/memory.limit_in_bytes": "1048576\n", "sys/fs/cgroup/a/memory.max": "2097152",
		}, 1 << 20},
	} {
		root := fstest.MapFS{}
		for name, text := range tt.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := memoryLimit(root); got != tt.want {
			t.Errorf("%s: %d bytes, want %d", name, got, tt.want)
		}
	}
}

func TestUnreadableLimitIsNotALiftedOne(t *testing.T) {
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/slice/service\n")}}
	if _, known := leastLimit(root, cgroupV2Limit, ""); known {
		t.Error("the limit is known without a file")
	}
	root["sys/fs/cgroup/slice/memory.max"] = &fstest.MapFile{Data: []byte("max\n")}
	for text, want := range map[string]bool{"max\n": true, "4096\n": true, "": false, "-1": false, "much": false} {
		root["sys/fs/cgroup/slice/service/memory.max"] = &fstest.MapFile{Data: []byte(text)}
		if _, known := leastLimit(root, cgroupV2Limit, ""); known != want {
			t.Errorf("%q is known: %t", text, known)
		}
	}
}

func TestUnreadableLimitOfAParentIsNotALiftedOne(t *testing.T) {
	root := fstest.MapFS{
		"proc/self/cgroup":                           {Data: []byte("4:memory:/task/container\n")},
		"sys/fs/cgroup/memory/memory.limit_in_bytes": {Data: []byte("9223372036854771712\n")},
	}
	for text, want := range map[string]bool{"4096": true, "much": false} {
		root["sys/fs/cgroup/memory/memory.stat"] = &fstest.MapFile{Data: []byte("hierarchical_memory_limit " + text)}
		if _, known := leastLimit(root, cgroupV2Limit, cgroupV1Limit); known != want {
			t.Errorf("%q is known: %t", text, known)
		}
	}
}
