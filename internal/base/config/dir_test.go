package config

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func loadWithDir(t *testing.T, dir string, args ...string) (*Config, error) {
	t.Helper()
	flags := pflag.NewFlagSet("server", pflag.ContinueOnError)
	BindFlags(flags)
	testenv.Must(t, flags.Parse(append(args, "--config-dir", dir)))
	c := New()
	_, err := c.ApplyFlags(flags)
	return c, err
}

func TestDirOverridesFlags(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"requirepass": "a b\n", "port": "7\n", "..data/other": "x"} {
		testenv.WriteFile(t, filepath.Join(dir, name), content)
	}
	c, err := loadWithDir(t, dir, "--port", "1")
	testenv.Must(t, err)
	if c.String("requirepass") != "a b\n" || c.Int("port") != 7 {
		t.Errorf("requirepass %q, port %d", c.String("requirepass"), c.Int("port"))
	}
	testenv.WriteFile(t, filepath.Join(dir, "pasword"), "x")
	if _, err := loadWithDir(t, dir); !errors.Is(err, ErrUnknown) {
		t.Errorf("a file of no setting: %v", err)
	}
	if _, err := loadWithDir(t, filepath.Join(dir, "missing")); err == nil {
		t.Error("a node would start without its passwords")
	}
}

func TestReloadDir(t *testing.T) {
	dir := t.TempDir()
	testenv.WriteFile(t, filepath.Join(dir, "requirepass"), "one")
	c, err := loadWithDir(t, dir)
	testenv.Must(t, err)
	for _, step := range []struct {
		name, content, want string
		err                 error
	}{
		{"requirepass", "two", "two", nil},
		{"requirepass", "", "two", ErrInvalidValue},
		{"requirepass", strings.Repeat("hush", 200), "two", ErrInvalidValue},
		{"masterauth", "three", "three", nil},
		{"cluster-size", "5\n", "5", nil},
		{"cluster-size", "many", "5", ErrInvalidValue},
		{"databases", "2", "16", ErrImmutable},
	} {
		testenv.WriteFile(t, filepath.Join(dir, step.name), step.content)
		applied, err := c.ReloadDir()
		got := c.String(step.name)
		if !errors.Is(err, step.err) || got != step.want || slices.Contains(applied, step.name) != (err == nil) {
			t.Errorf("%s %q: it is %q, applied %v, error %v", step.name, step.content, got, applied, err)
		}
		if err != nil && strings.Contains(err.Error(), "hush") {
			t.Errorf("the error shows a secret: %v", err)
		}
		if applied, err := c.ReloadDir(); len(applied) > 0 || err != nil {
			t.Errorf("%s %q is taken for a change twice: %v, %v", step.name, step.content, applied, err)
		}
	}
}
