package upload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Signs of life and rounds of upkeep come every periodMax, or four times within a short retention.
const (
	periodMin = time.Second
	periodMax = 5 * time.Minute
)

func period(retention time.Duration) time.Duration {
	if retention == 0 {
		return periodMax
	}
	return min(max(retention/4, periodMin), periodMax)
}

func (u *Uploader) period() time.Duration {
	retention, _ := u.retention()
	return period(retention)
}

// signs decides when a run leaves a sign of life.
type signs struct {
	last    archive.Sign
	at      time.Time // when the attempt at last began
	retryAt time.Time
	running bool
	err     error // of the last attempt
}

func (r *run) signIfDue(ctx context.Context) {
	s := &r.signs
	if s.running || r.putError != nil || time.Now().Before(s.retryAt) {
		return
	}
	head, every := r.writer.Run, r.period()
	// The last sign has promised when the next one comes, whatever has become of the retention since.
	if time.Since(s.at) < min(every, s.last.Every) && (!r.reach.whole || s.last.Last.Index != 0) {
		return
	}
	sign, began := archive.Sign{Run: head.ID, Timeline: head.Timeline, Every: every}, time.Now()
	if r.reach.whole {
		sign.Last = r.stored
	}
	s.running = true
	r.spawn(func() func() {
		sign.At = r.node.LogTime()
		// A leader that was deposed does not know what has been written.
		if r.node.Confirm() != nil {
			return func() { s.running, s.retryAt = false, time.Now().Add(periodMin) }
		}
		if sign.Last.Index != 0 {
			sign.Through = r.quietUntil(sign.Last, sign.At)
		}
		err := archive.PutNote(ctx, r.store, head.Shard, sign)
		return func() {
			s.running, s.err = false, nil
			if err != nil {
				s.err = fmt.Errorf("it takes no sign of life, so it may take no write either: %w", err)
				s.retryAt = time.Now().Add(min(every, backoffMax))
				return
			}
			s.last, s.at = sign, began
		}
	})
}

// quietUntil returns the time, up to now, until which the log has no write after a point.
func (u *Uploader) quietUntil(after archive.Point, now int64) int64 {
	for index, applied := after.Index+1, u.node.Applied(); index <= applied; index++ {
		e, err := u.node.Entry(index)
		if err != nil {
			return after.Time
		}
		if u.isWrite(e) {
			return min(e.Time()-1, now)
		}
	}
	return now
}

// A follower looks for the leader's sign missesMax times before it reports that it finds none. A network mount may show
// a new file a little late.
const (
	missesMax = 3
	missPause = 2 * time.Second
)

// sharing is what a node knows about whether it sees the same archive as the others.
type sharing struct {
	// unseen is that of Evidence. If it is notShared, it outlasts a change of role, and ends only on evidence: when this
	// node finds the sign of another leader, or all the others find its own.
	unseen string
	// told is the evidence of the last other leader since this node has led. found is the last whose sign was there.
	told, found Evidence
}

// These say that the nodes do not see the same archive, as a follower and as a leader have found.
const (
	notShared         = "does not find what the leader has uploaded: all nodes must see the same folder or bucket"
	notSharedAsLeader = "the leader has not found what an earlier one had uploaded: all nodes must see the same folder " +
		"or bucket"
)

// FoundRun returns the id of the last run of another leader whose sign this node has found, or "".
func (u *Uploader) FoundRun() string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.sharing.found.Run
}

// FoundByAll tells a leader that FoundRun has returned run on every other member that may lead.
func (u *Uploader) FoundByAll(run string) {
	u.update(func(s *Status) {
		if u.leading > 0 && run == s.Evidence.Run {
			u.sharing.unseen = ""
		}
	})
}

// Follow looks for each sign of life of which a leader has told this node, until ctx ends. So a folder that the nodes
// do not share, or credentials that only some have, show before this node has to lead.
func (u *Uploader) Follow(ctx context.Context) {
	for misses := 0; ctx.Err() == nil; sleep(ctx, time.Second) {
		u.mu.Lock()
		told, found := u.sharing.told, u.sharing.found
		u.mu.Unlock()
		known := told.Run == found.Run && told.Signed == found.Signed
		if told.Signed == 0 || known {
			continue
		}
		id, _ := u.node.IDs()
		if id == "" { // The node is still copying the cluster's state.
			continue
		}
		unseen := u.lookFor(ctx, slots.ShardID(id), told)
		if unseen == "" {
			misses = 0
			u.update(func(*Status) { u.sharing.found = told })
			u.setUnseen("")
			continue
		}
		misses++
		if misses < missesMax {
			sleep(ctx, missPause)
			continue
		}
		u.setUnseen(unseen)
		sleep(ctx, backoffMax)
	}
}

// lookFor returns why the sign in a leader's status is not to be seen from here, or why nothing can be stored, or "".
func (u *Uploader) lookFor(ctx context.Context, shard string, told Evidence) string {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	notes, err := archive.LoadNotes(ctx, u.store, shard)
	if err != nil {
		return fmt.Sprintf("cannot read the archive, so nothing would be archived while it leads: %v", err)
	}
	if !slices.ContainsFunc(notes.Signs, func(s archive.Sign) bool { return s.At >= told.Signed }) {
		return notShared
	}
	// A probe shows a mount or credentials that only allow reading. The leader removes it with other stale notes.
	if err := archive.PutNote(ctx, u.store, shard, archive.Probe(rand.Uint64())); err != nil {
		return fmt.Sprintf("cannot write to the archive, so nothing would be archived while it leads: %v", err)
	}
	return ""
}

func (u *Uploader) setUnseen(why string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.leading > 0 {
		return
	}
	if u.sharing.unseen == "" && why != "" {
		u.log.Error("this node "+why, "url", u.cfg.URL)
	}
	u.sharing.unseen = why
}
