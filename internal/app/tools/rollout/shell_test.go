package rollout

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// fakeSSH runs the login command here, as a user for whom sudo wants the password "open sesame".
const fakeSSH = `PATH=$(dirname "$0"):$PATH; echo "Welcome, with no line break" | tr -d '\n'; for word; do :; done; exec sh -c "$word"`

const fakeSudo = `#!/bin/sh
prompt=$3; shift 3
until printf %s "$prompt" >&2; read -r typed || exit 1; [ "$typed" = "open sesame" ]; do echo "Sorry, try again."; done
exec "$@"`

func localShell(t *testing.T, password string) (*shell, error) {
	dir := t.TempDir()
	for name, script := range map[string]string{"ssh": fakeSSH, "sudo": fakeSudo, "id": "#!/bin/sh\necho 1000"} {
		// A child writes the programs, because one that a parallel test has inherited open could not be run.
		write := exec.Command("sh", "-c", `cat >"$0" && chmod +x "$0"`, filepath.Join(dir, name))
		write.Stdin = strings.NewReader(script)
		testenv.Must(t, write.Run())
	}
	s, err := openShell(t.Context(), []string{"sh", filepath.Join(dir, "ssh")}, "db1", func() (string, error) { return password, nil })
	if err == nil {
		t.Cleanup(s.close)
	}
	return s, err
}

func TestInputIsNeverTakenForCommands(t *testing.T) {
	t.Parallel()
	s, err := localShell(t, "open sesame")
	testenv.Must(t, err)
	witness := filepath.Join(t.TempDir(), "ran")
	input := bytes.Repeat([]byte("touch "+witness+"\n"), 20_000)
	if _, err := s.run("echo \"it's refused\"; exit 3", input); err == nil || err.Error() != "it's refused" {
		t.Errorf("the error is %v", err)
	}
	if output, err := s.run("tr -d '\\000'", []byte("a\x00'$(b)\\")); err != nil || output != `a'$(b)\` {
		t.Errorf("the output is %q, %v", output, err)
	}
	if _, err := os.Stat(witness); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the input has run: %v", err)
	}
}

func TestScriptStopsAtItsFirstFailure(t *testing.T) {
	t.Parallel()
	s, err := localShell(t, "open sesame")
	testenv.Must(t, err)
	if output, err := s.run("false\necho went on", nil); err == nil {
		t.Errorf("the output is %q", output)
	}
}

func TestWrongSudoPasswordIsTriedOnce(t *testing.T) {
	t.Parallel()
	if _, err := localShell(t, "wrong"); err == nil || !strings.Contains(err.Error(), "refused the password") {
		t.Errorf("the error is %v", err)
	}
}

func TestSecondRunIsLockedOut(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("flock"); err != nil {
		testenv.Skipf(t, "%v", err)
	}
	lock := filepath.Join(t.TempDir(), "lock")
	first, firstErr := localShell(t, "open sesame")
	second, secondErr := localShell(t, "open sesame")
	testenv.Must(t, errors.Join(firstErr, secondErr))
	testenv.Must(t, first.takeLock(lock, 0))
	if err := second.takeLock(lock, 0); err == nil || !strings.Contains(err.Error(), "another run") {
		t.Errorf("the error is %v", err)
	}
	first.close()
	testenv.Must(t, second.takeLock(lock, lockPatience))
}
