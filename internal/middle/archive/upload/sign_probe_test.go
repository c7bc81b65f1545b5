package upload_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
)

func TestFollowerProbesABucketThatReplacesNothing(t *testing.T) {
	inWorld(t, func(w *world, n *archivetest.Node) {
		w.store.SetFault(func(_ context.Context, op s3test.Op, name string) error {
			if op == s3test.Put && len(w.store.Names(name)) > 0 {
				return errors.New("the object is locked")
			}
			return nil
		})
		l, follower := w.lead(n), w.uploader(n)
		write(n, 3*time.Second)
		settle()
		go follower.Follow(w.Context())
		follower.Heard(l.Status())
		time.Sleep(5 * time.Second)
		if probes := w.store.Names(".probe"); follower.FoundRun() == "" || len(probes) != 1 {
			w.Errorf("the follower has left %q, and says %q", probes, follower.Status().Problem())
		}
		time.Sleep(15 * time.Minute)
		if probes := w.store.Names(".probe"); len(probes) > 0 {
			w.Errorf("the leader has not removed %q", probes)
		}
	})
}
