package revert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const (
	// archivePatience is how long a barrier may take to reach the archive, in addition to the cluster's
	// archive-interval.
	archivePatience = 20 * time.Second
	archivePause    = 100 * time.Millisecond
	// followPause is the time between two reads of the archive in the background, while the run is busy sending
	// transactions.
	followPause = 300 * time.Millisecond
	// roundsMax is how many times the run tries a transaction that keeps failing because a watched key has changed.
	roundsMax = 10
	// Each time the run tries its failed transactions again, it divides their limit of keys by shrinkFactor. One busy
	// key makes its whole transaction fail, so smaller transactions let more of the other keys through. Keys that must
	// be written together stay together.
	shrinkFactor = 8
)

var (
	errChangedMeanwhile = errors.New("the application has changed a key meanwhile")
	errBusy             = errors.New("other clients' writes, or keys that expire, keep breaking the WATCH of the revert")
)

// setting returns the value of one of the node's settings, or "" if CONFIG GET fails, as when the user lacks the right.
func setting(conn *respclient.Conn, name string) string {
	if reply, _ := conn.Do("CONFIG", "GET", name); len(reply.Elems) == 2 {
		return reply.Elems[1].Str
	}
	return ""
}

// awaitArchive sends a barrier to the leader l, and follows the shard's archive until the barrier appears there. The
// run has then seen every write that the shard had applied before the call. The barrier needs some key of the shard, so
// the parameter key can be any change whose key the shard owns.
func (r *run) awaitArchive(ctx context.Context, l *leader, key *change) error {
	conn, err := l.conn(ctx, barrierConn)
	if err != nil {
		return err
	}
	interval, _ := time.ParseDuration(setting(conn, "archive-interval"))
	wait := archivePatience + interval
	if err := pipeline(conn, r.follower.newBarrier(key.Name)); err != nil {
		return err
	}
	began := time.Now()
	deadline := began.Add(wait)
	for pause := archivePause; ; pause += pause / 4 {
		terminal.Waiting(ctx, began, "the newest writes have not reached the archive yet")
		late := time.Now().After(deadline)
		if err := r.follow(ctx, l); err != nil {
			return err
		}
		switch {
		case r.follower.barrier == "":
			return nil
		case late:
			return retry.Final(fmt.Errorf("the cluster's newest writes have not reached %s within %v, so conflicts cannot be told; "+
				"name its current archive, or the data directory of a running node", r.Location.URL, wait))
		case !tick.Sleep(ctx, pause):
			return context.Cause(ctx)
		}
	}
}

// follow replays what has newly arrived in the archive of l's shard, and notes in each change the writes that concern
// its key.
func (r *run) follow(ctx context.Context, l *leader) error {
	id := r.window.ArchiveID(l.Shard.Shard)
	if err := r.window.Follow(ctx, func(shard string) bool { return shard == id || id == "" }, r.follower.note); err != nil {
		return retry.Final(fmt.Errorf("following %s: %w", r.Location.URL, err))
	}
	return nil
}

// whileFollowing calls the function work, and meanwhile keeps replaying the shard's archive on another goroutine. That
// function mostly waits for the leader, and whatever is replayed in that time need not be replayed when the next
// barrier is awaited.
//
// The other goroutine uses r.window and r.follower, and writes c.later in the changes. So the function work must touch
// none of these.
func (r *run) whileFollowing(ctx context.Context, l *leader, work func() error) error {
	working, finish := context.WithCancel(ctx)
	followed := make(chan error, 1)
	go func() {
		err := r.follow(ctx, l)
		for err == nil && tick.Sleep(working, followPause) {
			err = r.follow(ctx, l)
		}
		followed <- err
	}()
	err := work()
	finish()
	// An error from following the archive must end the run, and not be retried. Window.Follow goes on where its last
	// call has ended. If it has found something wrong with an entry, a second call may begin after that entry, and
	// succeed. The run would then write keys as if nothing had been wrong.
	if followErr := <-followed; followErr != nil && ctx.Err() == nil {
		return retry.Final(errors.Join(err, followErr))
	}
	return cmp.Or(err, ctx.Err())
}

// lookAtAll collects what is needed to find the conflicts: the current values of the keys that are still to be written,
// and the writes to them since the window. At each shard that owns some of those keys, it reads their values, notes the
// leader's raft-max-entry-bytes, and replays the shard's archive up to a new barrier. For the other shards it only
// replays what their archives already have.
func (r *run) lookAtAll(ctx context.Context, shards clusterclient.SlotMap) error {
	var followed []string
	err := atLeaders(ctx, shards, r.changes.in(pending), func(l *leader, own batch) error {
		if err := r.lookAt(ctx, l, own); err != nil {
			return err
		}
		conn, err := l.conn(ctx, 0)
		if err != nil {
			return err
		}
		if size, err := strconv.ParseInt(setting(conn, "raft-max-entry-bytes"), 10, 64); err == nil {
			r.capacity.entryBytes = min(cmp.Or(r.capacity.entryBytes, size), size)
		}
		followed = append(followed, r.window.ArchiveID(l.Shard.Shard))
		return r.awaitArchive(ctx, l, own[0])
	})
	if err != nil {
		return err
	}
	// Slots can move, so a shard that has none of the pending keys now may have had some since the window, and may have
	// taken writes to them. Read the archives of those shards too.
	if err := r.window.Follow(ctx, func(id string) bool { return !slices.Contains(followed, id) }, r.follower.note); err != nil {
		return retry.Final(err)
	}
	r.follower.owners = shards
	return nil
}

func (r *run) lookAt(ctx context.Context, l *leader, own batch) error {
	bar := r.beginBar("read", own.bytes())
	defer bar.end()
	conns := min(l.spareConnections(ctx), coresMax)
	return l.each(ctx, own.byDatabase(), conns, conns, func(b batch, conn *respclient.Conn) error {
		defer bar.addBatch(b)
		return b.look(conn)
	})
}

func sameOwners(a, b clusterclient.SlotMap) bool {
	return slices.EqualFunc(a, b, func(x, y *clusterclient.Shard) bool { return x.Shard == y.Shard && x.Owned == y.Owned })
}

// isWhole reports whether all the writes are sent as one transaction. That is so if they fit into one, unless --partial
// was given.
func (r *run) isWhole(writes batch) bool {
	return !r.Partial && r.capacity.holds(writes)
}

// transactions divides the writes of one shard into transactions. If the parameter whole is set, there is only one
// transaction. Otherwise each normally has up to keysMax keys.
//
// A group stays together if one transaction can hold it, even if the group has more than keysMax keys. The exception is
// a run that has --partial and lacks --skip-conflicts. Such a run pays no attention to groups here.
func (r *run) transactions(own batch, whole bool, keysMax int) (all []batch) {
	if whole {
		return []batch{own}
	}
	parts := []batch{own}
	if r.capacity.bySlot {
		parts = own.runs(slotOf)
	}
	for _, part := range parts {
		if r.keepsGroups() {
			all = append(all, r.capacity.pack(part.byGroup(), keysMax)...)
		} else {
			all = append(all, r.capacity.pack(part.singly(), keysMax)...)
		}
	}
	return all
}

// rehearse finds the transactions that a node would refuse, before the first of them is committed.
func (r *run) rehearse(ctx context.Context, writes batch) error {
	return r.attempt(ctx, func(shards clusterclient.SlotMap) error {
		whole := r.isWhole(writes)
		bar := r.beginBar("checked", writes.bytes())
		defer bar.end()
		return atLeaders(ctx, shards, writes, func(l *leader, own batch) error {
			conns := min(l.spareConnections(ctx), parallelMax)
			all := r.transactions(own, whole, stepKeysMax)
			if len(all) > 1 && safeguard.MayUseEveryKey(ctx, l.Admin) {
				all = extremes(all)
				tried := slices.Concat(all...)
				bar.add(own.bytes()-tried.bytes(), len(own)-len(tried))
			}
			return l.each(ctx, all, conns, conns, func(b batch, conn *respclient.Conn) error {
				defer bar.addBatch(b)
				return b.rehearse(conn, r.mark())
			})
		})
	})
}

// write takes the given changes back, in transactions. A transaction whose watched keys have changed writes nothing,
// and its changes stay pending. So write works in rounds, each of which tries all changes that are still pending. After
// roundsMax rounds write gives up with errBusy.
func (r *run) write(ctx context.Context, writes batch) error {
	bar := r.beginBar("written", writes.bytes())
	defer bar.end()
	for round, keysMax := 0, stepKeysMax; writes.count(pending) > 0; round, keysMax = round+1, max(keysMax/shrinkFactor, 1) {
		if round == roundsMax {
			return errBusy
		}
		err := r.attempt(ctx, func(shards clusterclient.SlotMap) error {
			if !sameOwners(shards, r.follower.owners) {
				if err := r.lookAtAll(ctx, shards); err != nil {
					return err
				}
			}
			whole := r.isWhole(writes)
			return atLeaders(ctx, shards, writes.in(pending), func(l *leader, own batch) error {
				return r.writeShard(ctx, l, r.transactions(own, whole, keysMax), bar)
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// writeShard sends the transactions of one shard. Waiting for a barrier is slow, but one barrier serves all
// transactions whose keys are already watched. So the transactions go in sets, which are called waves. The run WATCHes
// all keys of a wave, waits for one barrier, looks for conflicts, and then commits the wave's transactions.
//
// That order keeps a revert from overwriting a write that it has not seen. A write that came before the WATCH is in the
// archive before the barrier, and makes its key a conflict. A write that comes after the WATCH makes EXEC fail.
func (r *run) writeShard(ctx context.Context, l *leader, all []batch, bar *bar) error {
	conns := l.spareConnections(ctx)
	wave, rest := cutWave(all, conns)
	if err := watchWave(ctx, l, wave); err != nil {
		return err
	}
	for {
		if err := r.judgeWave(ctx, l, wave); err != nil {
			return err
		}
		if len(rest) == 0 {
			return r.commitWave(ctx, l, wave, bar)
		}
		judged := wave
		wave, rest = cutWave(rest, conns)
		err := r.whileFollowing(ctx, l, func() error {
			if err := r.commitWave(ctx, l, judged, bar); err != nil {
				return err
			}
			return watchWave(ctx, l, wave)
		})
		if err != nil {
			return err
		}
	}
}

// cutWave splits off the next wave, which is as many transactions as can be watched at once. A wave has at most conns
// transactions, one for each connection, and takes no further one once it has wholeKeysMax keys.
func cutWave(all []batch, conns int) (wave, rest []batch) {
	n := 0
	for keys := 0; n < min(len(all), conns) && keys < wholeKeysMax; n++ {
		keys += len(all[n])
	}
	return all[:n], all[n:]
}

func watchWave(ctx context.Context, l *leader, wave []batch) error {
	return l.each(ctx, wave, len(wave), parallelMax, func(b batch, conn *respclient.Conn) error {
		if err := b.watch(conn); err != nil {
			return err
		}
		return b.look(conn)
	})
}

// judgeWave finds the conflicts in a wave, which is a set of transactions whose keys are already watched. It waits
// until a new barrier appears in the archive, and then decides anew whether each pending change can go back. A new
// conflict ends the run, unless --partial or --skip-conflicts was given.
func (r *run) judgeWave(ctx context.Context, l *leader, wave []batch) error {
	if err := r.awaitArchive(ctx, l, wave[0][0]); err != nil {
		return err
	}
	watched := slices.Concat(wave...).in(pending)
	r.judge(watched)
	if watched.count(conflict) > 0 && !r.Partial && !r.SkipConflicts {
		return retry.Final(errChangedMeanwhile)
	}
	return nil
}

func (r *run) commitWave(ctx context.Context, l *leader, wave []batch, bar *bar) error {
	parallel := 1
	if r.capacity.bySlot {
		parallel = parallelMax
	}
	var mu sync.Mutex
	reserve := func(b batch) error {
		mu.Lock()
		defer mu.Unlock()
		if len(b) == 0 {
			return nil
		}
		return r.memory.Spend(ctx, b[0].Name, b.growth())
	}
	return l.each(ctx, wave, len(wave), parallel, func(b batch, conn *respclient.Conn) error {
		b = b.in(pending)
		if err := reserve(b); err != nil {
			return err
		}
		err := b.commit(conn, r.mark())
		bar.addBatch(b.in(reverted))
		return err
	})
}
