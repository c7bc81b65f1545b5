package provision

import (
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
)

func TestNewNodeIsToldOnlyWhatItMayCopy(t *testing.T) {
	running := map[string]string{"databases": "4", "follower-read-consistency": "local", "maxmemory": "0"}
	for _, name := range []string{
		"bootstrap", "bootstrap-expect", "bootstrap-force", "await-restore", "rejoin", "old-copy", "witness", "join",
		"node-id", "bind", "zone", "dir", "requirepass", "masterauth", "slave-priority", "of-a-later-release",
	} {
		running[name] = "other"
	}
	want := []string{"databases 4", "follower-read-consistency local"}
	if got := missingLines(config.New(), running); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
