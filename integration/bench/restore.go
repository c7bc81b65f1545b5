//go:build linux

package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// laterWrites is how often each key is written again after the fill.
const laterWrites = 5

// restore measures "redoubt restore --archive" into a new cluster, for each number of keys.
func (b *bench) restore() {
	b.table = table{columns: []string{"s", "s of the replay", "peak MiB of the command", "peak MiB of the leader"}}
	for _, keys := range b.keys {
		b.scoped(func() {
			at, url := b.first(), b.archiveFolder()
			at.keys = keys
			b.scoped(func() { b.writeHistory(url, at) })
			for range b.rounds {
				b.scoped(func() { b.restoreHistory(url, at) })
			}
		})
	}
}

// writeHistory leaves an archive. It has the bases that the cluster takes by itself.
func (b *bench) writeHistory(url string, at shape) {
	s := b.startRedoubt(1, "--archive-url", url)
	for range 1 + laterWrites {
		clear(s.filled)
		s.fill(fillKeys, at)
	}
	archiving{system: s}.awaitArchived()
}

func (b *bench) restoreHistory(url string, at shape) {
	s := b.startRedoubt(b.nodes)
	run := func(more ...string) (seconds, peakMiB float64) {
		return b.measureTool(append([]string{"restore", "--archive", url, "--addr", s.members()[0].addr}, more...)...)
	}
	replay, _ := run("--dry-run")
	took, peak := run()
	if got := s.cluster.Do("DBSIZE").Int; got <= int64(at.keys) { // There is also settleKey.
		b.Fatalf("%d keys were restored", got)
	}
	b.table.add(fmt.Sprintf("restore of %d keys and %d later writes", at.keys, laterWrites*at.keys), redoubt,
		took, replay, peak, s.usage(s.members())[0].peak)
}

// archiveFolder returns the URL of a new folder.
func (b *bench) archiveFolder() string {
	dir, err := filepath.Abs(b.TempDir())
	b.must(err)
	return objstore.FolderURL(dir)
}

// measureTool runs a command of the program, which must succeed.
func (b *bench) measureTool(args ...string) (seconds, peakMiB float64) {
	cmd, begin := exec.CommandContext(b.ctx, testcluster.Binary(b), args...), time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	return time.Since(begin).Seconds(), float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) / 1024
}
