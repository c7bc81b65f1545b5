package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// displacedWithin is how long a node on a busy machine may take to notice that its directory was swapped.
const displacedWithin = 15 * time.Second

// lateVolume hides the directories of running nodes behind empty ones, as a volume does that is mounted late. The nodes
// must stay alive, leave the cluster, and not touch the newcomers. In the end they are killed and get their directories
// back, which must have all that they have acknowledged.
func lateVolume(pick target) injection {
	return func(ctx context.Context, f *Fault) (string, error) {
		victims, err := pick(ctx, f.c, f.r)
		if err != nil {
			return "", err
		}
		for _, n := range victims {
			hidden := n.dir + ".hidden"
			if err := os.Rename(n.dir, hidden); err != nil {
				return ids(victims), err
			}
			f.onEnd(func() error { return n.uncover(hidden) })
			if err := os.Mkdir(n.dir, 0o700); err != nil {
				return ids(victims), err
			}
		}
		return ids(victims), inParallel(victims, func(n *Node) error { return n.awaitDisplaced(ctx) })
	}
}

func (n *Node) awaitDisplaced(ctx context.Context) error {
	err := await(ctx, displacedWithin, n.ID+" has noticed that its directory was swapped", func() bool {
		info, err := n.raftInfo()
		return err == nil && info["raft_state"] == "failed"
	})
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", ErrFinding, err)
	}
	return err
}

// uncover kills the node, and puts its hidden directory back in place of the newcomer.
func (n *Node) uncover(hidden string) error {
	n.Kill9()
	var finding error
	if entries, _ := os.ReadDir(n.dir); len(entries) > 0 {
		finding = fmt.Errorf("%w: %s wrote %s into a directory that it had not opened", ErrFinding, n.ID, entries[0].Name())
	}
	return errors.Join(finding, os.RemoveAll(n.dir), os.Rename(hidden, n.dir))
}
