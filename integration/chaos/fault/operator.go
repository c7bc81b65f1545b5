package fault

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// operatorKinds are an operator's moves, including mistaken ones. After each of them some disk that the operator has
// not destroyed has every acknowledged write, so the checkers stay strict.
var operatorKinds = []*Kind{
	move("lost-volume", lostVolume),
	move("missing-volume", missingVolume),
	move("wrong-volumes", wrongVolumes),
	move(earlyCopyName, earlyCopy),
	move("clone", clone),
	move("clone-master", cloneMaster),
	move("swap-volumes", swapVolumes),
	move("overwrite-volume", overwriteVolume),
	move("rejoin", rejoin),
	move("comeback", comeback),
	move("resize", resize),
	move("recover", recoverFromOne),
	move("recover-beside-empty", recoverBesideEmptyNodes),
	move("recover-by-mistake", recoverByMistake),
	move("switch-zone", switchZone),
	move("recover-zone", recoverZone),
	move("bad-deploy", badDeploy),
	{Name: "restart-all", inject: restartAll},
}

// operatorName selects the operator's moves and some kills.
const operatorName = "operator"

func operatorNames() []string {
	names := []string{"kill9-one", "kill9-leader", "kill9-all", "membership", "newcomer", "old-copy", "swap-addresses"}
	for _, k := range operatorKinds {
		names = append(names, k.Name)
	}
	return names
}

// moveTimeout bounds a move, which may wait for several replacements or a new site.
const moveTimeout = 3 * time.Minute

func move(name string, inject injection) *Kind {
	return &Kind{Name: name, MayStopNodes: true, Alone: true, BeginTimeout: moveTimeout, inject: inject}
}

// finding marks an error as the cluster's.
func finding(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrFinding, err)
}

// pause sleeps for a random time below limit.
func (f *Fault) pause(ctx context.Context, limit time.Duration) {
	tick.Sleep(ctx, time.Duration(f.r.Int64N(int64(limit))))
}

// meddle interrupts two moves out of three: in a moment it kills the leader or the node that moves, and starts it
// again. It returns a suffix for the move's description.
func (f *Fault) meddle(ctx context.Context, mover *Node) (string, error) {
	victim := mover
	switch f.r.IntN(3) {
	case 0:
		return "", nil
	case 1:
		if leader := f.c.Leader(ctx); leader != nil {
			victim = leader
		}
	}
	f.pause(ctx, 300*time.Millisecond)
	victim.Kill9()
	f.pause(ctx, time.Second)
	return "; " + victim.ID + " is killed meanwhile", victim.Launch()
}

// joinFlags returns the flags with which a node finds all others.
func (c *Cluster) joinFlags(n *Node) (flags []string) {
	for _, o := range others(c.Nodes(), n) {
		flags = append(flags, "--join", o.RespAddr)
	}
	return flags
}

// restart kills the node if it runs, and starts it with the present addresses of the others. It has the further flags
// until the cluster has settled. It loses --bootstrap, as the manual says of a first node that may find its disk empty.
func (n *Node) restart(flags ...string) error {
	n.Kill9()
	join := n.c.joinFlags(n)
	n.c.mu.Lock()
	n.flags, n.passingFlags = join, flags
	n.c.mu.Unlock()
	return n.Launch()
}

// wipe kills the node and deletes its data directory.
func (n *Node) wipe() error {
	n.Kill9()
	return os.RemoveAll(n.dir)
}

// number returns a numeric field of INFO raft, or 0 if the node does not answer.
func (n *Node) number(field string) uint64 {
	info, _ := n.raftInfo()
	value, _ := strconv.ParseUint(info[field], 10, 64)
	return value
}

// awaitEntries waits until a node that started empty has been admitted and gets the log.
func (n *Node) awaitEntries(ctx context.Context) error {
	return finding(await(ctx, AwaitTimeout, n.ID+" gets entries", func() bool { return n.number("raft_last_index") > 0 }))
}

// isMember reports whether the node follows the given leader, or is it, and all others that run see it so. The leader's
// word alone will not do, because one that has just restarted may not know yet whom the cluster has replaced.
func (n *Node) isMember(leader *Node) bool {
	info, _ := n.raftInfo()
	return info["raft_leader_id"] == leader.ID && !slices.ContainsFunc(others(n.c.Up(), n), func(o *Node) bool {
		st, err := o.status()
		if err != nil {
			return true
		}
		m, listed := st.Member(n.ID)
		return !listed || m.State != info["raft_state"]
	})
}

// patience is how long an operator waits for a node to come back by itself from a directory that may be out of date.
const patience = 8 * time.Second

// startOverUnlessBack does what the manual says of a directory that the cluster has replaced: it empties it. That is
// safe, because the other members have a leader without it.
func (n *Node) startOverUnlessBack() error {
	ctx := n.c.ctx
	var leader *Node
	err := await(ctx, AwaitTimeout, "the others have a leader", func() bool {
		leader = n.c.Leader(ctx)
		return leader != nil
	})
	if err != nil || await(ctx, patience, "it is back", func() bool { return n.isMember(leader) }) == nil {
		return err
	}
	if leader = n.c.Leader(ctx); leader == nil || n.isMember(leader) {
		return nil // There was an election meanwhile.
	}
	n.c.o.Log("%s is not accepted, and starts over", n.ID)
	return errors.Join(n.wipe(), n.restart())
}

// command runs the program beside a node, as an operator on its host would.
func (n *Node) command(ctx context.Context, args ...string) error {
	binary := cmp.Or(n.c.o.ToolBinary, n.c.o.Binary)
	words := n.c.net.enter(n, slices.Concat([]string{binary}, args, n.c.shards.ToolFlags()))
	out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%q: %w: %s", args, err, bytes.TrimSpace(out))
	}
	return nil
}

// restartAll stops all nodes, one after the other, and starts them in another order.
func restartAll(ctx context.Context, f *Fault) (string, error) {
	var errs []error
	gently := f.r.IntN(2) == 0 && !f.mixed
	for _, n := range f.c.shuffled(f.r) {
		if gently {
			errs = append(errs, finding(n.Term()))
		}
		n.Kill9()
		f.pause(ctx, 500*time.Millisecond)
	}
	what := map[bool]string{true: "stopped", false: "killed"}[gently] + ", then"
	for _, n := range f.c.shuffled(f.r) {
		what += " " + n.ID
		errs = append(errs, n.Launch())
		f.pause(ctx, 2*time.Second)
	}
	return what, errors.Join(errs...)
}

// comeback removes a member, running or not, whose cluster-size makes it join again.
func comeback(ctx context.Context, f *Fault) (string, error) {
	n, running := f.c.shuffled(f.r)[0], f.r.IntN(2) == 0
	what := fmt.Sprintf("%s is removed (running: %t)", n.ID, running)
	f.onEnd(f.c.endResize)
	if err := n.restart(sizeFlags(f.c.o.Nodes)...); err != nil {
		return what, err
	}
	if err := f.c.awaitVoters(ctx); err != nil {
		return what, err
	}
	if err := f.leaveNotes(n); err != nil {
		return what, err
	}
	if !running {
		n.Kill9()
	}
	// One attempt, since a second one might remove the node that has come back.
	err := f.c.doAnywhere(ctx, adminTimeout, "REDOUBT", "ADMIN", "remove", n.ID)
	if err := errors.Join(err, n.Launch()); err != nil {
		return what, err
	}
	f.pause(ctx, 2*time.Second)
	meddled, err := f.meddle(ctx, n)
	return what + meddled, err
}

func sizeFlags(nodes int) []string { return []string{"--cluster-size", strconv.Itoa(nodes)} }

// setSize gives all nodes that run a cluster-size, and keeps it across their restarts.
func (c *Cluster) setSize(ctx context.Context, nodes int) error {
	return inParallel(c.Up(), func(n *Node) error {
		c.mu.Lock()
		n.passingFlags = sizeFlags(nodes)
		c.mu.Unlock()
		return retry(ctx, AwaitTimeout, "cluster-size is set", func() error {
			_, err := n.Do("CONFIG", "SET", "cluster-size", strconv.Itoa(nodes))
			return err
		})
	})
}

// endResize waits until all nodes vote, and then turns cluster-size off, which other faults do not expect.
func (c *Cluster) endResize() error {
	return errors.Join(c.Revive(c.ctx), c.awaitVoters(c.ctx), c.setSize(c.ctx, 0))
}

// resize grows the cluster by two nodes, then lowers cluster-size and stops them, so that the leader removes them.
func resize(ctx context.Context, f *Fault) (string, error) {
	c, size := f.c, f.c.o.Nodes
	what := fmt.Sprintf("from %d to %d and back", size, size+2)
	f.onEnd(c.endResize)
	first := c.Nodes()[0]
	if err := c.setSize(ctx, size+2); err != nil {
		return what, err
	}
	var added []*Node
	for range 2 {
		n, err := c.grow(ctx)
		if err != nil {
			return what, err
		}
		added = append(added, n)
	}
	if err := c.setSize(ctx, size); err != nil {
		return what, err
	}
	if f.r.IntN(2) == 0 {
		_ = inParallel(added, kill) // kill does not fail
	} else if err := inParallel(added, (*Node).Term); err != nil {
		return what, finding(err)
	}
	meddled, err := f.meddle(ctx, first)
	if err != nil {
		return what, err
	}
	err = await(ctx, AwaitTimeout, "the leader removes the nodes that have stopped", func() bool {
		st, err := first.status()
		return err == nil && st.LeaderID != "" && len(st.Members) == size
	})
	if err != nil {
		return what + meddled, finding(err)
	}
	return what + meddled, inParallel(added, c.retire)
}
