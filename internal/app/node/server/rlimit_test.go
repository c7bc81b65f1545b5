package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// maxclients is lowered at startup if necessary, and cannot be raised past the limit later.
func TestMaxClientsFitsTheDescriptors(t *testing.T) {
	for _, tc := range []struct {
		descriptors uint64
		want        int64
	}{
		{1 << 40, 10_000}, {20_000, 10_000}, {10_000 + descriptorsReserved, 10_000}, {1024, 1024 - descriptorsReserved},
		{descriptorsReserved + clientsMin, clientsMin},
	} {
		cfg := config.New()
		testenv.Must(t, limitClients(cfg, slog.New(slog.DiscardHandler), tc.descriptors))
		if got := cfg.Int("maxclients"); got != tc.want {
			t.Errorf("%d descriptors: maxclients %d, want %d", tc.descriptors, got, tc.want)
		}
	}
	cfg := config.New()
	testenv.Must(t, limitClients(cfg, slog.New(slog.DiscardHandler), 1024))
	err := cfg.Set([][2]string{{"maxclients", "641"}}, true)
	if err == nil || !strings.Contains(err.Error(), "not able to handle the specified number of clients, try with 640") {
		t.Errorf("maxclients 641: %v", err)
	}
	if err := cfg.Set([][2]string{{"maxclients", "640"}}, true); err != nil || cfg.Int("maxclients") != 640 {
		t.Errorf("maxclients 640: %v", err)
	}
	if err := limitClients(config.New(), slog.New(slog.DiscardHandler), descriptorsReserved); err == nil {
		t.Error("a node starts without room for clients")
	}
}
