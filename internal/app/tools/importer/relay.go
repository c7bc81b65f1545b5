package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
)

// In a live import, one leader follows one master, and puts that master's writes into its own Raft log. So a live
// import cannot serve a source with several masters, or a cluster with shards, where each shard has its own leader and
// log. In those cases this process relays the data. It connects to every master as a replica, and loads the full syncs
// into the cluster. But it does not pass on the commands of the streams. It only notes which keys they change, and
// then, in rounds, copies the current values of those keys by DUMP and RESTORE.
//
// For example, the full sync has n = 1, and the stream then brings "INCR n" twice. The relay notes the name n. The next
// round reads the value 3 from the master, and writes that value to the cluster.
//
// Passing on the commands would be cheaper for large keys, but would not be exact:
//
//  - The reply to an INCR may be lost, so the relay does not know whether the cluster has applied it. Sending it again
//    may count twice, and dropping it may not count at all.
//  - A key may expire in the cluster just before the command arrives that extends its TTL. The source then has the key,
//    and the cluster does not.
//  - A command of a single Redis may have keys that belong to different shards of the cluster, which would refuse it.
//  - When a key migrates between two masters, its earlier writes are in one stream and its later writes in another. The
//    two streams are read independently, so the later writes may arrive first.
//
// A copy of the current value can be repeated at any time, and has none of these problems.

const (
	// sourceRetryTimeout is how long the source may fail before the import gives up.
	sourceRetryTimeout = 2 * time.Minute
	// resyncsMax is how many times in a row the relay may lose track of which keys have changed. Each time it must
	// start over with new full syncs, and when this number is reached it gives up. The count starts again whenever the
	// cluster has caught up with the source.
	resyncsMax = 5
	// caughtUpLag decides when the cluster counts as caught up with the source: once a round of copying the changed
	// keys takes less than this time.
	caughtUpLag  = 2 * time.Second
	reportPeriod = 10 * time.Second
)

// relay is an import in which this process replicates the source, and writes to the cluster.
type relay struct {
	keyCopier
	marker  *marker
	feeds   []*feed
	changes *changeSet
	// unverified has the names of the changed keys that the last round took up for copying, by database. In two cases
	// the relay notes these keys as changed once more, so that the next round copies them again:
	//
	//  - The round has failed, so some of the keys may not have been copied.
	//  - A stream is resumed on a new connection, so its master may have failed over. DUMP reads a key's newest value,
	//    which may include a write that the stream has not delivered yet. If the promoted replica lacks that write, the
	//    cluster has a value that the source has lost, and the resumed stream does not name the key.
	unverified map[int][]string
	// resting has the large keys that were copied recently. Each DUMP of such a key blocks its master, so the key is
	// not copied again before the time given here, except for a cut-over or after Ctrl-C.
	resting map[dbKey]time.Time
	lag     time.Duration // how long the last round of copying took
	resyncs int
	// lostTrack is the reason why the relay last had to start over, or nil.
	lostTrack error
	fenced    bool // a cut-over has made the source refuse writes
	// followed says how far the relay had followed each master before it last lost track.
	followed       []followedMaster
	indexes        []string          // the names of the search indexes that were last copied
	libraries      map[string]string // the function libraries that were last copied
	checkEvictions func() error
}

// runRelay runs a relay until it ends. If another process is already relaying the same source, and --cut-over was
// given, runRelay instead asks that process to cut over, and waits for the answer.
func (im *importer) runRelay(ctx context.Context, s *liveSource) error {
	source, err := im.openMasters(ctx, s)
	if err != nil {
		return err
	}
	defer source.Disconnect()
	r := &relay{keyCopier: keyCopier{im: im, source: source}, marker: newMarker(ctx, im.Admin, im.ui, s.addr())}
	r.onCopied = r.rest
	defer r.marker.close()
	switch other, err := r.marker.running(); {
	case err != nil:
		return err
	case other == s.addr() && im.opts.CutOver:
		return r.marker.request(requestCutOver, im.opts.terms())
	case other != "":
		return otherRelayError(other)
	}
	if err := im.checkSourceFits(ctx, source); err != nil {
		return err
	}
	if err := im.checkSourceSeries(ctx, source); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer r.closeFeeds()
	if err := r.connect(ctx); psync.IsNoPsync(err) {
		r.closeFeeds()
		return im.copyKeys(ctx, s)
	} else if err != nil {
		return err
	}
	if err := im.checkRelayTarget(ctx); err != nil {
		return err
	}
	if err := cmp.Or(im.rehearseSource(ctx, source), im.refuseLosses()); err != nil {
		return err
	}
	if r.checkEvictions, err = im.watchEvictions(ctx); err != nil {
		return err
	}
	if err := r.marker.claim(cancel); err != nil {
		return err
	}
	im.sender = im.newSender(ctx)
	summary, err := r.run(ctx)
	im.sender.close()
	if err != nil {
		err = fmt.Errorf("%w; the import has ended, and the cluster does not have all of the data", cmp.Or(context.Cause(ctx), err))
	} else {
		err = cmp.Or(im.checkComplete(), r.checkEvictions())
	}
	fmt.Fprint(im.ui.Out, summary)
	return errors.Join(err, r.marker.release(summary, r.fenced, err))
}

// removalHint is the advice for an import that is refused because the cluster holds data. The user may be repeating the
// command of an import that has already ended, so the hint also warns that the cluster may have newer writes.
const removalHint = "use --remove-all-data to allow that, or import a file with --replace to keep the other keys. " +
	"This command starts a new import. If an earlier one has ended, the cluster may hold the only copy of the writes since then"

var errHoldsData = errors.New("the cluster holds data, which the import would remove; " + removalHint)

func otherRelayError(source string) error {
	return fmt.Errorf("an import from %s is running or was killed: complete it with that address and --cut-over, or abort it with redoubt import --stop", source)
}

// checkRelayTarget fails unless the relay may empty the cluster: either the cluster has no keys, libraries or
// indexes, or the user has agreed to their removal.
func (im *importer) checkRelayTarget(ctx context.Context) error {
	if im.opts.Merge {
		return errLiveMerge
	}
	keyspace, err := im.surveyTarget(ctx)
	if err != nil {
		return err
	}
	if im.opts.RemoveAllData || keyspace == "" && !im.hasDefinitions(ctx) {
		return nil
	}
	return errHoldsData
}

// hasDefinitions reports whether the cluster has function libraries or search indexes.
func (im *importer) hasDefinitions(ctx context.Context) bool {
	libraries, _ := im.Inspect(ctx, im.Addr, "FUNCTION", "LIST")
	indexes, _ := im.Inspect(ctx, im.Addr, "FT._LIST")
	return len(libraries.Elems)+len(indexes.Elems) > 0
}

// run loads the full syncs, and then follows the source until the relay ends. If it loses track of which keys have
// changed (a resyncError), it fails. With --remove-all-data it instead starts over with new full syncs, for at most
// resyncsMax attempts in all. summary is the text to print at the end.
func (r *relay) run(ctx context.Context) (summary string, err error) {
	for {
		if err = r.fullSync(ctx); err == nil {
			summary, err = r.follow(ctx)
		}
		r.resyncs++
		if !errors.As(err, new(resyncError)) || r.resyncs == resyncsMax || ctx.Err() != nil {
			return summary, err
		}
		r.lostTrack = err
		if err := r.retry(ctx, func() error { return r.connect(ctx) }); err != nil {
			return "", err
		}
		r.im.ui.Warnf("%s; copying all data again", err.Error())
	}
}

// follow copies the changed keys, round after round, until a cut-over succeeds or the user presses Ctrl-C. If a
// cut-over that another process has requested fails, the rounds go on.
func (r *relay) follow(ctx context.Context) (summary string, err error) {
	interrupted, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	caughtUp, reported := false, time.Now()
	for {
		if err := r.retry(interrupted, func() error { return r.round(ctx) }); err != nil {
			return "", err
		}
		if !caughtUp && r.lag < caughtUpLag {
			caughtUp, r.resyncs = true, 0
			r.im.ui.Printf("the cluster has the data of %s and follows it", r.source.addr())
			if r.im.opts.CutOver {
				return r.cutOver(ctx, r.im.opts.terms())
			}
			r.im.ui.Printf("Keep this command running and do not write to the cluster. To finish, run it again with --cut-over, or stop the source's writers and press Ctrl-C.")
		}
		if time.Since(reported) >= reportPeriod {
			reported = time.Now()
			fmt.Fprintf(r.im.ui.Progress.Out, "lag %s, %d changed keys copied, %d large keys deferred\n", r.lag.Round(time.Millisecond), r.keys, len(r.resting))
		}
		select {
		case <-time.After(pollInterval - r.lag):
		case <-r.marker.cutOvers:
			terms, err := r.marker.confirmCutOver(ctx)
			if err == nil {
				if summary, err = r.cutOver(ctx, terms); err == nil {
					return summary, nil
				}
			}
			r.im.ui.Warnf("the cut-over failed, and the import continues: %s", err.Error())
			if err := r.marker.answer("", err); err != nil {
				return "", err
			}
		case <-interrupted.Done():
			stop()
			if r.im.opts.CutOver || len(r.marker.cutOvers) > 0 {
				return "", errors.New("interrupted before the cut-over")
			}
			return r.finish(ctx)
		}
	}
}

// finish ends the relay after Ctrl-C. It copies the last changes, but neither pauses nor fences the source.
func (r *relay) finish(ctx context.Context) (summary string, err error) {
	if err := r.retry(ctx, func() error { return r.completeRound(ctx) }); err != nil {
		return "", err
	}
	return "The cluster has everything that was written to the source until now, and no longer follows it.\n" + r.compareCounts(ctx), nil
}

// retry calls the function try. As long as try fails with a sourceError, which is a failure at the source that may
// pass, retry calls it again, for up to sourceRetryTimeout. Any other error is returned at once.
func (r *relay) retry(ctx context.Context, try func() error) error {
	warned := ""
	loop := retry.Loop{Patience: sourceRetryTimeout, Pause: pollInterval, Idempotent: true, Quiet: true, OnRetry: func(err error) {
		r.source.Disconnect()
		if err.Error() != warned {
			warned = err.Error()
			r.im.ui.Warnf("%s; retrying", warned)
		}
	}}
	return loop.Run(ctx, func() error {
		err := try()
		if errors.As(err, new(sourceError)) {
			return retry.NotYet(err)
		}
		return retry.Final(err) // If the cluster has failed, the sender has already done the retrying.
	})
}
