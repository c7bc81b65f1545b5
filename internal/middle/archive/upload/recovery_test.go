package upload_test

import (
	"errors"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// recoverBeside starts a cluster, and then a recovered copy of it. Both take writes.
func (w *world) recoverBeside(original *archivetest.Node) (recovered *archivetest.Node, ofOriginal, ofRecovered leader) {
	ofOriginal = w.lead(original)
	write(original, 3*time.Second)
	recovered = original.Copy(original.Applied())
	recovered.AppendJSON(fsm.EntryRecover, fsm.Recovery{ClusterID: clusterID + ".2.1766000000123"})
	ofRecovered = w.lead(recovered)
	write(recovered, 3*time.Second)
	write(original, 3*time.Second)
	return recovered, ofOriginal, ofRecovered
}

func TestRecoveryThatIsUndoneDoesNotStayCurrent(t *testing.T) {
	inWorld(t, func(w *world, original *archivetest.Node) {
		w.retention = time.Hour
		_, _, mistake := w.recoverBeside(original)
		mistake.stop()
		write(original, 3*time.Second)
		settle()
		w.reaches(w.timeline(2), original, original.Applied())
		if _, err := w.shard().Timeline("", archive.Target{}); !errors.Is(err, archive.ErrRivals) {
			w.Fatalf("without a timeline's id: %v", err)
		}
		for range 3 {
			time.Sleep(w.retention)
			write(original, time.Second)
		}
		settle()
		w.complete(original)
	})
}

func TestRecoveryThatOutlivesTheOriginalIsCurrent(t *testing.T) {
	inWorld(t, func(w *world, original *archivetest.Node) {
		recovered, abandoned, _ := w.recoverBeside(original)
		abandoned.stop()
		write(recovered, 3*time.Second)
		settle()
		current, err := w.shard().Timeline("", archive.Target{})
		testenv.Must(w, err)
		w.reaches(current, recovered, recovered.Applied())
	})
}
