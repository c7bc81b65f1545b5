package server

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
)

func TestRaftLog(t *testing.T) {
	now := time.Now()
	var out bytes.Buffer
	r, l := newRaftLog(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug})), func() time.Time { return now })
	r.minLevel.Store(int32(hclog.Debug))
	lines := func() int { return strings.Count(out.String(), "\n") }
	for i := range 10 { // warnings are not repeated at once
		l.Error("failed to heartbeat to", "peer", "a", "error", i)
		l.Error("failed to heartbeat to", "peer", "b")
		l.Debug("detail")
	}
	if lines() != 12 {
		t.Errorf("%d lines:\n%s", lines(), out.String())
	}
	now = now.Add(repeatInterval)
	l.Error("failed to heartbeat to", "peer", "a")
	if lines() != 13 {
		t.Errorf("%d lines:\n%s", lines(), out.String())
	}
	out.Reset()
	r.minLevel.Store(int32(hclog.Warn))
	l.Info("entering follower state")
	l.Named("x").With("who", "n1\nn2").Error("failed to persist vote", "error", errors.New("no room"), "command", hclog.Fmt("%#v", 1))
	l.Warn("heartbeat timeout reached, starting election")
	_, text, _ := strings.Cut(out.String(), " ")
	if !strings.HasPrefix(text, `level=ERROR msg="raft: failed to persist vote" who="n1\nn2" error="no room" command=1`+"\n") || !strings.Contains(text, "level=INFO") || lines() != 2 {
		t.Error(out.String())
	}
}
