package server

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/node/adminhttp"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// quietStart is how long a start may take before the node reports on it. Until then clients simply wait.
	quietStart = 2 * time.Second
	// The progress of a replay is read every progressPeriod, and logged every progressLogPeriod.
	progressPeriod    = 250 * time.Millisecond
	progressLogPeriod = 3 * time.Second
)

// newTracker describes what the node has to load. It ignores errors, which Raft is about to meet too.
func (s *server) newTracker() *loading.Tracker {
	log := loading.Log{Bytes: storageAdapter{Dir: s.dir}.LogBytes()}
	log.First, _ = s.dir.Log().FirstIndex()
	log.Last, _ = s.dir.Log().LastIndex()
	snapshots, _ := s.dir.Snapshots().List()
	return loading.NewTracker(log, snapshots)
}

// awaitOpen waits for the result of cluster.Open. If that takes long, it logs the progress and has the ports report it.
func (s *server) awaitOpen(ended <-chan error) error {
	for wait, answering := quietStart, false; ; wait = progressLogPeriod {
		select {
		case err := <-ended:
			s.node = s.opened.Load()
			return err
		case err := <-s.fatal:
			go s.closeOnceOpen(ended)
			return err
		case <-time.After(wait):
		}
		if !answering && s.program.single == nil { // The clients of a single node wait; see Single.
			answering = true
			s.resp.AnswerWhileLoading(s.warmUp.tracker.Progress)
			defer s.answerHealthChecks()()
		}
		s.logProgress(s.warmUp.tracker.Progress())
	}
}

// closeOnceOpen stops a node that has failed while it was opening. The process may go on with another one, after
// --rejoin. Nothing waits for this, because the disk may hang.
func (s *server) closeOnceOpen(ended <-chan error) {
	<-ended
	if n := s.opened.Load(); n != nil {
		_ = n.Close() // Its failure has been reported.
	}
}

// answerHealthChecks reports the progress at the HTTP port until end is called. startHTTP will report what fails here.
func (s *server) answerHealthChecks() (end func()) {
	if s.cfg.Int("http-port") == 0 {
		return func() {}
	}
	secure := s.httpTLS()
	l, err := s.listenHTTP("tcp", s.httpAddr())
	if err != nil {
		return func() {}
	}
	return adminhttp.AnswerWhileStarting(l, secure, func() string { return startingText(s.warmUp.tracker.Progress()) })
}

func startingText(p loading.Progress) string { return "the node is starting, and " + p.String() }

func (s *server) logProgress(p loading.Progress) {
	s.log.Info(startingText(p), "for", p.Elapsed.Round(100*time.Millisecond))
}

// stillLoads reports whether the node has yet to use some of its snapshot or log. One that has caught up does not,
// even if the leader has replaced its last entries by fewer.
func (s *server) stillLoads(p loading.Progress) bool { return !p.Done() && s.warmUp.loading.Load() }

// followReplay keeps the tracker up to date until the node has replayed its log. It logs only while the replay
// advances, because a node replays nothing before a leader says what is committed, and that may take any time.
func (s *server) followReplay(ctx context.Context) {
	tracker := s.warmUp.tracker
	for logged := tracker.Progress(); !logged.Done() && tick.Sleep(ctx, progressPeriod); {
		tracker.SetApplied(s.node.Machine().Index())
		switch p := tracker.Progress(); {
		case !s.stillLoads(p):
			if p.Elapsed >= quietStart {
				s.log.Info("the node has replayed its log", "entries", p.Replayed, "since_start", p.Elapsed.Round(100*time.Millisecond))
			}
			return
		case p.Replayed > logged.Replayed && p.Elapsed-logged.Elapsed >= progressLogPeriod:
			s.logProgress(p)
			logged = p
		}
	}
}

// LoadingProgress implements resp.Backend. ok is false once the node has caught up since its start.
func (b *backend) LoadingProgress() (p loading.Progress, ok bool) {
	return b.s.warmUp.tracker.Progress(), b.replaying()
}
