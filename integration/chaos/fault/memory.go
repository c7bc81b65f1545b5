package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
)

// confinement keeps one process within a memory limit.
type confinement interface {
	// command returns a command that runs a node under the limit.
	command(args []string) *exec.Cmd
	// wait waits for the started command, and reports whether it was killed for its memory.
	wait(cmd *exec.Cmd) (killed bool)
	// release must be called once the process has ended, or if it could not start.
	release() error
}

// confine returns the best confinement that this machine allows. A limit of 0 means none.
func confine(limit int64, disk Disk) (confinement, error) {
	switch {
	case limit == 0:
		return unconfined{}, nil
	case Cgroups() != nil:
		return watched{limit}, nil
	case disk == Tmpfs:
		limit += tmpfsBytes // The group is charged for its files there.
	}
	return newCgroup(limit)
}

type unconfined struct{}

func (unconfined) command(args []string) *exec.Cmd { return exec.Command(args[0], args[1:]...) }
func (unconfined) release() error                  { return nil }

func (unconfined) wait(cmd *exec.Cmd) bool {
	_ = cmd.Wait() // The exit status is read from ProcessState.
	return false
}

// watched imitates a cgroup. The node gets the settings that it would derive from one, and is killed above the limit.
type watched struct{ limit int64 }

const watchPeriod = 10 * time.Millisecond

func (w watched) command(args []string) *exec.Cmd {
	if !slices.Contains(args, "--maxmemory") {
		args = append(args, "--maxmemory", strconv.FormatInt(w.limit*4/10, 10))
	}
	cmd := unconfined{}.command(args)
	cmd.Env = append(cmd.Environ(), fmt.Sprint("GOMEMLIMIT=", w.limit*9/10))
	return cmd
}

func (w watched) release() error { return nil }

func (w watched) wait(cmd *exec.Cmd) (killed bool) {
	ended := make(chan struct{})
	go func() {
		unconfined{}.wait(cmd)
		close(ended)
	}()
	for {
		select {
		case <-ended:
			return killed
		case <-time.After(watchPeriod):
			if testcluster.AnonymousMemory(cmd.Process.Pid) > w.limit {
				killed = cmd.Process.Kill() == nil || killed
			}
		}
	}
}

// cgroup is a memory control group below that of this process, with a name that no other run has.
type cgroup struct{ dir string }

// Cgroups returns nil if nodes can get memory control groups, and otherwise the reason why not.
var Cgroups = sync.OnceValue(func() error {
	g, err := newCgroup(1 << 30)
	if err != nil {
		return err
	}
	return errors.Join(g.command([]string{"true"}).Run(), g.release())
})

// ownCgroup returns the directory of this process's memory control group, and the files for the limit and for swap.
func ownCgroup() (dir, limitFile, swapFile string, err error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", "", "", err
	}
	for line := range strings.Lines(string(text)) {
		if _, path, ok := strings.Cut(strings.TrimSpace(line), ":memory:"); ok {
			return filepath.Join("/sys/fs/cgroup/memory", path), "memory.limit_in_bytes", "memory.swappiness", nil
		}
		if path, ok := strings.CutPrefix(strings.TrimSpace(line), "0::"); ok {
			dir = filepath.Join("/sys/fs/cgroup", path)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "cgroup.procs")); err != nil {
		return "", "", "", errors.New("no memory controller")
	}
	return dir, "memory.max", "memory.swap.max", nil
}

func newCgroup(limit int64) (cgroup, error) {
	parent, limitFile, swapFile, err := ownCgroup()
	if err != nil {
		return cgroup{}, err
	}
	var g cgroup
	if g.dir, err = os.MkdirTemp(parent, "redoubt-chaos-"); err != nil {
		return g, err
	}
	if err := g.set(limitFile, limit); err != nil {
		return g, errors.Join(err, g.release())
	}
	_ = g.set(swapFile, 0) // Not every kernel accounts for swap.
	return g, nil
}

func (g cgroup) set(file string, value int64) error {
	f, err := os.OpenFile(filepath.Join(g.dir, file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, value)
	return errors.Join(err, f.Close())
}

// command enters the group before the node starts, because the node reads its limit only then.
func (g cgroup) command(args []string) *exec.Cmd {
	return unconfined{}.command(append([]string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, g.dir}, args...))
}

func (g cgroup) wait(cmd *exec.Cmd) bool {
	unconfined{}.wait(cmd)
	for _, file := range []string{"memory.oom_control", "memory.events"} { // versions 1 and 2
		text, _ := os.ReadFile(filepath.Join(g.dir, file))
		if _, count, ok := strings.Cut(string(text), "\noom_kill "); ok && !strings.HasPrefix(count, "0") {
			return true
		}
	}
	return false
}

// release retries, because a group stays busy for a moment after its last process has ended.
func (g cgroup) release() error {
	return retry(context.Background(), unmountMax, "the cgroup is removed", func() error { return os.Remove(g.dir) })
}
