package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// fifo returns a named pipe that has the text for its first reader. A second one would wait for ever.
func fifo(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "fifo")
	testenv.Must(t, syscall.Mkfifo(path, 0o600))
	written := make(chan error)
	go func() { written <- os.WriteFile(path, []byte(text), 0) }()
	t.Cleanup(func() { testenv.Must(t, <-written) })
	return path
}

func TestRewriteReplacesNoPipe(t *testing.T) {
	c := New()
	_, err := c.ParseFile(fifo(t, "requirepass secret\n"))
	testenv.Must(t, err)
	if err := c.Rewrite(); !errors.Is(err, ErrNoFile) {
		t.Errorf("got %v", err)
	}
}

func TestRewriteSavesWhatCameThroughPipes(t *testing.T) {
	path := filepath.Join(t.TempDir(), "r.conf")
	testenv.WriteFile(t, path, "daemonize yes\nport 1\ninclude "+fifo(t, "requirepass secret\nuser a on\n"))
	start := func() *Config {
		c := NewStandIn()
		_, err := c.ParseFile(path)
		testenv.Must(t, err)
		_, err = c.ParseMore("input", strings.NewReader("port 2\nuser b on \">x y\"\nrename-command keys \"\"\n"))
		testenv.Must(t, err)
		return c
	}
	c := start()
	c.SetMaster("m", 3)
	testenv.Must(t, c.Rewrite())
	saved := testenv.ReadText(t, path)
	testenv.Contains(t, saved, "daemonize yes\n", "port 2\n", "requirepass secret\n", "\nuser a on\n",
		"user b on \">x y\"\n", "rename-command keys \"\"\n", "replicaof m 3\n")

	c = start()
	testenv.Must(t, c.Rewrite())
	if again := testenv.ReadText(t, path); again != saved || len(c.Users()) != 2 || len(c.Renames()) != 1 {
		t.Errorf("the second start has %v and %v, and saves\n%s", c.Users(), c.Renames(), again)
	}
}
