package storage

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// pathLogger is a slog.Handler that sends the "path" attribute of every warning.
type pathLogger chan string

func (pathLogger) Enabled(context.Context, slog.Level) bool { return true }
func (p pathLogger) WithAttrs([]slog.Attr) slog.Handler     { return p }
func (p pathLogger) WithGroup(string) slog.Handler          { return p }

func (p pathLogger) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "path" && r.Level == slog.LevelWarn {
			p <- a.Value.String()
		}
		return true
	})
	return nil
}

// A FIFO in place of a file stands in for a hung disk. Open must log the file or its directory repeatedly, but only
// after a full interval has passed.
func TestOpenLogsSlowSteps(t *testing.T) {
	t.Parallel()
	for name, said := range map[string]string{
		identityName: identityName, markName: markName, filepath.Join(logName, walMetaName): logName,
	} {
		t.Run(filepath.Base(name), func(t *testing.T) {
			o := testOptions(tempDir(t), LogWAL)
			d := mustOpen(t, o)
			fill(t, d, 1, 3, 1)
			mustClose(t, d)
			path := filepath.Join(o.Path, name)
			testenv.Must(t, os.Remove(path))
			testenv.Must(t, syscall.Mkfifo(path, 0o600))

			lines, tick := make(pathLogger, 10), make(chan time.Time)
			o.Logger, o.openTick = slog.New(lines), tick
			ended := make(chan error, 1)
			go func() {
				d, err := Open(o)
				if err == nil {
					err = d.Close()
				}
				ended <- err
			}()
			w, err := os.OpenFile(path, os.O_WRONLY, 0) // returns once Open waits at the other end
			testenv.Must(t, err)
			for range 4 {
				tick <- time.Time{}
			}
			// The first tick only notices the step, and the fourth may still be in progress.
			for range 2 {
				if got := <-lines; got != filepath.Join(o.Path, said) {
					t.Errorf("it waits for %s", got)
				}
			}
			if more := len(lines); more > 1 {
				t.Errorf("%d lines too many", more)
			}
			testenv.Must(t, w.Close())
			wantIs(t, <-ended, ErrDamaged)
		})
	}
}
