package clienttest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	programTimeout = 2 * time.Minute           // far above what any program takes
	readyMax       = 16                        // no program prints READY more often
	installedMark  = "node_modules/.installed" // a copy of the lock file of the last installation
	// debianPython is the interpreter that Debian's python3-redis belongs to. Another one may come first in PATH.
	debianPython = "/usr/bin/python3"
)

// program is a client program that exercises one library.
type program struct {
	name, dir string
	args      []string
}

func nodeProgram(name string) program {
	return program{name, "node", []string{"node", name + ".js"}}
}

func pythonProgram(name string) program {
	return program{name, "python", []string{debianPython, "-B", name + ".py"}}
}

// goProgram runs one test of the module in the directory go.
func goProgram(name string) program {
	return program{name, "go", []string{goBinary(), "-test.v", "-test.run", "^" + name + "$"}}
}

// goBinary returns a path next to the test executable, in a directory that go test removes.
func goBinary() string {
	self, err := os.Executable()
	if err != nil {
		panic(err)
	}
	return filepath.Join(filepath.Dir(self), "client-programs")
}

// prepare builds the Go programs and installs the Node modules. In the short run it also makes the test parallel.
func prepare(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Parallel()
	}
	testenv.Must(t, buildOnce())
}

var buildOnce = sync.OnceValue(func() error {
	tags := "-tags=" + testenv.Size("", "rueidis")
	return errors.Join(installNodeModules("node", "--omit=optional"),
		run("go", "go", "test", "-c", "-vet=off", "-ldflags=-w", tags, "-o", goBinary(), "."))
})

// installNodeModules runs npm ci if the lock file has changed. Otherwise it needs no network.
func installNodeModules(dir string, flags ...string) error {
	lock, err := os.ReadFile(filepath.Join(dir, "package-lock.json"))
	if err != nil {
		return err
	}
	mark := filepath.Join(dir, installedMark)
	if installed, err := os.ReadFile(mark); err == nil && bytes.Equal(installed, lock) {
		return nil
	}
	args := append([]string{"ci", "--ignore-scripts", "--no-audit", "--no-fund"}, flags...)
	if err := run(dir, "npm", args...); err != nil {
		return err
	}
	return os.WriteFile(mark, lock, 0o644)
}

func run(dir, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return errors.New(cmd.String() + ": " + err.Error() + " (scripts/test-deps.sh installs what is needed)\n" + string(out))
	}
	return nil
}

// running is a program that has been started.
type running struct {
	program
	cmd   *exec.Cmd
	stdin io.WriteCloser
	out   output
	ended chan error // receives the result of Wait
}

// start starts a program on the servers at addrs.
func (p program) start(t *testing.T, addrs []string) *running {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), programTimeout)
	r := &running{
		program: p,
		cmd:     exec.CommandContext(ctx, p.args[0], p.args[1:]...),
		out:     output{ready: make(chan struct{}, readyMax)},
		ended:   make(chan error, 1),
	}
	r.cmd.Dir = p.dir
	r.cmd.Env = append(os.Environ(), "REDOUBT_ADDRS="+strings.Join(addrs, ","))
	r.cmd.Stdout, r.cmd.Stderr = &r.out, &r.out
	stdin, err := r.cmd.StdinPipe()
	if err == nil {
		err = r.cmd.Start()
	}
	if err != nil {
		t.Fatalf("%s: %v (scripts/test-deps.sh installs what is needed)", p.name, err)
	}
	r.stdin = stdin
	exited := make(chan struct{})
	go func() {
		r.ended <- r.cmd.Wait()
		close(exited)
	}()
	t.Cleanup(func() { // a failed test must not leave the program running
		cancel()
		<-exited
	})
	return r
}

// awaitReady waits until the program prints its next READY line.
func (r *running) awaitReady(t *testing.T) {
	t.Helper()
	select {
	case <-r.out.ready:
	case err := <-r.ended:
		t.Fatalf("%s ended too early: %v\n%s", r.name, err, r.out.buf.Bytes())
	}
}

// awaitSuccess waits until the program exits, and checks its status.
func (r *running) awaitSuccess(t *testing.T) {
	t.Helper()
	if err := <-r.ended; err != nil {
		t.Errorf("%s: %v\n%s", r.name, err, r.out.buf.Bytes())
	}
}

// output collects a program's output. buf may be read once the program has exited.
type output struct {
	buf        bytes.Buffer
	ready      chan struct{} // receives one value per READY line
	readyCount int
}

func (o *output) Write(b []byte) (int, error) {
	n, err := o.buf.Write(b)
	for ; o.readyCount < bytes.Count(o.buf.Bytes(), []byte("READY\n")); o.readyCount++ {
		o.ready <- struct{}{}
	}
	return n, err
}
