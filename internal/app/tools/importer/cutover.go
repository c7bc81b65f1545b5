package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

const (
	cutOverPollInterval = 5 * time.Millisecond // polling interval while the source's writers are paused
	// cutOverTimeout bounds the wait for the cluster to take over.
	cutOverTimeout = 10 * time.Second
	noWrites       = psync.NoWrites
	// nowhereHost and nowherePort form an address at which no server can listen. Before Redis 7.0, scripts can write in
	// spite of the fence. So the cut-over also makes such a source a replica of this address. A replica is read-only,
	// even for scripts.
	nowhereHost, nowherePort = "127.0.0.1", "0"
)

// cutOver moves the writes from the source to the cluster at the end of a live import. If a step fails before the
// cluster is told to take over, the source takes writes again. A relay uses a cutOver for each master, but only to
// pause and fence that master, and to end the pause or the fence again.
type cutOver struct {
	im     *importer
	leader string
	master *sourceConn // the Redis that takes the writes
	// replicas and lag are the values that min-replicas-to-write and min-replicas-max-lag had before the fence.
	replicas, lag string
	// saved says that the master's configuration file may have the fence.
	saved bool
	// standbys are the replicas that are fenced too, because a failover may promote them (lasting_fence.go).
	standbys  []*cutOver
	sentinels []sentinelPeer
	// moment is the point in the cluster's log at which the cluster had all of the source's writes, and had not yet
	// taken a write from its own clients. The operator can later compare the source with that point (proof.go).
	moment archivedMoment
}

// cutOverFrom performs the cut-over and prints each step.
func (im *importer) cutOverFrom(ctx context.Context, s *liveSource) error {
	leader, err := im.LeaderAddr(ctx)
	if err != nil {
		return err
	}
	master, err := s.master(ctx)
	if err != nil {
		return err
	}
	defer master.Close()
	if master.Addr != s.addr() {
		im.ui.Printf("%s is a replica; the writes go to its master, %s", s.addr(), master.Addr)
	}
	c := &cutOver{im: im, leader: leader, master: master}
	defer c.closeReplicas()
	// The leader has created the indexes that it could read in the full sync. Any others are created below, once the
	// cluster accepts writes.
	indexes, err := im.indexesOf(ctx, s)
	if err != nil {
		return err
	}
	im.rehearseIndexes(indexes)
	im.noteProtectedKeys(ctx, master)
	if err := cmp.Or(im.refuseLosses(), im.checkNoEvictionAhead(ctx, leader)); err != nil {
		return err
	}
	if c.sentinels, err = im.findSentinels(ctx, s, master); err != nil {
		return err
	}
	watchers := c.sentinels
	if im.opts.LeaveSentinels { // Sentinels that are not told may still promote a replica.
		watchers, err = collectHellos(ctx, master.Addr, s.opts)
	}
	if len(watchers) > 0 || err != nil { // Without Sentinels, only an operator promotes a replica.
		if err := c.findReplicas(ctx, s, im.knownReplicas(ctx, s, master, watchers)); err != nil {
			return err
		}
	}
	if err := master.refreshInfo(); err != nil {
		return err
	}
	if err := c.awaitOffset(ctx, master.offset()); err != nil { // Catch up first to keep the pause short.
		return err
	}
	ignored := make(chan os.Signal, 1) // Ignore signals: stopping halfway could leave both sides refusing writes.
	signal.Notify(ignored, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(ignored)
	took, err := c.run(ctx)
	if err != nil {
		return err
	}
	how := "min-replicas-to-write"
	if master.major() < scriptFenceVersion {
		how += " and REPLICAOF " + nowhereHost + " " + nowherePort
	}
	im.ui.Printf("the cluster takes writes now, %s after %s accepted its last write; the source now refuses writes (%s)", took.Round(time.Millisecond).String(), master.Addr, how)
	im.ui.Printf("if you ever go back to it, it needs CONFIG SET min-replicas-to-write %s and CONFIG REWRITE to take writes again", c.replicas)
	err = c.moveClients(ctx, s)
	signal.Stop(ignored)
	im.defineIndexes(ctx, indexes, keepIndex)
	defer func() { fmt.Fprint(im.ui.Out, im.describeProof(ctx, s, c.moment, len(c.sentinels) > 0)) }()
	if len(c.sentinels) == 0 {
		return err
	}
	if err == nil {
		err = c.awaitSentinelDiscovery(ctx, s)
	}
	if err != nil {
		return fmt.Errorf("the cluster has all data and takes writes, but clients may have NO MASTER: %w\n%s", err, c.wayBack())
	}
	return nil
}

// explainEarlierCutOver is called when --cut-over finds the source already fenced by an earlier cut-over. The parameter
// refusal is the error that says so. explainEarlierCutOver prints the source's search indexes, and returns refusal with
// advice added.
//
// The earlier cut-over may have been interrupted before it created the indexes or moved the clients, so the advice
// tells the operator how to finish that work. The tool does not finish the work itself: the fence does not say which
// cluster has taken over, and it may have been another cluster than this one.
func (im *importer) explainEarlierCutOver(ctx context.Context, s *liveSource, refusal error) error {
	indexes, _ := im.indexesOf(ctx, s) // The command fails in any case.
	for _, words := range indexes {
		im.ui.Printf("a search index of the source: %q", words)
	}
	return fmt.Errorf("%w. If that cut-over was interrupted, see with redoubt diff whether this cluster has the keys, create "+
		"the search indexes that it lacks, and point the source's Sentinels and clients at it", refusal)
}

// wayBack returns instructions for the operator, for when the cluster has taken over but the Sentinels have not
// followed. They say how to go on, and how to return to the source. The tool never returns by itself, because the
// cluster may already have acknowledged writes that the source lacks.
func (c *cutOver) wayBack() string {
	w := c.sentinels[0]
	return fmt.Sprintf(`To go on, give the clients the cluster's address. To go back:
1. On each Sentinel: SENTINEL REMOVE %[1]s
2. If a client may have written to the cluster, copy its data as docs/start/MIGRATION.md says under "Going back to Redis". Otherwise those writes are lost.
3. On %[2]s: REPLICAOF NO ONE
4. On its replicas: REPLICAOF %[4]s %[5]s
5. On it and its replicas: CONFIG SET min-replicas-to-write %[3]s
6. On it and its replicas: CONFIG SET replica-priority 100
7. On it and its replicas: CONFIG REWRITE
8. On each Sentinel: SENTINEL MONITOR %[1]s %[4]s %[5]s %[6]d
9. Set auth-pass and your other options on each Sentinel again, with SENTINEL SET.`,
		w.Name, c.master.Addr, c.replicas, w.MasterHost, w.MasterPort, len(c.sentinels)/2+1)
}

// run pauses and fences the source, waits until the cluster has applied the source's last write, and then lets the
// cluster take writes. The result took is the time from the pause until then. If run succeeds, the source is still
// paused, and the caller must end the pause with moveClients.
func (c *cutOver) run(ctx context.Context) (took time.Duration, err error) {
	began := time.Now()
	if err := c.pause(c.im.opts.MaxPause); err != nil {
		return 0, fmt.Errorf("%w; nothing was changed. Before Redis 6.2, stop the writers and then run REPLICAOF NO ONE on the leader", err)
	}
	if err = c.fence(); err == nil {
		err = c.master.refreshInfo()
	}
	if err == nil {
		err = c.awaitOffset(ctx, c.master.offset())
	}
	if err == nil && c.master.major() < scriptFenceVersion {
		_, err = c.master.Ask("REPLICAOF", nowhereHost, nowherePort)
	}
	if err == nil {
		err = c.saveFence()
	}
	if err != nil {
		return 0, errors.Join(err, c.unfence())
	}
	c.moment = c.im.readMoment(ctx, c.leader)
	if err := c.takeOver(ctx); errors.Is(err, errSampleTimes) { // The cluster has surely not taken over.
		return 0, errors.Join(err, c.unfence())
	} else if err != nil {
		_, unpause := c.master.Ask("CLIENT", "UNPAUSE")
		return 0, errors.Join(err, unpause)
	}
	return time.Since(began), nil
}

// pause makes the master's writers wait. The pause has a timeout, so it ends even if this process dies.
func (c *cutOver) pause(maxPause time.Duration) error {
	_, err := c.master.Ask("CLIENT", "PAUSE", strconv.FormatInt((maxPause+cutOverTimeout).Milliseconds(), 10), "WRITE")
	return err
}

// scriptFenceVersion is the first major version of Redis whose scripts respect min-replicas-to-write.
const scriptFenceVersion = 7

// fence makes the master refuse writes even after the pause has ended, by demanding more replicas than it can have. It
// saves the former settings in c, so that they can be restored.
func (c *cutOver) fence() error {
	c.replicas, c.lag = c.master.setting("min-replicas-to-write"), c.master.setting("min-replicas-max-lag")
	if c.replicas == noWrites {
		c.replicas = "0" // An interrupted cut-over has left its fence. Assume Redis's default.
	}
	if c.lag == "0" { // A lag of 0 disables min-replicas-to-write.
		if err := c.master.set("min-replicas-max-lag", "10"); err != nil {
			return err
		}
	}
	return c.master.set("min-replicas-to-write", noWrites)
}

// unfence lets the master take writes again: it restores the settings that the method fence has saved, and ends the
// pause. Before Redis 7.0, scripts ignore min-replicas-to-write, so the cut-over also makes such a master the replica
// of a dummy address. unfence undoes that with REPLICAOF NO ONE.
func (c *cutOver) unfence() (err error) {
	if c.master.major() < scriptFenceVersion {
		_, err = c.master.Ask("REPLICAOF", "NO", "ONE")
	}
	err = errors.Join(err, c.restoreSettings())
	_, unpause := c.master.Ask("CLIENT", "UNPAUSE")
	return errors.Join(err, unpause)
}

// awaitOffset waits until the cluster has applied the master's replication stream up to the offset. It fails if that
// takes longer than --max-pause.
func (c *cutOver) awaitOffset(ctx context.Context, offset int64) error {
	for end := time.Now().Add(c.im.opts.MaxPause); ; {
		info, err := c.im.Info(ctx, c.leader, "replication")
		if err != nil {
			return err
		}
		if err := c.im.checkFailures(info); err != nil {
			return err
		}
		id, known := info["import_replid"]
		same := !known || id == c.master.replicationID()
		have, _ := strconv.ParseInt(info["slave_repl_offset"], 10, 64)
		switch {
		case info["role"] == "slave" && same && have >= offset:
			return nil
		case time.Now().Before(end):
		case !same:
			return fmt.Errorf("the cluster follows another Redis, not %s: their replication ids are %s and %s; nothing was changed", c.master.Addr, id, c.master.replicationID())
		default:
			return fmt.Errorf("the cluster has not caught up with the source after %s; nothing was changed", c.im.opts.MaxPause)
		}
		if !tick.Sleep(ctx, cutOverPollInterval) {
			return ctx.Err()
		}
	}
}

// takeOver ends the import, so that the cluster takes writes. If the command fails, it may have been applied all the
// same, so takeOver watches for a while whether the cluster has become a master. If that stays in doubt, takeOver fails
// and the source stays fenced, because both sides must never take writes at once.
func (c *cutOver) takeOver(ctx context.Context) error {
	_, err := c.im.Do(ctx, c.leader, "REPLICAOF", "NO", "ONE")
	// The leader refuses REPLICAOF NO ONE if it knows of a loss, and REDOUBT IMPORT ACCEPT-LOSS ends the import all the
	// same. awaitOffset has already refused failed writes that no flag accepts, and cutOverFrom brings the indexes.
	if errcode.Is(err, errcode.ImportLostWrites) {
		lacksTimes := errcode.Is(err, errcode.ImportLostTimes)
		if lacksTimes && !c.im.opts.LoseSampleTimes {
			return errSampleTimes
		}
		if errcode.Is(err, errcode.ImportLostBless) && !c.im.opts.SkipUnsupported {
			return errors.New(psync.LossOfProtection + "; --skip-unsupported accepts that")
		}
		if c.im.opts.LoseFailedWrites || lacksTimes || errcode.Is(err, errcode.ImportLostBless) || errcode.Is(err, errcode.ImportLostIndexes) {
			_, err = c.im.Do(ctx, c.leader, "REDOUBT", "IMPORT", "ACCEPT-LOSS")
		}
	}
	if err == nil {
		return nil
	}
	loop := retry.Loop{Patience: cutOverTimeout, Pause: pollInterval, Idempotent: true} // The loop only reads.
	unseen := loop.Run(ctx, func() error {
		if info, lookErr := c.im.replication(ctx); lookErr != nil || info["role"] != "master" {
			return retry.NotYet(err)
		}
		return nil
	})
	if unseen == nil {
		c.leader, err = c.im.LeaderAddr(ctx)
		return err
	}
	return fmt.Errorf("%w; the source refuses writes: if the cluster has not taken over, set its min-replicas-to-write to %s, and run CONFIG REWRITE there", err, c.replicas)
}
