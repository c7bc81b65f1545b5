// Package readonce remembers the inputs of a process that cannot be read a second time, such as a configuration from a
// pipe, and hands them to the process that continues it: a daemon, or the same program after an exec.
//
// They travel in a file without a name, so that no password appears in a command line, the environment or a folder.
// Any goroutine may call the functions.
package readonce

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"sync"
)

// variable has the descriptor of the file in which a process gets the inputs of the one before it.
const variable = "REDOUBT_INHERITED_INPUTS"

var inputs struct {
	sync.Mutex
	byName map[string][]byte
	lost   error // why those of the process before this one could not be read
}

// Read returns the input of that name. It calls read only if neither this process nor one before it has done so.
func Read(name string, read func() ([]byte, error)) ([]byte, error) {
	inputs.Lock()
	defer inputs.Unlock()
	if err := inherit(); err != nil {
		return nil, err
	}
	if data, ok := inputs.byName[name]; ok {
		return data, nil
	}
	data, err := read()
	if err == nil {
		inputs.byName[name] = data
	}
	return data, err
}

// Has reports whether an input of that name has been read.
func Has(name string) bool {
	inputs.Lock()
	defer inputs.Unlock()
	if inherit() != nil {
		return true // Read then reports the error.
	}
	_, ok := inputs.byName[name]
	return ok
}

// inherit takes the inputs of the process before this one, at its first call. The caller holds the lock.
func inherit() error {
	if inputs.byName != nil {
		return inputs.lost
	}
	inputs.byName = map[string][]byte{}
	if fd, err := strconv.ParseUint(os.Getenv(variable), 10, 31); err == nil {
		f := os.NewFile(uintptr(fd), "inherited inputs")
		defer f.Close()
		if err := json.NewDecoder(io.NewSectionReader(f, 0, math.MaxInt64)).Decode(&inputs.byName); err != nil {
			inputs.lost = fmt.Errorf("read the configuration that the process before this one has passed on: %w", err)
		}
		_ = os.Unsetenv(variable) // The descriptor means nothing to a later process.
	}
	return inputs.lost
}

// Save returns a file with all inputs, or nil if there are none. The next process must have it open, and Variable in
// its environment.
func Save() (*os.File, error) {
	inputs.Lock()
	defer inputs.Unlock()
	if len(inputs.byName) == 0 {
		return nil, nil
	}
	f, err := createUnnamed()
	if err != nil {
		return nil, fmt.Errorf("pass on the configuration: %w", err)
	}
	if err := json.NewEncoder(f).Encode(inputs.byName); err != nil {
		return nil, errors.Join(fmt.Errorf("pass on the configuration: %w", err), f.Close())
	}
	return f, nil
}

// Variable returns the entry of the environment for a process that has the file of Save under the descriptor fd.
func Variable(fd int) string { return variable + "=" + strconv.Itoa(fd) }

// createTemporary returns a file that is deleted already.
func createTemporary() (*os.File, error) {
	f, err := os.CreateTemp("", "redoubt-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// linksMax is how many symbolic links Linux follows.
const linksMax = 40

// IsStream reports whether another process may find something else at a path than this one: it is a pipe or a device,
// or names a descriptor, as /dev/stdin does.
func IsStream(path string) bool {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return !info.IsDir()
	}
	for range linksMax {
		dir, _ := filepath.EvalSymlinks(filepath.Dir(path))
		if ofProcess, _ := filepath.Match("/proc/*/fd", dir); ofProcess || dir == "/dev/fd" {
			return true
		}
		target, err := os.Readlink(path)
		if err != nil {
			return false
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(dir, target)
		}
		path = target
	}
	return false
}
