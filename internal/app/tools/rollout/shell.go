package rollout

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const (
	// outputBytesMax limits what is kept of a script's output, and of that of ssh.
	outputBytesMax = 4 << 20
	// exitGrace is how long ssh may take to end once its input is closed.
	exitGrace = 2 * time.Second
)

var (
	errSudo   = errors.New("sudo has refused the password")
	errLocked = errors.New("another run is at work there, or the last step of an interrupted one; " +
		"or the folder has two names for this machine")
)

// sshOptions come after the operator's, which therefore win.
var sshOptions = []string{"-T", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10"}

// A shell is root's sh on another machine. One lasts for the whole command, so that ssh and sudo ask for a password at
// most once. Scripts and their input all travel on the standard input of ssh, so no secret is ever on a command line or
// in a file on the way.
type shell struct {
	ssh    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Scanner
	errors cappedBuffer
	// token begins the words that the shell itself says, as opposed to a script or a login script.
	token string
}

// cappedBuffer drops what is written beyond outputBytesMax.
type cappedBuffer struct{ kept bytes.Buffer }

func (b *cappedBuffer) Write(p []byte) (int, error) {
	b.kept.Write(p[:min(len(p), outputBytesMax-b.kept.Len())])
	return len(p), nil
}

func (b *cappedBuffer) text() string { return strings.TrimSpace(b.kept.String()) }

// openShell logs in with the command ssh. It calls password if sudo asks for one.
func openShell(ctx context.Context, ssh []string, host string, password func() (string, error)) (*shell, error) {
	s := &shell{token: "redoubt-" + rand.Text()}
	// The user's login shell may be any, so all of this is one word for it, without a line break or a backslash.
	login := fmt.Sprintf(`sh -c 'exec 2>&1; set -- sh -c "echo %[1]s root; exec sh"; [ "$(id -u)" != 0 ] || exec "$@"; `+
		`exec sudo -S -p "$(echo %[1]s password; echo :)" "$@"'`, s.token)
	args := append(append(ssh[1:len(ssh):len(ssh)], sshOptions...), "--", host, login)
	s.ssh = exec.CommandContext(ctx, ssh[0], args...)
	s.ssh.Stderr, s.ssh.WaitDelay = &s.errors, exitGrace
	in, inErr := s.ssh.StdinPipe()
	out, outErr := s.ssh.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := s.ssh.Start(); err != nil {
		return nil, err
	}
	s.in, s.out = in, bufio.NewScanner(out)
	s.out.Buffer(nil, outputBytesMax)
	if err := s.becomeRoot(password); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *shell) becomeRoot(password func() (string, error)) error {
	_, word, err := s.read()
	if err != nil || word != "password" {
		return err
	}
	typed, err := password()
	if err != nil {
		return err
	}
	_, _ = io.WriteString(s.in, typed+"\n") // The next read says why the connection has ended.
	if _, word, err = s.read(); err == nil && word == "password" {
		return errSudo
	}
	return err
}

// read returns the output up to the shell's next word, and that word.
func (s *shell) read() (output, word string, _ error) {
	var kept cappedBuffer
	for s.out.Scan() {
		text, word, found := strings.Cut(s.out.Text(), s.token+" ")
		_, _ = io.WriteString(&kept, text+"\n")
		if found {
			return kept.text(), word, nil
		}
	}
	s.close()
	return "", "", fmt.Errorf("the connection has ended: %s", strings.TrimSpace(kept.text()+"\n"+s.errors.text()))
}

// frame runs a script on a given number of bytes, and then prints its output and status.
//
// A shell reads ahead, so the input is sent only once the shell has all of the frame and says so. Input that the script
// leaves is discarded, because the shell would take it for commands. The output is collected first, so that a lost
// connection cannot kill a script midway. Descriptor 9 is the lock (see takeLock), which a service must not inherit.
const frame = `{ echo %[1]s ready; output=$(head -c %[2]d | { (set -eu; eval %[3]s) 2>&1 9>&-; status=$?; cat >/dev/null; exit $status; })
status=$?; printf '%%s\n' "$output"; echo %[1]s $status; }
`

// run returns the output of a script. If the script fails, the output is in the error.
func (s *shell) run(script string, input []byte) (string, error) {
	_, _ = fmt.Fprintf(s.in, frame, s.token, len(input), terminal.ShellQuote(script)) // As in becomeRoot.
	if _, _, err := s.read(); err != nil {
		return "", err
	}
	_, _ = s.in.Write(input)
	output, status, err := s.read()
	switch {
	case err == nil && status != "0" && output == "":
		return "", errors.New("exit status " + status)
	case err == nil && status != "0":
		return "", errors.New(output)
	}
	return output, err
}

// takeLock keeps other runs away from the machine for as long as the shell lives. Two runs at once could each restart
// a node. The shell of a run that was killed lives until its last script has ended, which the next run thus waits for.
func (s *shell) takeLock(path string, patience time.Duration) error {
	_, _ = fmt.Fprintf(s.in, "umask 077; exec 9>%s; umask 022; flock -w %.0f 9; echo %s $?\n",
		terminal.ShellQuote(path), patience.Seconds(), s.token)
	output, status, err := s.read()
	switch {
	case err != nil || status == "0":
		return err
	case output != "":
		return errors.New(output)
	}
	return errLocked
}

// close may be called more than once.
func (s *shell) close() {
	_ = s.in.Close()
	kill := time.AfterFunc(exitGrace, func() { _ = s.ssh.Process.Kill() })
	defer kill.Stop()
	_ = s.ssh.Wait() // Its output has said why it ended.
}
