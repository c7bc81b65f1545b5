package config

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func applyArgs(t *testing.T, c *Config, args ...string) error {
	t.Helper()
	fs, err := parseFlags(t, args...)
	testenv.Must(t, err)
	_, err = c.ApplyFlags(fs)
	return err
}

func TestSecretsFromFiles(t *testing.T) {
	for _, name := range []string{"requirepass", "masterauth", "primaryauth", alternateSecret} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "secret")
			t.Setenv(variableOf(name)+"_FILE", path)
			if applyArgs(t, New()) == nil {
				t.Error("a missing file is accepted")
			}
			for _, content := range []string{"a b", "a b\n", "\ufeffa b\r\n", "\xff\xfea\x00 \x00b\x00"} {
				testenv.WriteFile(t, path, content)
				c := New()
				if err := applyArgs(t, c); err != nil || c.String(name) != "a b" {
					t.Errorf("%q gives %q, %v", content, c.String(name), err)
				}
			}
			testenv.WriteFile(t, path, "\n")
			if err := applyArgs(t, New()); (err == nil) != (name == alternateSecret) {
				t.Errorf("an empty file: %v", err)
			}
		})
	}
}

func TestIgnoredVariables(t *testing.T) {
	t.Setenv("REDOUBT_MASTERAUTH", "x")
	for variable, want := range map[string]string{
		"REDOUBT_MAXMEMORY": "--maxmemory", "REDOUBT_TLS_CERT_FILE": "--tls-cert-file",
		"REDOUBT_REQUIRE_PASS_FILE": "mean REDOUBT_REQUIREPASS_FILE?", "REDIS_PASSWORD": "from REDOUBT_REQUIREPASS",
		"REDOUBT_MASTERAUTH_FILE": "is set too",
		"REDOUBT_MASTERAUTH":      "", "REDOUBT_REQUIREPASS_FILE": "", "REDOUBT_URL": "", "REDOUBT_USER": "", "PORT": "",
	} {
		if got := New().whyIgnored(variable); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q", variable, got)
		}
	}
}

func TestRewriteKeepsTheFileFitForAllNodes(t *testing.T) {
	const file = "bind auto 127.0.0.1\nraft-addr AUTO:7379\njoin a:6379 b:6379\nrequirepass stale\n"
	secrets := t.TempDir()
	testenv.WriteFile(t, filepath.Join(secrets, "masterauth"), "hush")
	t.Setenv("REDOUBT_REQUIREPASS", "hush")
	dirLine := "config-dir " + secrets + "\n"
	c, path := rewriteFile(t, file+dirLine)
	testenv.Must(t, applyArgs(t, c, "--old-copy", "--rejoin", "--bootstrap-force", "--bootstrap", "--await-restore"))
	testenv.Must(t, c.ResolveAuto(func(join, _ []string) (string, error) { return "b", nil }))
	testenv.Must(t, c.Derive("node-id", c.OwnName()))
	for name, want := range map[string]string{"bind": "b 127.0.0.1", "raft-addr": "b:7379", "raft-advertise": "b:7379",
		"node-id": "b", "http-bind": "127.0.0.1"} {
		if got := c.String(name); got != want {
			t.Errorf("%s is %q", name, got)
		}
	}
	for _, password := range []string{"hush", "undone", "hush"} {
		mustSet(t, c, "requirepass", password)
	}
	rewrite := func(want string) {
		t.Helper()
		testenv.Must(t, c.Rewrite())
		if got := read(t, path); got != want {
			t.Errorf("the file has\n%s", got)
		}
	}
	rewrite(file + dirLine)

	edited := strings.Replace(file, "a:6379", "c:6379", 1) + dirLine + "standalone-port 6390\nrejoin yes\n"
	writeFile(t, path, edited)
	mustSet(t, c, "requirepass", "chosen")
	rewrite(strings.Replace(edited, "stale", "chosen", 1))
}

func TestLeftovers(t *testing.T) {
	c, path := rewriteFile(t, "old-copy yes\nbootstrap-force yes\nrejoin yes\n")
	if got := c.Leftovers(); len(got) != 2 {
		t.Errorf("%q", got)
	}
	writeFile(t, path, "rejoin yes\n")
	testenv.Must(t, c.Rewrite())
	if got := c.Leftovers(); len(got) != 0 {
		t.Errorf("after the lines were removed: %q", got)
	}
}

func TestMasterauthChangesOnlyWithAnOverlap(t *testing.T) {
	for _, c := range []struct {
		file string
		set  []string
		ok   bool
	}{
		{"masterauth old", []string{"masterauth", "old"}, true},
		{"masterauth old", []string{"masterauth", "new"}, false},
		{"masterauth old", []string{"masterauth", "new", alternateSecret, "old"}, true},
		{"masterauth old", []string{"masterauth", "new", alternateSecret, "new"}, false},
		{"masterauth old\nmasterauth-alternate new", []string{"masterauth", "new"}, true},
		{"masterauth old", []string{"masterauth", "", alternateSecret, "old"}, false},
		{"", []string{"masterauth", "new"}, false},
	} {
		if err := load(t, c.file).Set(pairs(c.set...), true); (err == nil) != c.ok {
			t.Errorf("%q, then %q: %v", c.file, c.set, err)
		}
	}
}
