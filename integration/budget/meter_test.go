//go:build linux

package budget

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// useCountingProgram builds the program with testdata/allocations.go, and makes it the one that testcluster runs.
func useCountingProgram(t *testing.T) {
	const source = "../../cmd/redoubt"
	overlay := testenv.WriteFile(t, filepath.Join(t.TempDir(), "overlay.json"),
		fmt.Sprintf(`{"Replace": {"%s/allocations.go": "testdata/allocations.go", %q: %q}}`,
			source, commitSaver, withoutCommitSaves(t)))
	self, err := os.Executable()
	testenv.Must(t, err)
	program := filepath.Join(filepath.Dir(self), "redoubt-counting") // testcluster keeps the path beyond this test.
	build := exec.Command("go", "build", "-overlay", overlay, "-ldflags=-s -w", "-o", program, source)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	t.Setenv("REDOUBT_BIN", program)
}

const commitSaver = "../../cluster/internal/members/rollback/fork.go"

// withoutCommitSaves returns the path of a copy of commitSaver whose timer does not fire during the test. While writes
// arrive, a node saves its commit index every 20 ms. On a busy machine a traced write takes longer than that, so every
// reading would include a save.
func withoutCommitSaves(t *testing.T) string {
	period := regexp.MustCompile(`(committedSavePeriod = ).*`)
	text := testenv.ReadText(t, commitSaver)
	if !period.MatchString(text) {
		t.Fatalf("%s no longer matches %s", commitSaver, period)
	}
	return testenv.WriteFile(t, filepath.Join(t.TempDir(), "copy.go"), period.ReplaceAllString(text, "${1}time.Hour"))
}

func needTracing(t *testing.T) {
	if out, err := exec.Command("strace", "-D", "-o", os.DevNull, "true").CombinedOutput(); err != nil {
		testenv.Skipf(t, "strace cannot count system calls here: %v %s", err, out)
	}
}

// runtimeCalls are those with which Go waits, schedules and manages memory. Their number depends on timing.
const runtimeCalls = "/^(futex|nanosleep|epoll_p?wait|clock_gettime|sched_.*|rt_sig.*|sigaltstack|tgkill|get[pt]id|clone3?|" +
	"restart_syscall|madvise|mmap|munmap|prctl)$"

// question asks a process for its allocations. The answer repeats it, so both can be told from the work in the trace.
const question = "allocations"

// logWrite matches a write to a segment of the log, and captures its size.
var logWrite = regexp.MustCompile(`write\w*\(\d+<.*\.wal>.* = (\d+)\n`)

// meter counts what one run of a process does.
type meter struct {
	addr  string
	conn  net.Conn // is nil until the first reading
	trace *os.File
	// unfinished is the part of a line that strace had written at the last reading.
	unfinished string
	// allocations is the process's total at the last reading.
	allocations uint64
}

func newMeter(t *testing.T) *meter {
	trace, err := os.Create(filepath.Join(t.TempDir(), "trace"))
	testenv.Must(t, err)
	m := &meter{addr: testcluster.FreeAddr(t), trace: trace}
	t.Cleanup(func() {
		_ = trace.Close()
		if m.conn != nil {
			_ = m.conn.Close()
		}
	})
	return m
}

// wrapper returns the command under which the process must run.
func (m *meter) wrapper() []string {
	return []string{
		"env", "BUDGET_ADDR=" + m.addr, "GOMAXPROCS=2", // The number of event loops follows that of the cores.
		"strace", "--daemonize", // The process stays the test's child, and so gets its signals.
		"--follow-forks", "--seccomp-bpf", "--trace=!" + runtimeCalls, "--successful-only", "--signal=none",
		"--decode-fds=path", "--quiet=all", "--output=" + m.trace.Name(),
		// A sync is counted but not made. On a busy disk it would take so long that a timer meets every write.
		"--inject=fsync,fdatasync:retval=0",
	}
}

// newAllocations returns the number of allocations since its last call.
func (m *meter) newAllocations(t *testing.T) float64 {
	var err error
	if m.conn == nil {
		m.conn, err = net.Dial("tcp", m.addr)
		testenv.Must(t, err)
	}
	testenv.Must(t, m.conn.SetDeadline(time.Now().Add(testcluster.AwaitTimeout)))
	_, err = io.WriteString(m.conn, question)
	testenv.Must(t, err)
	answer := make([]byte, len(question)+8)
	_, err = io.ReadFull(m.conn, answer)
	testenv.Must(t, err)
	before := m.allocations
	m.allocations = binary.BigEndian.Uint64(answer[len(question):])
	return float64(m.allocations - before)
}

// newCalls returns the number of system calls since its last call, and the bytes that they have written to the log.
func (m *meter) newCalls(t *testing.T) (calls, logged float64) {
	more, err := io.ReadAll(m.trace)
	testenv.Must(t, err)
	text := m.unfinished + string(more)
	end := strings.LastIndexByte(text, '\n') + 1
	m.unfinished = text[end:]
	for line := range strings.Lines(text[:end]) {
		// A thread is woken through an eventfd only if it happens to sleep.
		if strings.Contains(line, "[eventfd]") || strings.Contains(line, `"`+question) {
			continue
		}
		calls++
		if match := logWrite.FindStringSubmatch(line); match != nil {
			size, _ := strconv.ParseFloat(match[1], 64) // The pattern admits only digits.
			logged += size
		}
	}
	return calls, logged
}
