package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const (
	pollInterval = 200 * time.Millisecond
	// stopHintAfter is how long a problem persists before the user is reminded of --stop.
	stopHintAfter = time.Minute
)

// runLive imports from a running Redis, whose address is in the parameter text. It hands over to a dry run, a relay or
// a scan if one of those applies. Otherwise it starts a live import, or attaches to the one in progress, and waits
// until the cluster has loaded the full sync. With --cut-over it then performs the cut-over.
func (im *importer) runLive(ctx context.Context, text string) error {
	s, err := parseSource(text)
	if err != nil {
		return err
	}
	s.opts.Files, s.opts.ServerName, s.opts.Given = im.opts.SourceFiles, im.opts.SourceServerName, []string{s.addr()}
	relayed, err := im.needsRelay(ctx, s)
	if err != nil {
		return err
	}
	if relayed {
		if err := im.checkRelayedSentinels(ctx, s); err != nil {
			return err
		}
	}
	im.noteScriptNumbers(ctx, s)
	if im.opts.DryRun {
		return im.checkSource(ctx, s, relayed)
	}
	info, err := im.replication(ctx)
	switch {
	case err != nil:
	case info["role"] == "slave":
		err = im.checkSameSource(ctx, s, info)
	case relayed:
		if err = im.runRelay(ctx, s); err == nil {
			return nil
		}
	case im.opts.Merge:
		err = errLiveMerge
	default:
		err = im.beginLive(ctx, s)
	}
	if errcode.Is(err, errcode.NoPsync) || errors.Is(err, errNeedsScan) {
		return im.copyKeys(ctx, s)
	}
	if im.opts.CutOver && errors.Is(err, errTakenOver) {
		err = im.explainEarlierCutOver(ctx, s, err)
	}
	if err == nil {
		err = im.recheckSeries(ctx, s)
	}
	if err == nil {
		err = im.awaitSynced(ctx)
	}
	if err != nil {
		return fmt.Errorf("import %s: %w", s.addr(), err)
	}
	if !im.opts.CutOver {
		held := "the data"
		if im.givenUp != "" {
			held = "part of the data"
		}
		im.ui.Printf("the cluster has %s of %s and follows it; nothing can be written here until --cut-over", held, s.addr())
		return nil
	}
	if err := im.cutOverFrom(ctx, s); err != nil {
		return fmt.Errorf("cut over from %s: %w", s.addr(), err)
	}
	return nil
}

// checkRelayedSentinels refuses the cut-over of a relay, and its dry run, if the source has Sentinels. It also refuses
// the cut-over if they cannot be counted.
func (im *importer) checkRelayedSentinels(ctx context.Context, s *liveSource) error {
	if im.opts.LeaveSentinels {
		return nil
	}
	watching, err := collectHellos(ctx, s.addr(), s.opts)
	if im.opts.CutOver && errors.Is(err, errUncounted) && clusterclient.IsUnavailable(err) {
		return fmt.Errorf("%w. %s", err, uncountedCure)
	}
	// Other errors are ignored, because the import itself reports a source that cannot be reached.
	if len(watching) == 0 {
		return nil
	}
	const text = "the source has Sentinels, which a relayed import does not tell: after the cut-over their clients have NO " +
		"MASTER until you point them to the cluster, in cluster mode if it has shards. The cut-over needs --leave-sentinels"
	if im.opts.CutOver || im.opts.DryRun {
		return errors.New(text)
	}
	im.ui.Warnf(text)
	return nil
}

var errLiveMerge = errors.New("importing a running Redis replaces all data: --merge is for files")

// needsRelay reports whether the import must be a relay, because the leader cannot replicate the source itself. That is
// so if either side has shards, or if the source's TLS certificate is for another name than the source's host. A source
// that this process cannot reach is taken for a single Redis, since the leader may still reach it.
func (im *importer) needsRelay(ctx context.Context, s *liveSource) (bool, error) {
	shards, err := clusterclient.FetchSlotMap(ctx, im.Admin)
	if err != nil {
		return false, fmt.Errorf("the cluster at %s (--addr), not the source: %w", im.Addr, err)
	}
	if im.sharded = shards.Sharded(); im.sharded || s.hasOtherName() {
		return true, nil
	}
	switch c, err := s.dial(ctx, s.addr()); {
	case err == nil:
		return c.IsCluster(), c.Close()
	case errors.Is(err, errIsSentinel):
		return false, err
	}
	return false, nil
}

// hasOtherName reports whether the user has given a name for the source's TLS certificate that differs from the
// source's host. The nodes check a certificate only against the host that they dial, so they would reject this one.
func (s *liveSource) hasOtherName() bool {
	return s.opts.TLS && s.opts.ServerName != "" && s.opts.ServerName != s.host
}

// checkSameSource checks that s is the source of the live import that is already in progress. info is the leader's INFO
// replication. Normally the check compares the replication id that the leader follows with the ids of s. In two cases
// it compares the addresses instead:
//
//   - The leader has no replication id yet, because the full sync has only just begun.
//   - This process cannot reach s to ask for its ids. With --cut-over that is an error instead, because the cut-over
//     needs a connection to the source.
func (im *importer) checkSameSource(ctx context.Context, s *liveSource, info map[string]string) error {
	sameAddr := info["master_host"] == s.host && info["master_port"] == s.port
	same := sameAddr
	if id := info["import_replid"]; id != "" {
		c, err := s.dial(ctx, s.addr())
		switch {
		case err == nil:
			same = id == c.replicationID() || id == c.Info["master_replid2"]
			_ = c.Close()
		case im.opts.CutOver:
			return err
		}
	}
	if same {
		return nil
	}
	if sameAddr && info["import_blocked"] == "1" {
		return errors.New(info["import_problem"])
	}
	if sameAddr {
		return errors.New("the cluster's copy is of another Redis at that address. If the source has restarted, repeat this " +
			"command once the cluster has reconnected. Otherwise redoubt import --stop aborts that import, and deletes the copy")
	}
	return fmt.Errorf("the cluster is importing from another Redis, %s:%s; redoubt import --stop aborts that import", info["master_host"], info["master_port"])
}

// Stop aborts the import of a running Redis and removes the imported data.
func Stop(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI) error {
	im := &importer{Admin: a, ui: ui}
	addr, err := im.LeaderAddr(ctx)
	if err == nil {
		_, err = im.Do(ctx, addr, "REDOUBT", "IMPORT", "ABORT")
	}
	if errors.As(err, new(*clusterclient.Refusal)) {
		if found, relayErr := im.stopRelay(ctx); found {
			err = relayErr
		}
	}
	if err == nil {
		im.ui.Printf("the import was aborted: the imported data was removed, and the cluster takes writes")
	}
	return err
}

// replication returns the leader's INFO replication.
func (im *importer) replication(ctx context.Context) (map[string]string, error) {
	addr, err := im.LeaderAddr(ctx)
	if err != nil {
		return nil, err
	}
	return im.Info(ctx, addr, "replication")
}

// progress returns the leader's INFO replication, and tries again if that cannot be read. A live import survives the
// death of a leader, so the command that waits for the import should survive it too.
func (im *importer) progress(ctx context.Context) (info map[string]string, err error) {
	loop := retry.Loop{Patience: clusterclient.LeaderTimeout, Tries: 2, Idempotent: true}
	err = loop.Run(ctx, func() error {
		info, err = im.replication(ctx)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, mayGoOn)
	}
	return info, nil
}

const mayGoOn = "the import may be running all the same; repeat this command to go on"

// importCommand returns the command that makes the cluster follow a source.
func (im *importer) importCommand(s *liveSource) []string {
	words := []string{"REDOUBT", "IMPORT", s.host, s.port}
	switch {
	case s.opts.User != "":
		words = append(words, "AUTH2", s.opts.User, s.opts.Password)
	case s.opts.Password != "":
		words = append(words, "AUTH", s.opts.Password)
	}
	if s.opts.TLS {
		words = append(words, "TLS")
	}
	if im.opts.SkipUnsupported {
		words = append(words, "SKIP-UNSUPPORTED")
	}
	return words
}

// errNeedsScan means that the source refuses replicas. A scan deletes no other keys, so it needs only --replace.
var errNeedsScan = errors.New("the source does not allow replication")

func (im *importer) beginLive(ctx context.Context, s *liveSource) error {
	if err := s.checkNotCutOver(ctx); err != nil {
		return err
	}
	if c, err := s.dial(ctx, s.addr()); err == nil { // Otherwise the leader may still reach the source.
		im.noteProtectedKeys(ctx, c)
		if c.mayDifferInSeries() && !s.refusesReplicas(ctx) { // A copy by SCAN runs no commands again.
			im.noteUncheckedSeries()
		}
		_ = c.Close()
	}
	addr, err := im.LeaderAddr(ctx)
	if err = cmp.Or(im.refuseLosses(), err); err != nil {
		return err
	}
	words := im.importCommand(s)
	if im.opts.RemoveAllData {
		words = append(words, "REPLACE")
	}
	_, err = im.Do(ctx, addr, words...)
	if errcode.Is(err, errcode.HoldsData) {
		if im.opts.Replace && s.refusesReplicas(ctx) {
			return errNeedsScan
		}
		return fmt.Errorf("%w; %s", err, removalHint)
	}
	if err != nil && retry.Judge(err) == retry.Unknown {
		return fmt.Errorf("%w; %s", err, mayGoOn)
	}
	return explainSourceLogin(err)
}

func checkNotBlocked(info map[string]string) error {
	if info["import_blocked"] != "1" {
		return nil
	}
	return fmt.Errorf("the import is blocked: %s. It resumes once that is fixed; redoubt import --stop aborts it, and "+
		"deletes the imported data", info["import_problem"])
}

// awaitSynced waits until the cluster has loaded the source's full sync, and shows the progress meanwhile.
func (im *importer) awaitSynced(ctx context.Context) error {
	defer im.ui.Progress.End()
	problem, since := "", time.Now()
	for {
		info, err := im.progress(ctx)
		switch {
		case err != nil:
			return err
		case info["role"] != "slave":
			return errors.New("the import was ended by somebody else")
		case info["master_sync_in_progress"] == "0" && info["master_link_status"] == "up":
			if n := info["import_skipped"]; n != "" && n != "0" {
				im.ui.Warnf("%s keys and writes were left out because they are unsupported; the first: %s", n, info["import_first_skipped"])
			}
			return im.checkFailures(info)
		case info["import_blocked"] == "1":
			return checkNotBlocked(info)
		}
		switch p := info["import_problem"]; {
		case p != problem:
			problem, since = p, time.Now()
			if p != "" {
				fmt.Fprintln(im.ui.Progress.Out, "the cluster is retrying:", terminal.Sanitize(p))
			}
		case p != "" && time.Since(since) > stopHintAfter:
			fmt.Fprintln(im.ui.Progress.Out, "still retrying (redoubt import --stop aborts the import):", terminal.Sanitize(p))
			since = time.Now()
		}
		total, _ := strconv.ParseInt(info["master_sync_total_bytes"], 10, 64)
		read, _ := strconv.ParseInt(info["master_sync_read_bytes"], 10, 64)
		keys, _ := strconv.ParseUint(info["import_keys"], 10, 64)
		// Begin a new progress bar if the full sync has just started, or has started over.
		if im.ui.Progress.Start.IsZero() || im.ui.Progress.Total != total || read < im.ui.Progress.Bytes {
			im.ui.Progress.Begin("copied", total)
		}
		im.ui.Progress.UpdateNow(read, keys)
		if !tick.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}
