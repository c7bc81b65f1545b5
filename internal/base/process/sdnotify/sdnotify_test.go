package sdnotify

import (
	"log/slog"
	"net"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestSend(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	testenv.Must(t, err)
	defer l.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	Send("READY=1", slog.New(slog.DiscardHandler))
	b := make([]byte, 1024)
	if n, err := l.Read(b); err != nil || string(b[:n]) != "READY=1" {
		t.Errorf("%q, %v", b[:n], err)
	}
}
