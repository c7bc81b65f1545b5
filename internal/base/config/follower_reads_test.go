package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// followerReads returns what CONFIG GET shows for the two settings.
func followerReads(t *testing.T, c *Config) string {
	t.Helper()
	got := c.Get("follower-read-consistency", "replica-serve-stale-data")
	if c.LocalFollowerReads() != (got[0][1] == "local") {
		t.Errorf("CONFIG GET shows %v, which is not in effect", got)
	}
	return got[0][1] + " " + got[1][1]
}

// What is in effect survives CONFIG REWRITE and a restart, and a tool that writes back what it has read.
func TestFollowerReadSettings(t *testing.T) {
	const reads, stale = "follower-read-consistency ", "replica-serve-stale-data "
	for _, row := range []struct{ file, set, want string }{
		{want: "linearizable no"},
		{set: "timeout 7", want: "linearizable no"},
		{file: stale + "yes", want: "local yes"},
		{file: "slave-serve-stale-data yes", want: "local yes"},
		{set: stale + "yes", want: "local yes"},
		{file: stale + "no", want: "linearizable no"},
		{file: reads + "local", want: "local yes"},
		{set: reads + "local", want: "local yes"},
		{file: reads + "linearizable", want: "linearizable no"},
		{file: stale + "yes", set: stale + "no", want: "linearizable no"},
		{file: reads + "local", set: reads + "linearizable", want: "linearizable no"},
		{file: stale + "yes", set: reads + "linearizable", want: "linearizable yes"},
		{file: reads + "linearizable", set: stale + "yes", want: "linearizable yes"},
		{file: reads + "local", set: stale + "no", want: "local no"},
	} {
		path := filepath.Join(t.TempDir(), "redoubt.conf")
		testenv.Must(t, os.WriteFile(path, []byte(row.file+"\n"), 0o600))
		start := func() *Config {
			c := New()
			_, err := c.ParseFile(path)
			testenv.Must(t, err)
			return c
		}
		check := func(when string, c *Config) {
			if got := followerReads(t, c); got != row.want {
				t.Errorf("%+v: %s %s", row, got, when)
			}
		}
		c := start()
		if name, value, ok := strings.Cut(row.set, " "); ok {
			testenv.Must(t, c.Set([][2]string{{name, value}}, true))
		}
		check("at first", c)
		testenv.Must(t, c.Rewrite())
		check("after a restart", start())
		for _, name := range []string{"follower-read-consistency", "replica-serve-stale-data"} {
			if start().Given(name) != c.Given(name) {
				t.Errorf("%+v: the rewrite has changed whether %s is given", row, name)
			}
		}
		testenv.Must(t, c.Set(c.Get("follower-read-consistency", "*-serve-stale-data"), true))
		check("after writing back", c)
	}
}

func TestStandInShowsThatItsReplicaServesStaleData(t *testing.T) {
	if got := followerReads(t, NewStandIn()); got != "linearizable yes" {
		t.Error(got)
	}
}
