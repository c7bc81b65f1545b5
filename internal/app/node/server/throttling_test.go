package server

import (
	"log/slog"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestWarningOfThrottling(t *testing.T) {
	const machine = 8
	for _, tc := range []struct {
		high, limit int64
		warns       bool
	}{{0, 0, false}, {0, 4, false}, {3, 4, true}, {4, 4, false}, {5, 4, false}, {5, 0, true}, {9, 0, false}} {
		var out testenv.Output
		warnOfThrottling(slog.New(slog.NewTextHandler(&out, nil)), tc.high, tc.limit, machine)
		if out.Has("memory.high") != tc.warns {
			t.Errorf("%+v: the log has %q", tc, &out)
		}
	}
}
