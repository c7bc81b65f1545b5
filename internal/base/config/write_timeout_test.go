package config

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// A write timeout that was chosen holds at the standalone port, even if it equals the default, and after a restart.
func TestChosenWriteTimeoutHoldsAtTheStandalonePort(t *testing.T) {
	path := filepath.Join(t.TempDir(), "redoubt.conf")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	restart := func() *Config {
		c := New()
		if _, err := c.ParseFile(path); err != nil {
			t.Fatal(err)
		}
		return c
	}
	for _, step := range []struct {
		set  [2]string
		want time.Duration
	}{
		{[2]string{"timeout", "7"}, 2700 * time.Millisecond},
		{[2]string{"write-timeout-ms", "1500"}, 1500 * time.Millisecond},
		{[2]string{"write-timeout-ms", "9000"}, 9 * time.Second},
	} {
		c := restart()
		if err := c.Set([][2]string{step.set}, true); err != nil {
			t.Fatal(err)
		}
		if err := c.Rewrite(); err != nil {
			t.Fatal(err)
		}
		if now, later := c.StandaloneWriteTimeout(), restart().StandaloneWriteTimeout(); now != step.want || later != step.want {
			t.Errorf("after %v: %v, and %v after a restart", step.set, now, later)
		}
	}
}
