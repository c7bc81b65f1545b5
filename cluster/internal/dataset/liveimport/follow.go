package liveimport

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
)

// Follow is Start as Redis's REPLICAOF means it. It neither waits for the source nor checks it, so the source may be
// another node or may start later. If the node follows a source already, it turns to this one, and keeps its data until
// that sends a copy.
func (im *Importer) Follow(ctx context.Context, from fsm.ImportSource, replace bool) error {
	from.User, from.Password = psync.ReplicaMark, ""
	if state := im.cfg.Machine.Import(); state != nil && isReplica(state) {
		if state.ImportSource == from {
			return nil
		}
		return im.awaitEnd(ctx, &ending{acceptsLoss: true, next: &from})
	}
	if err := im.checkCluster(from, replace); err != nil {
		return err
	}
	return im.begin(&fsm.ImportStep{
		Begin: &from, Replace: replace, By: im.cfg.Entropy(), Position: fsm.ImportPosition{Offset: psync.NoOffset},
	})
}

func isReplica(state *fsm.Import) bool { return psync.IsReplica(state.User, state.Password) }

// turnTo logs another source for the import. No session may be running.
func (s *session) turnTo(from *fsm.ImportSource) error {
	s.newSource = from
	if err := s.apply(s.state.ImportPosition, false, false); err != nil {
		_, err = api.OutcomeOf(err)
		return err
	}
	s.im.updateLink(func(l *Link) { *l = Link{} })
	s.im.connectNow()
	return nil
}

// connectNow has Run look at a new source without waiting for its next poll.
func (im *Importer) connectNow() {
	select {
	case im.newSource <- struct{}{}:
	default:
	}
}

// dialMaster connects to the source of Follow. Two nodes that follow each other would empty each other for ever.
func (s *session) dialMaster(ctx context.Context) (*psync.Link, error) {
	l, err := s.im.dialSource(ctx, s.state.ImportSource)
	if err != nil {
		return nil, err
	}
	if err = s.im.checkNotOwnReplica(l); err == nil {
		err = s.askForExactStream(l)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

var errOldMaster = fmt.Errorf("%w: the master is a Redoubt before 1.0.0, whose stream lacks the TTLs of hash fields "+
	"and more; upgrade it", errBlocked)

// askForExactStream asks a Redoubt for the stream that loses nothing. A Redis refuses, and its only stream is complete.
func (s *session) askForExactStream(l *psync.Link) error {
	_, err := l.Do("REPLCONF", "redoubt-stream", "exact")
	s.exact = err == nil
	if !errors.As(err, new(psync.ReplyError)) {
		return err
	}
	info, err := l.Do("INFO", "server")
	switch {
	case errors.As(err, new(psync.ReplyError)):
		return nil // The user may run PSYNC but not INFO.
	case strings.Contains(info, "redoubt_version:"):
		return errOldMaster
	}
	return err
}

// checkSame ends the session of a replica whose data differ from its master's. The next one makes a new copy.
func (s *session) checkSame() error {
	if !isReplica(&s.state) || s.state.Failed == 0 {
		return nil
	}
	return fmt.Errorf("%w: a write of the master has failed here, so a new copy is needed: %s", errBlocked, s.state.Failure)
}
