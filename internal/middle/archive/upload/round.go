package upload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

const (
	// A large archive is listed less often: once in this time for each of its objects.
	listPausePerObject = 20 * time.Millisecond
	// A round whose listing has failed or was overtaken is repeated after this time.
	roundRetry = backoffMax
)

// keeper looks after the archive during one term, through all of its runs.
type keeper struct {
	*Uploader

	// These belong to the round in progress, and to the goroutine of Lead between two runs.
	watch   watch
	scrub   scrub
	damage  archive.Damage
	anchors map[archive.Receipt]bool // those that this leader has read since they became anchors
	others  predecessors

	// These belong to the goroutine of Lead.
	runs    int
	seen    findings
	running bool      // a round of the current run, or a job of listing.go, is in progress
	roundAt time.Time // when the last round ended
	again   bool      // its listing was of no use
	// listedAt is when the last listing on request ended, and spotCheckedAt when the last spot check began.
	listedAt, spotCheckedAt time.Time
}

func newKeeper(u *Uploader) *keeper {
	return &keeper{Uploader: u, watch: watch{own: map[string]bool{}}, anchors: map[archive.Receipt]bool{}}
}

// begin takes in the listing from which a run starts.
func (k *keeper) begin(head *archive.Run, s *archive.Shard) {
	k.runs++
	k.running = false
	k.watch.own[head.ID] = true
	if k.runs == 1 {
		k.watch.began, k.scrub, k.seen.waiting = head.Began, newScrub(head.ID), true
		k.watch.look(s, time.Now())
	}
	k.updateDamage(s)
	k.seen.listErr = nil
	k.summarize(&k.seen, s, head)
}

func (r *run) roundIfDue(ctx context.Context) {
	k := r.keeper
	pause := r.period()
	if (k.again || !k.seen.searched) && r.putError == nil {
		pause = min(pause, roundRetry)
	}
	if k.running || time.Since(k.roundAt) < max(pause, time.Duration(k.seen.objects)*listPausePerObject) {
		return
	}
	k.running = true
	head, stored, changes, seen := r.writer.Run, r.stored, r.reach.changes, k.seen
	r.spawn(func() func() {
		s := k.round(ctx, &seen, head, stored, pause)
		own, damage := s.TimelineOf(head), maps.Clone(k.damage)
		return func() {
			k.running, r.bases.inherited = false, false
			r.logChanges(k.seen, seen)
			k.seen, k.roundAt = seen, time.Now()
			k.again = seen.listErr != nil || changes != r.reach.changes
			if k.again {
				return
			}
			if !r.bases.running && r.bases.unread == nil { // That base is added once it counts.
				r.reach.bytes = s.Bytes
			}
			r.audit(own, damage, stored)
		}
	})
}

// round lists, checks and tidies the archive, and updates f. stored is the last point that the run had stored before.
// It returns the listing as it stands afterwards, which is empty if f.listErr is set.
func (k *keeper) round(
	ctx context.Context, f *findings, head *archive.Run, stored archive.Point, since time.Duration,
) *archive.Shard {
	listed := time.Now()
	s := k.list(ctx, f, head)
	if f.listErr != nil {
		return s
	}
	k.watch.look(s, listed)
	f.waiting = !k.watch.alone(listed, k.period())
	own, known := s.TimelineOf(head), maps.Clone(k.damage)
	proved, err := k.prove(ctx, s, own)
	if err == nil {
		err = k.check(ctx, s, k.scrub.choose(s, own, k.damage, since))
	}
	f.readErr, f.tidyErr = err, nil
	tidied := false
	if !f.waiting && err == nil {
		tidied, f.tidyErr = k.tidy(ctx, s, own, stored, known)
	}
	k.noteDamage(ctx, s)
	if proved || tidied {
		s = k.list(ctx, f, head)
	}
	if f.listErr == nil {
		k.summarize(f, s, head)
		f.predecessors, f.searched = k.others.find(ctx, k.Uploader, s, head)
	}
	return s
}

func (k *keeper) list(ctx context.Context, f *findings, head *archive.Run) *archive.Shard {
	s, err := archive.LoadShard(ctx, k.store, head.Shard)
	f.listErr = err
	if err != nil {
		return &archive.Shard{}
	}
	k.updateDamage(s)
	return s
}

// updateDamage adds the damage that a listing shows, and forgets that of objects which are gone.
func (k *keeper) updateDamage(s *archive.Shard) {
	now := s.Damage()
	if len(k.damage) > 0 {
		for _, o := range s.Contents() {
			now.Add(k.damage[o.Name])
		}
	}
	k.damage = now
}

// prove reads the bases that would add moments if they counted, and the newest one. Their leader was killed before it
// could, or was of a build that reads none. It reports whether it has left a receipt.
func (k *keeper) prove(ctx context.Context, s *archive.Shard, own *archive.Timeline) (proved bool, _ error) {
	t := own.Without(k.damage)
	for i, b := range slices.Backward(t.Bases) {
		begins := slices.ContainsFunc(t.Ranges, func(r archive.Range) bool { return r.From.Index == b.Index })
		if b.ReadBack() || b.Run == own.Head || !begins && i < len(t.Bases)-1 {
			continue
		}
		err := readBack(ctx, k.store, b)
		proved = proved || err == nil
		if err := k.passOver(ctx, s, err); err != nil {
			return proved, err
		}
	}
	return proved, nil
}

// check reads objects, and records which of them are damaged.
func (k *keeper) check(ctx context.Context, s *archive.Shard, objects []archive.Object) error {
	for o, err := range (archive.Reader{Store: k.store}).Check(ctx, objects) {
		// That an object does not fit its neighbours does not show in itself.
		if err == nil && !errors.Is(k.damage[o.Name], archive.ErrDisagree) {
			delete(k.damage, o.Name)
		}
		if err := k.passOver(ctx, s, err); err != nil {
			return err
		}
	}
	return nil
}

// passOver returns nil for damage, which it records, and for an object that is gone, which the next listing shows.
func (k *keeper) passOver(ctx context.Context, s *archive.Shard, err error) error {
	if k.damage.Add(k.singleOut(ctx, s, err)) || errors.Is(err, objstore.ErrNotFound) {
		return nil
	}
	return err
}

// errUnreadable is the damage of an object that the store refuses, as after a move to cold storage.
var errUnreadable = fmt.Errorf("%w or out of reach, and nothing expires meanwhile", archive.ErrDamaged)

// singleOut turns the error of a request into damage if the object fails again, while a sign of life can be read.
func (k *keeper) singleOut(ctx context.Context, s *archive.Shard, err error) error {
	object, ok := errors.AsType[*archive.ObjectError](err)
	if !ok || errors.Is(err, archive.ErrDamaged) || errors.Is(err, objstore.ErrNotFound) || len(s.Signs) == 0 {
		return err
	}
	_, again := k.store.Get(ctx, object.Name)
	if again == nil || errors.Is(again, objstore.ErrNotFound) ||
		archive.ReadNote(ctx, k.store, s.ID, s.Signs[len(s.Signs)-1]) != nil {
		return err
	}
	return &archive.ObjectError{Name: object.Name, Err: fmt.Errorf("%w: %w", errUnreadable, again)}
}

// noteDamage tells later leaders and readers. If it cannot, the next round tries again.
func (k *keeper) noteDamage(ctx context.Context, s *archive.Shard) {
	for _, name := range slices.Sorted(maps.Keys(k.damage)) {
		if s.Noted(name) || errors.Is(k.damage[name], errUnreadable) {
			continue
		}
		if archive.PutNote(ctx, k.store, s.ID, archive.NoteDamage(name)) != nil {
			return
		}
	}
}

// tidy is given the damage that was known before this round.
func (k *keeper) tidy(
	ctx context.Context, s *archive.Shard, own *archive.Timeline, stored archive.Point, known archive.Damage,
) (changed bool, _ error) {
	retention, _ := k.retention()
	p := archive.Policy{Now: k.node.LogTime(), Retention: retention, Window: period(retention), Own: own, Damage: k.damage}
	if err := k.readAnchors(ctx, s, p); err != nil {
		return false, err
	}
	// One bad read must not cost an object, so damage has to last for a round, and until a base makes up for it.
	// An object that the store does not hand out may be whole, so it and what follows it wait for an operator.
	whole := own.Proven(k.damage).Reaches(stored.Index)
	for name, err := range k.damage {
		if known[name] == nil || !whole || errors.Is(err, errUnreadable) {
			p.Retention = 0
		}
	}
	changed, err := archive.Tidy(ctx, archive.Reader{Store: retentionGuard{k.store, k.Uploader, retention}}, s, p)
	if errors.Is(err, errRetentionRaised) {
		err = nil
	}
	return changed, err
}

// readAnchors reads each base before the objects go for which it stands in. That it was whole a week ago is no proof.
func (k *keeper) readAnchors(ctx context.Context, s *archive.Shard, p archive.Policy) error {
	for {
		anchors := s.Anchors(p) // An earlier base takes the place of one that turns out to be damaged.
		i := slices.IndexFunc(anchors, func(b *archive.Base) bool { return !k.anchors[b.Receipt()] })
		if i < 0 {
			clear(k.anchors)
			for _, b := range anchors {
				k.anchors[b.Receipt()] = true
			}
			return nil
		}
		err := archive.Reader{Store: k.store}.CheckBase(ctx, anchors[i])
		if err == nil {
			k.anchors[anchors[i].Receipt()] = true
		} else if !k.damage.Add(k.singleOut(ctx, s, err)) {
			return fmt.Errorf("read the base that replaces older objects: %w", err)
		}
	}
}

var errRetentionRaised = errors.New("the retention was raised")

// retentionGuard stops the removals of a round as soon as an operator has raised the retention.
type retentionGuard struct {
	objstore.Store
	uploader *Uploader
	was      time.Duration
}

func (g retentionGuard) Delete(ctx context.Context, name string) error {
	if now, _ := g.uploader.retention(); isLonger(now, g.was) {
		return errRetentionRaised
	}
	return g.Store.Delete(ctx, name)
}

// audit replaces what the run believes by what a round has seen. stored is the last point that it had stored before.
func (r *run) audit(own *archive.Timeline, damage archive.Damage, stored archive.Point) {
	was, base := r.reach.whole, r.reach.base
	r.reach.adopt(own.Proven(damage), stored)
	if was && !r.reach.whole {
		r.log.Error("objects are missing from the archive, or damaged; a new base follows")
		r.reach.unbroken, r.reach.brokenAt = r.stored.Index, r.node.LogTime()
	}
	if n := len(own.Bases); n > 0 && damage.Harms(own.Bases[n-1]) {
		base = own.Bases[n-1].Point
	}
	// An earlier base may still lead to the newest moment, but slowly, and only as long as no segment is lost.
	if r.reach.base.Index < base.Index && !r.bases.running && r.bases.unread == nil && !r.unanswered(r.requests()) {
		r.askForBase()
	}
}
