package config

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func startWith(t *testing.T, lines string, args ...string) (c *Config, file string) {
	t.Helper()
	c, file = New(), testenv.WriteFile(t, filepath.Join(t.TempDir(), "redoubt.conf"), lines)
	_, err := c.ParseFile(file)
	testenv.Must(t, err)
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	BindFlags(flags)
	testenv.Must(t, flags.Parse(args))
	_, err = c.ApplyFlags(flags)
	testenv.Must(t, err)
	return c, file
}

func expectValues(t *testing.T, got keptsettings.Values, want ...string) {
	t.Helper()
	maps.DeleteFunc(got, func(_ string, v keptsettings.Value) bool { return v.Default })
	pairs := Pairs(got)
	for i, pair := range pairs {
		if len(pairs) != len(want) || pair[0]+" "+pair[1] != want[i] {
			t.Fatalf("got %q, want %q", pairs, want)
		}
	}
}

func TestKeptValuesHideTheOwnOnes(t *testing.T) {
	c, _ := startWith(t, "maxmemory 1\n")
	limit := c.Live("maxmemory")
	values, others, err := c.Split([][2]string{{"MaxMemory", "2kb"}, {"maxclients", "5"}, {"notify-keyspace-events", "KAn"}}, false)
	testenv.Must(t, err)
	expectValues(t, values, "maxmemory 2048", "notify-keyspace-events AKn")
	if len(others) != 1 || c.Int("maxclients") == 5 {
		t.Errorf("%q, maxclients %d", others, c.Int("maxclients"))
	}
	c.Keep(values)
	testenv.Must(t, c.Set([][2]string{{"maxmemory", "3"}}, false))
	if limit.Int() != 2048 || c.String("maxmemory") != "2048" || c.EventLetters() != "AKn" || c.Own()["maxmemory"].Number != 3 {
		t.Errorf("%d, %q, %+v", limit.Int(), c.EventLetters(), c.Own())
	}
	c.Keep(nil)
	if limit.Int() != 3 || c.EventLetters() != "" {
		t.Errorf("%d, %q", limit.Int(), c.EventLetters())
	}
}

func TestConfiguredValues(t *testing.T) {
	c, file := startWith(t, "maxmemory 1\nlfu-decay-time 2\nlfu-log-factor 10\n", "--lfu-decay-time", "3")
	testenv.Must(t, c.Set([][2]string{{"maxmemory", "4"}, {"lfu-decay-time", "5"}, {"maxmemory-samples", "6"}}, false))
	expectValues(t, c.Configured(), "lfu-decay-time 3", "lfu-log-factor 10", "maxmemory 1")
	if got := c.Configured(); got["lfu-decay-time"].Hidden != "2\n" || got["maxmemory"].Hidden != "" {
		t.Errorf("the hidden values: %+v", got)
	}

	testenv.Must(t, c.RewriteExcept(keptsettings.Names))
	if text, _ := os.ReadFile(file); string(text) != "maxmemory 1\nlfu-decay-time 2\nlfu-log-factor 10\n" {
		t.Errorf("the file has %q", text)
	}
	testenv.WriteFile(t, file, "maxmemory 1\n")
	testenv.Must(t, c.Rewrite())
	expectValues(t, c.Configured(), "lfu-decay-time 3", "maxmemory 4", "maxmemory-samples 6")
}

func TestReviewOfKeptSettings(t *testing.T) {
	c, file := startWith(t, "maxmemory 1\nlfu-decay-time 2\nmaxmemory-samples 3\n")
	testenv.Must(t, c.Set([][2]string{{"maxmemory", "4"}}, false))
	c.Keep(c.Own())
	testenv.WriteFile(t, file, "lfu-decay-time 5\n") // The line of maxmemory has not set its value.
	if r, _ := c.Review(); len(r.Reverts) != 0 || len(r.Edits) != 2 {
		t.Errorf("%+v", r)
	}
}

func TestKeptValueOfSeveralParts(t *testing.T) {
	const name = "client-output-buffer-limit"
	c, _ := startWith(t, "")
	var hooked []string
	c.OnChange(name, func(_, to string) error { hooked = append(hooked, to); return nil })
	for _, part := range []string{"normal 1 2 3", "pubsub 4 5 6"} {
		values, _, err := c.Split([][2]string{{name, part}}, false)
		testenv.Must(t, err)
		c.Keep(values)
		testenv.Must(t, errors.Join(c.RunKeptHooks(), c.RunKeptHooks()))
	}
	if c.OutputLimit(NormalClient).HardBytes != 1 || c.OutputLimit(PubSubClient).HardBytes != 4 || len(hooked) != 2 {
		t.Errorf("%s; the hook got %q", c.String(name), hooked)
	}
}

// One of these in the log could lock every node at once, or keep an operator from ending an outage at one of them.
func TestKeptSettingsAreNoSecretsAndCanChange(t *testing.T) {
	for _, name := range keptsettings.Names {
		if s, known := Lookup(name); !known || s.Sensitive || s.Protected || s.NoEffect != "" || !IsMutable(name) {
			t.Errorf("%s cannot be kept", name)
		}
	}
}

func TestSetCommand(t *testing.T) {
	for value, want := range map[string]string{"4gb": "x 4gb", "": "x ''", "db1 a:*": "x 'db1 a:*'", "K$": "x 'K$'", "-1": "-- x -1"} {
		if got := SetCommand("x", value); got != "redoubt cluster config set "+want {
			t.Errorf("%q: %s", value, got)
		}
	}
}

func TestRewriteLeavesANodeThatCanStart(t *testing.T) {
	c, file := startWith(t, "", "--maxmemory-policy", "allkeys-lru")
	testenv.Must(t, c.Set([][2]string{{"maxmemory-policy", "noeviction"}, {"maxmemory-evict-keys", "db1"}, {"timeout", "5"}}, false))
	if err := c.Rewrite(); !errors.Is(err, ErrConflict) {
		t.Errorf("with the node's own values: %v", err)
	}
	c.Keep(c.Own())
	testenv.Must(t, c.Rewrite())
	if text, _ := os.ReadFile(file); strings.Contains(string(text), "maxmemory") || !strings.Contains(string(text), "timeout 5") {
		t.Errorf("with kept values, the file has %q", text)
	}
}
