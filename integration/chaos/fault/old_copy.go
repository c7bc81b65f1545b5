package fault

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// exposedWithin is how long oldCopy waits for the other members to know that a copy is out of date.
const exposedWithin = 6 * time.Second

// oldCopy puts a node's data directory back from an earlier copy, mostly while one other node has missed the latest
// writes and the rest are down. These two must not form a quorum. The node is told that it is an old copy only half of
// the time, or if the others cannot know.
func oldCopy(ctx context.Context, f *Fault) (string, error) {
	told, alone := f.r.IntN(2) == 0 || f.mixed, f.r.IntN(4) != 0
	nodes := f.c.shuffled(f.r)
	victim, behind := nodes[0], nodes[1]
	saved := filepath.Join(f.c.o.Dir, victim.ID+".copy")
	defer os.RemoveAll(saved)
	if err := victim.copyTo(saved); err != nil {
		return victim.ID, err
	}
	told = !victim.awaitExposed(ctx) || told
	what := victim.ID + " is put back"
	if told {
		what += " with --old-copy"
	}
	if alone {
		what += ", " + behind.ID + " is behind and the others are down"
		behind.Kill9()
		if !tick.Sleep(ctx, awayFor) {
			return what, ctx.Err()
		}
		_ = inParallel(nodes, kill) // kill does not fail
	}
	victim.Kill9()
	if told {
		f.c.mu.Lock()
		victim.passingFlags = []string{"--old-copy"}
		f.c.mu.Unlock()
	}
	err := errors.Join(victim.disk.Free(), os.RemoveAll(victim.dir), copyDir(saved, victim.dir))
	if err != nil {
		return what, err
	}
	return what, errors.Join(victim.Launch(), behind.Launch())
}

// copyTo takes a snapshot of the node's directory, as of one moment.
func (n *Node) copyTo(dir string) error {
	if n.paused() {
		return copyDir(n.dir, dir)
	}
	err := n.Pause()
	if err == nil {
		err = copyDir(n.dir, dir)
	}
	return errors.Join(err, n.Continue())
}

func copyDir(from, to string) error {
	if err := tool("cp", "-a", from, to); err != nil {
		return err
	}
	return tool("sync", "-f", to)
}

// awaitExposed reports whether all other members have saved that n has come further than it is now.
func (n *Node) awaitExposed(ctx context.Context) bool {
	info, err := n.raftInfo()
	last, parseErr := strconv.ParseUint(info["raft_last_index"], 10, 64)
	if err != nil || parseErr != nil {
		return false
	}
	return await(ctx, exposedWithin, "the copy is known to be old", func() bool {
		return !slices.ContainsFunc(others(n.c.Nodes(), n), func(o *Node) bool { return o.remembers(n) <= last })
	}) == nil
}

// remembers returns the log index that n has saved for another member (docs/internals/FORMATS.md), or 0.
func (n *Node) remembers(other *Node) uint64 {
	file, _ := os.ReadFile(filepath.Join(n.dir, "progress"))
	_, body, _ := bytes.Cut(file, []byte("\n"))
	var saved struct {
		Progress map[string]struct{ Index uint64 }
	}
	_ = json.Unmarshal(body, &saved)
	return saved.Progress[other.ID].Index
}
