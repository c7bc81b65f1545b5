package server

import (
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/node/takeover"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
)

// takeoverOp runs an operation of "redoubt cluster recover" on this running node.
func (s *server) takeoverOp(op string, args []string) error {
	if err := s.dir.Misplaced(); err != nil {
		return fmt.Errorf("this node cannot take part, because it would have to restart: %w", err)
	}
	if op == clusterclient.OpPrepareTakeover {
		if damaged, _ := s.dir.CheckedFiles().CheckOthers(); len(damaged) > 0 {
			return fmt.Errorf("this node cannot take part, because it would have to restart: %s is damaged (%s)",
				damaged[0].Path, damaged[0].Cause)
		}
		s.readFilesBack()
	}
	if damaged := s.node.Status().Damaged; len(damaged) > 0 {
		return fmt.Errorf("this node cannot take part, because it would have to restart: %s", damaged[0])
	}
	order, err := s.takeover.Admin(s.node, op, args)
	if order != nil {
		s.fail(order)
	}
	return err
}

// readFilesBack looks at full speed for damage that the node has not come upon yet, because its memory may be the last
// good copy. It gives up in time for the reply, and what it finds appears in the status.
func (s *server) readFilesBack() {
	deadline := time.Now().Add(clusterclient.ReplyTimeout / 2)
	s.dir.CheckedFiles().ReadBack(func(int) bool { return time.Now().Before(deadline) })
}

// errOldCopyTookOver restarts a survivor without old-copy. With that setting a sole voter waits for the other nodes in
// join, which the operator has just given up.
var errOldCopyTookOver = fmt.Errorf("%w without old-copy", ErrRestart)

// restartFor stops the node, executes an order, and returns ErrRestart. After a failed order the node starts all the
// same, because its data may be the only copy. It does neither on files that have replaced its own.
func (s *server) restartFor(order *takeover.Order, checkDir func() error) error {
	s.log.Warn(order.Error())
	id := s.dir.Identity()
	s.stopping.Store(true)
	s.resp.Close(abortTimeout)
	err := s.closeAll()
	if err == nil {
		err = order.Execute(storage.Options{
			Path: s.dir.Path(), CheckPath: checkDir, IgnoredFiles: otherFiles(s.cfg),
			NodeID: id.NodeID, LogStore: id.LogStore, Logger: s.log,
		}, time.Now())
	}
	if errors.Is(err, dirpin.ErrReplaced) || errors.Is(err, dirfd.ErrLost) {
		return err
	}
	if err != nil {
		s.log.Error("the recovery of this node has failed", "err", err)
	} else if order.Survivor == id.NodeID && s.cfg.Bool("old-copy") {
		return errOldCopyTookOver
	}
	return ErrRestart
}
