package upload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

const (
	// The log is read this often under load, while its entries are still in memory.
	pollPeriod = 50 * time.Millisecond
	// Entries that change no data wait for a write, but no longer than until there are quietEntriesMax. The next leader
	// has to find them in its log.
	quietEntriesMax = 4096
	// flushTimeout bounds the last upload of a run, and so delays a node's shutdown.
	flushTimeout = 2 * time.Second
	// An idle run looks this often whether a job is due, or a setting has changed. That takes no request.
	idlePeriod = time.Second
	// jobsMax counts the jobs that may run at once: a base, a sign of life and a round of upkeep.
	jobsMax = 3
)

// run uploads one archive.Run. It belongs to the goroutine of Lead, to which its jobs hand their results.
type run struct {
	*Uploader
	keeper *keeper
	term   uint64
	keys   keyChoice
	writer archive.Writer

	batch    *archive.Batch // nil until a base says where the run starts
	stored   archive.Point  // the point before the batch
	oldest   int64          // the time of the batch's first write, or 0
	newest   int64          // that of its last one
	behind   bool           // the last read has filled the batch
	retryAt  time.Time      // when a segment that has failed is tried again
	lastPut  time.Time      // when the upload of the last segment began
	retry    backoff
	putError error

	reach   reach
	bases   bases
	signs   signs
	jobs    sync.WaitGroup
	results chan func() // has room for all jobs
}

// adopt starts the run from a listing, and from the timeline that it continues, which may be nil.
func (r *run) adopt(s *archive.Shard, from *archive.Timeline) {
	head := r.writer.Run
	if told := r.Status().To; told.Index != 0 && r.keeper.runs == 1 &&
		!slices.ContainsFunc(s.Timelines, func(t *archive.Timeline) bool { return t.End.Time >= told.Time }) {
		r.update(func(*Status) { r.sharing.unseen = notShared })
		r.log.Error("the archive lacks what the previous leader has uploaded", "reported", told.String())
	}
	r.reach.bytes, r.reach.lastWrite, r.reach.brokenAt = s.Bytes, head.Join.Time, head.Began
	if from == nil {
		return
	}
	if head.Join.Mark != 0 {
		r.batch = r.writer.NewBatch(head.Join)
	}
	if from.Head.Timeline != head.Timeline { // The archive must show that its newest writes have been taken back.
		r.oldest = head.Began
	}
	own, damage := s.TimelineOf(head), r.keeper.damage
	r.reach.adopt(own.Proven(damage), head.Join)
	r.bases.adopt(own.Without(damage), head, r.node.ApplyTime())
	r.bases.inherited = !r.reach.whole && own.Without(damage).Reaches(head.Join.Index) && r.keeper.roundAt.IsZero()
}

// ship uploads until ctx ends or another run has to begin. It then returns the archived entry that was made void, or 0.
func (r *run) ship(ctx context.Context) (void uint64) {
	jobs, cancel := context.WithCancel(ctx)
	defer r.jobs.Wait()
	defer cancel()
	for ctx.Err() == nil {
		err := r.step(jobs)
		if errors.Is(err, errNewRun) {
			r.report(nil)
			return 0
		}
		if v, ok := errors.AsType[voidError](err); ok {
			return uint64(v)
		}
		if ctx.Err() == nil {
			r.report(err)
			r.wait(ctx, err != nil)
		}
	}
	cancel()
	r.flush(ctx)
	return 0
}

// errNewRun means that the run's name no longer fits, or that an object would take the name of an earlier one.
var errNewRun = errors.New("another run has to begin")

// outdated reports whether the cluster of shards, the recipients or the corrections of log time are others than the
// run's name says.
func (r *run) outdated() bool {
	if r.cfg.corrections() != r.writer.Run.Corrections {
		return true
	}
	_, first := r.node.IDs()
	return cmp.Or(first, r.writer.Run.Shard) != r.writer.Run.Cluster || !slices.Equal(r.keyChoice().lists, r.keys.lists)
}

// step does what is due. It returns the errors of the node; those of the store are kept until a request succeeds.
func (r *run) step(ctx context.Context) error {
	for len(r.results) > 0 {
		(<-r.results)()
	}
	applied, asked := r.node.Applied(), r.requests()
	if r.outdated() { // It is asked after Applied, so no entry after a change of recipients goes to the former ones.
		return errNewRun
	}
	err := r.read(applied)
	if errors.Is(err, ErrCompacted) {
		return r.restart(ctx, asked)
	}
	if err != nil {
		return err
	}
	var base *Snapshot
	if r.behind = r.batch.Full(); !r.behind && r.putError == nil && r.baseDue(asked) {
		// The segments go first. Otherwise the next leader might continue from the base, and leave a gap before it.
		s, err := r.node.Snapshot()
		if err == nil && (s.Index == r.bases.counted || r.outdated()) {
			return errNewRun
		}
		if err == nil {
			err = r.read(s.Index)
		}
		if err != nil {
			return err
		}
		base = &s
	}
	due := r.oldest != 0 || r.batch.Len() >= quietEntriesMax || r.putError != nil
	if r.batch.Len() > 0 && (base != nil || r.putError == nil && r.batch.Full() || due && !time.Now().Before(r.putAt())) {
		r.put(ctx)
	}
	if base != nil && base.Index == r.stored.Index {
		r.startBase(ctx, *base, r.stored.Mark, asked)
	}
	r.readBackIfDue(ctx)
	r.signIfDue(ctx)
	r.roundIfDue(ctx)
	r.listIfAsked(ctx)
	r.spotCheckIfDue(ctx)
	return nil
}

// voidError is the index of an entry that an earlier run may have archived, and that the cluster has made void.
type voidError uint64

func (v voidError) Error() string { return fmt.Sprintf("entry %d was made void", uint64(v)) }

// errDeposed keeps a run to its own term. Readers rely on that to tell a deposed leader from a second cluster.
var errDeposed = errors.New("this node no longer leads")

// read adds the entries up to an index to the batch, as far as they fit.
func (r *run) read(upTo uint64) error {
	if r.batch == nil {
		return ErrCompacted
	}
	defer r.passDigest(r.batch)
	// Raft's own entries have nothing random, so a segment does not end with one if that can be helped.
	for mayEnd := true; r.batch.Next() <= upTo && !(mayEnd && r.batch.Full()); {
		e, err := r.entry(r.batch.Next())
		if err != nil {
			return err
		}
		if e.Term > r.term {
			return errDeposed
		}
		if r.isMisdated(e) { // A base stands in for it, as for an entry that is gone.
			return ErrCompacted
		}
		if void := r.node.Voids(e); void != 0 && void <= r.writer.Run.Join.Index {
			return voidError(void)
		}
		if err := r.batch.Add(e); err != nil {
			return err
		}
		mayEnd = e.Type == archive.TypeCommand
		if r.isWrite(e) {
			r.newest = e.Time()
			if r.oldest == 0 {
				r.oldest = r.newest
			}
		}
	}
	return nil
}

// isMisdated reports whether an entry was stamped before log time was set back, and logged after that. The state
// machine ignores such a stamp, but readers of the archive would date all later moments by it.
func (r *run) isMisdated(e archive.Entry) bool {
	h, _, ok := e.Header()
	return ok && h.Corrections != r.writer.Run.Corrections && h.Time > r.node.LogTime()
}

// putAt returns when the next segment may go. It follows a change of the interval at once.
func (r *run) putAt() time.Time {
	if r.putError != nil {
		return r.retryAt
	}
	return r.lastPut.Add(r.cfg.Interval())
}

// put uploads the batch.
func (r *run) put(ctx context.Context) {
	r.report(nil) // The lag grows while the request hangs.
	began := time.Now()
	s, err := r.batch.Put(ctx)
	if err != nil {
		if ctx.Err() == nil {
			r.putError, r.retryAt = fmt.Errorf("upload a segment: %w", err), time.Now().Add(r.retry.next())
		}
		return
	}
	r.stored, r.reach.bytes, r.reach.lastWrite = s.Last, r.reach.bytes+s.Bytes, max(r.reach.lastWrite, r.newest)
	r.oldest, r.putError, r.retry, r.lastPut = 0, nil, backoff{}, began
	r.bases.since += s.Bytes
	r.bases.offered = true
}

// restart continues from a new base, because the log does not have the next entry, or the run has none yet.
func (r *run) restart(ctx context.Context, asked uint64) error {
	if r.batch != nil && r.batch.Len() > 0 {
		if !time.Now().Before(r.putAt()) {
			r.put(ctx)
		}
		if r.batch.Len() > 0 {
			return nil
		}
	}
	s, err := r.node.Snapshot()
	if err != nil {
		return err
	}
	if r.outdated() {
		return errNewRun
	}
	at := archive.Point{Index: s.Index, Time: s.Time}
	switch e, err := r.entry(s.Index); {
	case err == nil && e.Term > r.term:
		return errDeposed
	case err == nil:
		at.Mark = e.Mark()
	case !errors.Is(err, ErrCompacted):
		return err
	}
	if r.reach.whole && at.Index > r.stored.Index {
		r.log.Error("the archive has a gap, because the log was compacted before its upload; a new base follows",
			"from", r.stored.String(), "to", at.String())
	}
	r.reach.interrupt(r.stored, at.Index)
	r.bases.inherited = false
	r.batch, r.stored, r.reach.lastWrite = r.writer.NewBatch(at), at, at.Time
	if !r.bases.running {
		r.startBase(ctx, s, at.Mark, asked)
	}
	return nil
}

// wait returns when there may be something to do.
func (r *run) wait(ctx context.Context, failed bool) {
	if failed || r.batch == nil {
		sleep(ctx, backoffMin)
		return
	}
	if r.behind && r.putError == nil {
		return
	}
	pause := pollPeriod
	if r.oldest != 0 && r.putError == nil {
		pause = min(pause, time.Until(r.putAt()))
	}
	sleep(ctx, pause)
	if r.oldest != 0 || r.putError != nil || r.batch.Len() >= quietEntriesMax {
		return
	}
	applied, stop := r.node.Await(r.batch.Next())
	defer stop()
	timer := time.NewTimer(idlePeriod)
	defer timer.Stop()
	select {
	case <-applied:
	case apply := <-r.results:
		apply()
	case <-timer.C:
	case <-ctx.Done():
	}
}

// flush uploads the last writes of a run whose context has ended, unless the store is failing.
func (r *run) flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
	defer cancel()
	for r.batch != nil && r.putError == nil && ctx.Err() == nil {
		applied := r.node.Applied()
		if r.outdated() {
			return
		}
		if _, void := errors.AsType[voidError](r.read(applied)); void || r.oldest == 0 || r.batch.Len() == 0 {
			return
		}
		r.put(ctx)
	}
}

// spawn runs a job, and later the function that it returns on the run's own goroutine.
func (r *run) spawn(job func() (result func())) {
	r.jobs.Go(func() { r.results <- job() })
}

// entry returns an applied entry as it is archived.
func (r *run) entry(index uint64) (archive.Entry, error) {
	e, err := r.node.Entry(index)
	return e.WithoutPassword(), err
}
