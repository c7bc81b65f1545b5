package config

import (
	"errors"
	"os"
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

func TestDirIgnoresWhatToolsLeave(t *testing.T) {
	dir := t.TempDir()
	testenv.WriteFile(t, filepath.Join(dir, "requirepass"), "right")
	c, err := loadWithDir(t, dir)
	testenv.Must(t, err)
	for _, name := range []string{
		"requirepass~", "#requirepass#", "requirepass.~1~", "requirepass.bak", "requirepass.save.1", "requirepass.dpkg-old",
		"requirepass.rpmnew", "requirepass.tmp", "requirepass - Copy", "requirepass (1)", "requirepass-20260131",
		"requirepass.4711.2026-01-31@12:00:00~", "requirepass___jb_tmp___", "requirepass:Zone.Identifier", "port.old",
		"port.tmp", "4913", "sedAb12Cd", "tmp.x8Hq2", "README.md", "Thumbs.db", "lost+found/1",
	} {
		testenv.WriteFile(t, filepath.Join(dir, name), "wrong")
	}
	testenv.Must(t, os.Symlink("nowhere", filepath.Join(dir, "requirepass.orig")))
	if applied, err := c.ReloadDir(); len(applied) > 0 || err != nil {
		t.Errorf("a running node applies %v, and fails with %v", applied, err)
	}
	c, err = loadWithDir(t, dir)
	testenv.Must(t, err)
	if c.String("requirepass") != "right" || len(c.DirWarnings()) > 0 {
		t.Errorf("requirepass is %q, and the warnings are %q", c.String("requirepass"), c.DirWarnings())
	}
	testenv.WriteFile(t, filepath.Join(dir, "masterauth.bak"), "former")
	testenv.Contains(t, strings.Join(c.DirWarnings(), ""), "masterauth.bak")
}

func TestDirRefusesWhatIsMeantAsASetting(t *testing.T) {
	for _, name := range []string{"requirepass.txt", "requirepass.new", "requirepass/file", "maxmemory-polcy", "maxmemory_policy"} {
		dir := t.TempDir()
		testenv.WriteFile(t, filepath.Join(dir, "maxmemory"), "1gb")
		testenv.WriteFile(t, filepath.Join(dir, name), "x")
		if _, err := loadWithDir(t, dir); err == nil {
			t.Errorf("%s is ignored", name)
		}
	}
}
