package server

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/agreement"
	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/app/node/takeover"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
	"github.com/redoubtdb/redoubt/internal/testkit/bubble"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestVolumeThatArrivesWhileTheNodeStopsIsLeftAlone(t *testing.T) {
	for _, cause := range []error{join.ErrComeback, join.ErrServerID, join.ErrLeavesUnused, new(takeover.Order)} {
		bubble.Run(t, false, func(t *testing.T) {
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

func TestFilesThatAreOverwrittenWhileTheNodeStopsAreLeftAlone(t *testing.T) {
	for _, cause := range []error{join.ErrComeback, join.ErrServerID, join.ErrLeavesUnused, new(takeover.Order)} {
		bubble.Run(t, false, func(t *testing.T) {
			dir, earlier := t.TempDir(), t.TempDir()
			s, err := startAlone(t, dir)
			testenv.Must(t, err)
			defer time.Sleep(time.Minute) // Some goroutines end at their next timer.
			time.Sleep(10 * time.Second)  // The node has elected itself, and is idle.
			synctest.Wait()
			testenv.Must(t, testenv.CopyOver(dir, earlier))
			var copied map[string]string
			s.spawn(func(ctx context.Context) {
				<-ctx.Done()
				testenv.Must(t, s.dir.SaveCommitted(s.dir.Committed()+1))
				testenv.Must(t, testenv.CopyOver(earlier, dir))
				copied = testenv.Contents(t, dir)
			})
			if err := s.endAfter(cause); !errors.Is(err, dirpin.ErrReplaced) {
				t.Errorf("after %q the node ends with: %v", cause, err)
			}
			if !maps.Equal(copied, testenv.Contents(t, dir)) {
				t.Errorf("after %q the copy was changed", cause)
			}
		})
	}
}

// leaderless is a node that has never heard of a leader.
type leaderless struct{}

func (leaderless) LinkUp() (bool, time.Duration) { return false, 0 }

func TestRecoveryThatFindsAnEarlierCopyDoesNotRestartOnIt(t *testing.T) {
	bubble.Run(t, false, func(t *testing.T) {
		dir, earlier := t.TempDir(), t.TempDir()
		s, err := startAlone(t, dir)
		testenv.Must(t, err)
		defer time.Sleep(time.Minute) // Some goroutines end at their next timer.
		synctest.Wait()
		testenv.Must(t, testenv.CopyOver(dir, earlier))
		time.Sleep(10 * time.Second) // The node elects itself, which adds entries.
		own := s.dir.Identity().ClusterID
		plan, _ := json.Marshal(agreement.Takeover{From: own, To: cluster.NextGeneration(own, time.Now(), 0, 0), Term: 9})
		order, err := s.takeover.Admin(leaderless{}, clusterclient.OpTakeOver, []string{string(plan)})
		testenv.Must(t, err)
		putBackOnceClosed := sync.OnceValue(func() error { return testenv.CopyOver(earlier, dir) })
		if err := s.restartFor(order, putBackOnceClosed); !errors.Is(err, dirpin.ErrReplaced) {
			t.Errorf("the node ends with: %v", err)
		}
	})
}
