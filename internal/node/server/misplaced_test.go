package server

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/node/join"
	"github.com/redoubtdb/redoubt/internal/node/takeover"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestVolumeThatArrivesWhileTheNodeStopsIsLeftAlone(t *testing.T) {
	for _, cause := range []error{join.ErrComeback, join.ErrServerID, join.ErrMasterFound, new(takeover.Order)} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			s, err := startAlone(t, dir)
			testenv.Must(t, err)
			defer time.Sleep(time.Minute) // Some goroutines end at their next timer.
			s.spawn(func(ctx context.Context) {
				<-ctx.Done()
				if err := errors.Join(os.Rename(dir, dir+".hidden"), os.Mkdir(dir, 0o700)); err != nil {
					t.Error(err)
				}
			})
			if err := s.endAfter(cause); !errors.Is(err, dirfd.ErrElsewhere) {
				t.Errorf("after %q the node ends with: %v", cause, err)
			}
			if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
				t.Errorf("after %q the other directory has %v: %v", cause, entries, err)
			}
		})
	}
}
