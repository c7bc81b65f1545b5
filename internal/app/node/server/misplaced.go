package server

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/sdnotify"
)

// A node that cannot go on usually exits, since a restart finds its data. If its data directory is misplaced, the
// restart would find other data or none, and the node's memory may be the only copy left. Such a node leaves Raft, and
// stays alive for a backup until an operator stops it (docs/adr/0060).

// placeTimeout is how long a failed node waits for its disk to say whether the data directory is in its place.
const placeTimeout = time.Second

// checkPlace is storage.Dir.CheckPlace for a disk that may hang.
func (s *server) checkPlace() error {
	result := make(chan error, 1)
	go func() { result <- s.dir.CheckPlace() }() // On a hung disk it ends with the process.
	select {
	case err := <-result:
		return err
	case <-time.After(placeTimeout):
		return s.dir.Misplaced()
	}
}

// holdData takes the node out of its cluster, and returns when it is told to stop.
func (s *server) holdData(cause, misplaced error) {
	s.node.StorageFailed(misplaced)
	s.log.Error("this node neither votes nor acknowledges any more, and stays alive because its memory may be the only copy "+
		"of the data; see docs/operate/DISASTER.md before you stop it", "why", misplaced, "after", cause)
	s.member.Close() // It must not begin or join a cluster.
	select {
	case sig := <-s.signals:
		s.log.Info("stopping", "signal", sig.String())
	case <-s.stop:
		s.log.Info("stopping", "by", "SHUTDOWN")
	}
	sdnotify.Send(notifyStopping, s.log)
	s.abort()
}
