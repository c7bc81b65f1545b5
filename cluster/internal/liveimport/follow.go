package liveimport

import (
	"context"
	"errors"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/psync"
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

// connectNow has Run start a session without its usual delays.
func (im *Importer) connectNow() {
	select {
	case im.newSource <- struct{}{}:
	default:
	}
}

// dialMaster connects to the source of Follow. Two nodes that follow each other would empty each other for ever.
func (im *Importer) dialMaster(ctx context.Context, from fsm.ImportSource) (*psync.Link, error) {
	l, err := im.dialSource(ctx, from)
	if err != nil {
		return nil, err
	}
	if err := im.checkNotOwnReplica(l); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}
