package server

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestHideUserDataFromLog(t *testing.T) {
	var out strings.Builder
	cfg := config.New()
	options := &slog.HandlerOptions{ReplaceAttr: hideUserData(cfg.Live("hide-user-data-from-log"))}
	for hides, want := range map[string]int{"no": 2, "yes": 0} {
		out.Reset()
		testenv.Must(t, cfg.Set([][2]string{{"hide-user-data-from-log", hides}}, false))
		slog.New(slog.NewJSONHandler(&out, options)).Warn("parked", "command", `SORT "secret"`, "err", fmt.Errorf("key %q", "secret"))
		if strings.Count(out.String(), "secret") != want || !strings.Contains(out.String(), "SORT") {
			t.Errorf("%s: %s", hides, &out)
		}
	}
}
