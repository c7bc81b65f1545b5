package devcluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

const (
	devTailBytesMax = 8 << 10 // how much of a log is searched for its last line
	transfersMax    = 3       // A transfer can time out on a busy machine.
)

// awaitReady prints progress until the cluster serves, and then how to use it.
func (d *dev) awaitReady(ctx context.Context, signals <-chan os.Signal) error {
	for _, s := range d.shards {
		if err := d.await(signals, func() bool { return d.ready(ctx, s) }); err != nil {
			return err
		}
	}
	// The plan comes before the shards are connected, because from then on the next run must start all of them.
	if err := d.writeDevPlan(); err != nil {
		return err
	}
	if err := d.await(signals, d.proxyReady); err != nil {
		return err
	}
	if len(d.shards) == 1 {
		d.welcome()
		return nil
	}
	st, err := d.connectShards(ctx, signals)
	if err == nil {
		err = d.startProxy()
	}
	if err == nil {
		err = d.await(signals, d.proxyReady)
	}
	if err == nil {
		d.welcomeShards(st)
	}
	return err
}

// ready reports whether a shard has a leader and all of its nodes vote, and takes the next step if not.
func (d *dev) ready(ctx context.Context, s *devShard) bool {
	st, err := d.anyStatus(ctx, s)
	if err != nil {
		return false
	}
	m, _ := st.Leader()
	if m.ID != s.leader {
		d.printf("  %s leads", m.ID)
	}
	if s.leader == "" {
		d.removeWipedNodes(ctx, s, st, m.RespAddr)
	}
	s.id, s.leader = slots.ShardID(st.ClusterID), m.ID
	return d.allVote(ctx, s, st) && !d.transferToFirst(ctx, s, m) && s.id != ""
}

// await polls until done returns true. It fails if a node exits or a signal arrives first.
func (d *dev) await(signals <-chan os.Signal, done func() bool) error {
	deadline := time.After(readyTimeout)
	for !done() {
		select {
		case <-time.After(clusterclient.PollInterval):
		case <-signals:
			return errInterrupted
		case e := <-d.exits:
			d.markExited(e)
			return fmt.Errorf("%s did not start (%s): %s", e.node.id, e.status, e.node.lastLogLine())
		case <-deadline:
			return fmt.Errorf("the cluster is not ready after %s; the logs are in %s", readyTimeout, d.o.Dir)
		}
	}
	return nil
}

// transferToFirst asks for a leadership transfer to the first node, so that commands from an earlier run keep working.
// It returns false once that node leads or the attempts are used up; the node may have been drained or removed.
func (d *dev) transferToFirst(ctx context.Context, s *devShard, lead cluster.MemberStatus) bool {
	if lead.ID == s.nodes[0].id || s.transfers == transfersMax {
		return false
	}
	s.transfers++
	// The next status shows whether it worked.
	_, _ = d.client.Do(ctx, lead.RespAddr, "REDOUBT", "ADMIN", cluster.OpTransfer, s.nodes[0].id)
	return true
}

// allVote reports whether every node is a reachable voter, and announces each new one.
func (d *dev) allVote(ctx context.Context, s *devShard, st *cluster.ClusterStatus) bool {
	all := true
	for _, n := range s.nodes {
		m, in := st.Member(n.id)
		up := m.State == nodestate.Leader || m.State == nodestate.Follower
		if in && up && m.Voter && !n.voter {
			n.voter = true
			d.printf("  %s votes", n.id)
		}
		// A standby was demoted by the user in an earlier run and is not expected to vote.
		all = all && (in && up && (m.Voter || m.Standby) || !in && d.removed(ctx, n))
	}
	return all
}

// removed reports whether the node was removed in an earlier run, and prints a notice the first time.
func (d *dev) removed(ctx context.Context, n *devNode) bool {
	if !n.removed {
		info, err := d.client.Info(ctx, n.respAddr, "raft")
		if n.removed = err == nil && info["raft_state"] == nodestate.Removed; n.removed {
			d.printf("  %s was removed from the cluster and stays out; delete %s to have it join as a new node", n.id, n.dir)
		}
	}
	return n.removed
}

// removeWipedNodes removes members whose data directory was deleted since the last run. The cluster knows them by their
// old directory and would not let them join.
func (d *dev) removeWipedNodes(ctx context.Context, s *devShard, st *cluster.ClusterStatus, leaderAddr string) {
	for _, n := range s.nodes {
		if _, in := st.Member(n.id); !in || n.hasData || s.fresh {
			continue
		}
		d.printf("  %s has lost its data: it will be removed and join as a new node", n.id)
		if _, err := d.client.Do(ctx, leaderAddr, "REDOUBT", "ADMIN", cluster.OpRemove, n.id); err != nil {
			d.printf("  %s could not be removed: %v", n.id, err)
		}
	}
}

// anyStatus returns the status from the first node that answers and knows a leader.
func (d *dev) anyStatus(ctx context.Context, s *devShard) (*cluster.ClusterStatus, error) {
	for _, n := range s.nodes {
		if n.exited {
			continue
		}
		if st, err := d.client.QuickStatus(ctx, n.respAddr); err == nil {
			if _, ok := st.Leader(); ok {
				return st, nil
			}
		}
	}
	return nil, clusterclient.ErrNoLeader
}

// lastLogLine returns the last line of the node's log, which says why it exited.
func (n *devNode) lastLogLine() string {
	f, err := os.Open(n.logPath)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > devTailBytesMax {
		_, _ = f.Seek(-devTailBytesMax, io.SeekEnd)
	}
	b, err := io.ReadAll(io.LimitReader(f, devTailBytesMax))
	if err != nil {
		return err.Error()
	}
	lines := bytes.Split(bytes.TrimSpace(b), []byte("\n"))
	return string(lines[len(lines)-1]) + " (" + n.logPath + ")"
}
