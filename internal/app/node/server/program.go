package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/files/readonce"
)

// RedisName is the file name under which the program stands in for Redis.
const RedisName = "redis-server"

// ProgramPath returns the path by which the program runs itself again. The kernel names a process after that path, and
// scripts look for Redis by its name, so a link of that name is preferred to its target.
func ProgramPath() (string, error) {
	program, err := os.Executable()
	if err != nil || filepath.Base(os.Args[0]) != RedisName {
		return program, err
	}
	link, _ := exec.LookPath(os.Args[0]) // The comparison below fails if it has found nothing, or another program.
	linked, linkErr := os.Stat(link)
	own, ownErr := os.Stat(program)
	if linkErr == nil && ownErr == nil && os.SameFile(linked, own) {
		return link, nil
	}
	return program, nil
}

// reexec execs the program with the same process id, and the same arguments followed by more. That discards everything
// of the failed node, including stuck goroutines. It returns only on failure.
//
// The arguments have their secrets, which the new program overwrites in its turn. Stars in their place would become the
// password of a release that has been put at the program's path meanwhile.
func reexec(more ...string) error {
	program, err := ProgramPath()
	if err != nil {
		return err
	}
	inputs, err := readonce.Save()
	if err != nil {
		return err
	}
	env := os.Environ()
	if inputs != nil {
		defer inputs.Close()
		fd, err := syscall.Dup(int(inputs.Fd())) // Unlike the original, the copy stays open across the exec.
		if err != nil {
			return err
		}
		defer syscall.Close(fd)
		env = append(env, readonce.Variable(fd))
	}
	return execProgram(program, append(os.Args, more...), env)
}
