package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestReview(t *testing.T) {
	for _, tc := range []struct {
		added, set string
		counts     string // of errors, doubts, reverts and edits
		says       string
	}{
		{"", "", "0 0 0 0", ""},
		{"timeout 9", "", "0 0 0 0", ""}, // The flag overrides it.
		{"hash-seed 1", "", "0 0 0 0", ""},
		{"maxmemory 2 gb", "", "1 0 0 0", ":3: 'maxmemory' takes one value"},
		{"ts-retention-policy 5", "", "1 0 0 0", "'ts-retention-policy' takes '0'"},
		{"maxmemory hunter2", "", "1 0 0 0", "takes a size"},
		{"requirepass=hunter2", "", "1 0 0 0", "did you mean requirepass"},
		{`requirepass "hunter2`, "", "1 0 0 0", ":3: "},
		{"include /no/such/file", "", "1 0 0 0", "/no/such/file"},
		{"port 0", "", "1 0 0 1", "no client could connect"},
		{"hunter2", "", "0 1 0 0", "would ignore it"},
		{"requirepas hunter2", "", "0 1 0 0", "would not start"},
		{"maxmemory-policy hunter2", "", "0 2 0 0", "takes one of"},
		{"maxmemroy 1\nmaxmemory x", "", "1 1 0 0", ":4: "},
		{"maxmemory 2gb", "", "0 0 0 1", "maxmemory from 1gb to 2gb"},
		{"maxmemory 2gb", "maxmemory 2gb", "0 0 0 0", ""},
		{"", "maxmemory 2gb", "0 0 1 0", "maxmemory back from 2gb to 1gb"},
		{"timeout 9", "timeout 9", "0 0 1 0", "the node's flag"},
		{"", "requirepass hunter2", "0 0 1 0", "requirepass back;"},
	} {
		const first = "maxmemory 1gb\njoin a:1\n"
		path := filepath.Join(t.TempDir(), "redoubt.conf")
		testenv.Must(t, os.WriteFile(path, []byte(first), 0o600))
		c := startedWith(t, path, "--timeout", "5", "--join", "b:1")
		testenv.Must(t, c.Derive("node-id", "derived"))
		testenv.Must(t, os.WriteFile(path, []byte(first+tc.added), 0o600))
		if tc.set != "" {
			testenv.Must(t, c.Set([][2]string{[2]string(strings.Fields(tc.set))}, true))
		}
		r, _ := c.Review()
		counts, text := fmt.Sprint(len(r.Errors), len(r.Doubts), len(r.Reverts), len(r.Edits)), fmt.Sprint(r)
		if counts != tc.counts || !strings.Contains(text, tc.says) || strings.Contains(text, "hunter2") {
			t.Errorf("%+v: got %+v", tc, r)
		}
	}
}

func startedWith(t *testing.T, path string, args ...string) *Config {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	BindFlags(flags)
	testenv.Must(t, flags.Parse(args))
	c := New()
	_, err := c.ParseFile(path)
	testenv.Must(t, err)
	_, err = c.ApplyFlags(flags)
	testenv.Must(t, err)
	return c
}

func TestWeakSecrets(t *testing.T) {
	for secret, want := range map[string]bool{
		"a": true, "correct-horse": true, "A-Long-Random-Password": true, strings.Repeat("ab", 20): true,
		"7f3a9c01d2e84b65": false,
	} {
		if isWeak(secret) != want {
			t.Errorf("%q: weak is %v", secret, !want)
		}
	}
}
