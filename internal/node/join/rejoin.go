package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	// rejoinTimeout is how long a node that wants to rejoin looks for a cluster with a leader.
	rejoinTimeout      = 10 * time.Second
	rejoinPollInterval = 200 * time.Millisecond
)

// FixableByRejoin reports whether a startup error can be fixed by replacing the node's data with the cluster's.
func FixableByRejoin(err error) bool {
	var superseded *cluster.SupersededError
	var fork *cluster.ForkError
	return errors.Is(err, storage.ErrDamaged) || errors.Is(err, storage.ErrLogStoreChanged) || errors.Is(err, cluster.ErrLogGap) ||
		errors.As(err, &superseded) || errors.As(err, &fork)
}

// Rejoin starts over with a node whose data failed to open with cause. It first makes sure that the cluster does not
// need them: there is a leader, so a majority without this node has every acknowledged write, and the node is no longer
// a member.
func (j *Joiner) Rejoin(cause error) error {
	id, dir := j.cfg.NodeID, j.cfg.Dir
	addrs := j.joinAddrs()
	if len(addrs) == 0 {
		return fmt.Errorf("%w; rejoin is refused: no other node is known, and this may be the only copy of the data; name a member with --join, or see docs/operate/DISASTER.md", cause)
	}
	if err := j.checkRejoinSpace(dir); err != nil {
		return fmt.Errorf("%w; rejoin is refused: %w", cause, err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), rejoinTimeout)
	defer cancel()
	if err := j.leaveCluster(ctx, id, addrs); err != nil {
		return fmt.Errorf("%w; rejoin is refused: %w", cause, err)
	}
	return j.StartOver()
}

// checkRejoinSpace requires space for a second copy of the data, because the old files stay until the node catches up.
func (f *finder) checkRejoinSpace(dir string) error {
	size, err := storage.DiskUsage(dir)
	if err != nil {
		return err
	}
	free, _, err := storage.DiskSpace(dir)
	if err != nil {
		return nil // A lack of space will show during the copy.
	}
	if want := uint64(size) + f.cfg.FreeBytesMin; free < want {
		err = fmt.Errorf("the old files are kept until the new ones are complete, which takes %d MiB on the disk of %s, and %d are free", want>>20, dir, free>>20)
	}
	return err
}

// leaveCluster has the leader remove this node, if it is still a member.
func (j *Joiner) leaveCluster(ctx context.Context, id string, addrs []string) error {
	own, last := j.ownCluster(), error(nil)
	for ctx.Err() == nil {
		for _, addr := range j.resolve(ctx, addrs) {
			st, err := j.askStatus(ctx, addr)
			if err != nil {
				last = err
				continue
			}
			lead, led := st.Leader()
			if !led {
				last = fmt.Errorf("node at %s: the cluster has no leader", addr)
				continue
			}
			m, in := st.Member(id)
			switch {
			case own != "" && own != st.ClusterID && !cluster.Supersedes(st.ClusterID, own):
				return fmt.Errorf("the node at %s is in cluster %s, but this node's data belongs to cluster %s", addr, st.ClusterID, own)
			case !in:
				return nil
			case m.State != cluster.StateUnreachable:
				return fmt.Errorf("node %s runs elsewhere, at %s", id, m.RespAddr)
			case m.Standby && !m.Voter && fsm.Level(st.Level) >= fsm.LevelZones:
				return nil // The join replaces the member, and so the node stays a standby.
			}
			reply, err := j.ask(ctx, lead.RespAddr, "REDOUBT", "ADMIN", cluster.OpRemove, id)
			last = err
			if reply.IsError() {
				refusal := strings.TrimPrefix(strings.TrimPrefix(reply.Str, "ERR "), "remote: ")
				return fmt.Errorf("%s, the leader, refuses to remove this node: %s", lead.ID, refusal)
			}
		}
		tick.Sleep(ctx, rejoinPollInterval)
	}
	return fmt.Errorf("no leader was found within %s, so the cluster may need this node's data for a majority: %w", rejoinTimeout, last)
}

// ownCluster returns the cluster id in the data directory, or "" if it cannot be read.
func (j *Joiner) ownCluster() string {
	id, err := StoredIdentity(j.cfg.Dir)
	if err != nil {
		j.log.Warn("failed to read the cluster id from the data directory", "err", err)
	}
	return id.ClusterID
}

// joinAddrs returns the configured join addresses. A rejoining node without any uses its old address book.
func (f *finder) joinAddrs() []string {
	rejoins := f.cfg.Rejoin || f.formerPath() != ""
	if len(f.cfg.Addrs) > 0 || !rejoins {
		return f.cfg.Addrs
	}
	var book cluster.BookState
	if err := storage.ReadBook(cmp.Or(f.formerPath(), f.cfg.Dir), &book); err != nil {
		f.log.Warn("failed to read the address book", "err", err)
	}
	return f.peerRespAddrs(book)
}
