package activity

import (
	"io"
	"log/slog"
	"testing"
)

func TestTailKeepsTheLastAuditLines(t *testing.T) {
	var tail Tail
	log := slog.New(tail.Watch(slog.NewTextHandler(io.Discard, nil)))
	for i := range linesMax + 3 {
		log.Info("audit", "position", i)
		log.Info("something else")
	}
	if lines := tail.Lines(); len(lines) != linesMax || lines[0].Fields["position"] != "3" {
		t.Error(lines)
	}
}
