// Package cutoff ends a command of the tool after its Nth request, so that a test can run it again.
//
// A request is one write to a socket, so a pipelined batch counts once. The writes are counted by tracing the process.
// That needs no hook in the product and no proxy, which the tool would bypass once it has learned the nodes' addresses.
// Where processes cannot be traced, the test is skipped.
package cutoff

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Cut says when and how a run is ended. The zero value lets it finish.
type Cut struct {
	After  int // requests
	Signal syscall.Signal
	// Meanwhile, if set, is called at that point, while the goroutine that made the request waits. It needs no Signal.
	Meanwhile func()
}

// uncounted lets a run finish at full speed.
var uncounted = Cut{After: -1}

// Result describes a run.
type Result struct {
	Output   string // of both streams
	Status   int    // -1 if a signal has ended the process
	Requests int    // up to the cut; not counted in the second run of a Sweep
}

var errCannotTrace = errors.New("processes cannot be traced here")

// Run runs the tool with the arguments, and sends it the signal before the goroutine that made the request goes on.
func (c Cut) Run(t testing.TB, args ...string) Result {
	t.Helper()
	return c.run(t, append([]string{testcluster.Binary(t)}, args...))
}

func (c Cut) run(t testing.TB, command []string) Result {
	t.Helper()
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	testenv.Must(t, err)
	defer output.Close()
	r, err := c.trace(command, output)
	if errors.Is(err, errCannotTrace) {
		testenv.Skipf(t, "%v", err)
	}
	r.Output = testenv.ReadText(t, output.Name())
	if err != nil {
		t.Fatalf("%q: %v\n%s", command[1:], err, r.Output)
	}
	return r
}

// Sweep cuts a command off at many points, and runs it again after each.
type Sweep struct {
	// The command is cut off after each of its First requests, and after as many random Later ones.
	First, Later int
	// Prepare puts the cluster into the state before the command, and returns the command's arguments.
	Prepare func() []string
	// Between, if set, is called after the run that was cut off.
	Between func(cut Result)
	// Check returns an error unless the state is that of one run, or the last run was a refusal that says what to do.
	Check func(last Result) error
}

// Run first checks a run that nothing disturbs, and counts its requests. Then it tries each point with kill -9 and with
// Ctrl-C. The last request is always among the points.
func (s Sweep) Run(t testing.TB) {
	t.Helper()
	whole := Cut{}.Run(t, s.Prepare()...)
	if err := s.Check(whole); err != nil || whole.Status != 0 || whole.Requests == 0 {
		t.Fatalf("an undisturbed run of %d requests ends with %d: %v\n%s", whole.Requests, whole.Status, err, whole.Output)
	}
	points := s.points(whole.Requests)
	t.Logf("cutting off after these of %d requests: %v", whole.Requests, points)
	for _, after := range points {
		for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGINT} {
			testenv.Must(t, s.try(t, Cut{After: after, Signal: signal}))
		}
	}
}

func (s Sweep) points(requests int) (points []int) {
	first := min(s.First, requests-1)
	for i := range first {
		points = append(points, i+1)
	}
	later := rand.Perm(requests - 1 - first)
	for _, i := range later[:min(s.Later, len(later))] {
		points = append(points, first+i+1)
	}
	return append(points, requests)
}

func (s Sweep) try(t testing.TB, c Cut) error {
	t.Helper()
	args := s.Prepare()
	cut := c.Run(t, args...)
	if s.Between != nil {
		s.Between(cut)
	}
	again := uncounted.Run(t, args...)
	if err := s.Check(again); err != nil {
		return fmt.Errorf("%q, %s after request %d: %w\nthe first run ended with %d:\n%s\nthe second with %d:\n%s",
			args, c.Signal, c.After, err, cut.Status, cut.Output, again.Status, again.Output)
	}
	return nil
}

// Succeeded returns an error unless the command has exited with status 0.
func Succeeded(r Result) error {
	if r.Status != 0 {
		return errors.New("the command has failed")
	}
	return nil
}
