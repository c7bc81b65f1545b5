package pitr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	"github.com/redoubtdb/redoubt/internal/app/tools/importer"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// keyPass is one walk through the chosen keys.
type keyPass int

const (
	passBack   keyPass = iota // restores keys under their own names
	passBeside                // makes the copies
	passes
)

// stepResult is what a pass has made of a key.
type stepResult uint8

const (
	stepOpen stepResult = iota
	stepWritten
	stepWrittenEarlier // by another run
	stepExisted
	stepUnsure // It existed at the second attempt, and the first had got no reply.
)

// keyRestore sends keys one by one.
type keyRestore struct {
	request *Request
	*comparison
	admin  *clusterclient.Admin
	ui     *terminal.UI
	result *Result
	memory *safeguard.Memory
	rules  *safeguard.Rules
	// indexBytes is what search indexes take for a key that they cover, on average.
	indexBytes int64
	// record is nil unless the cluster keeps one, under id. dropsRecord is set if the record of earlier runs must be
	// discarded.
	record      *restoreRecord
	id          string
	dropsRecord bool
	clock       backup.LogClock
	// lapsedLate has the keys that were not sent, because their deadlines had passed by then.
	lapsedLate []*chosenKey
	// lostRules is the failure for rules of time series that the writes have ended.
	lostRules error
}

func (k *keyRestore) passes() []keyPass {
	switch {
	case !k.request.Beside.wanted():
		return []keyPass{passBack}
	case !k.request.OnlyMissing:
		return []keyPass{passBeside}
	}
	return []keyPass{passBack, passBeside}
}

func (k *keyRestore) target(p keyPass, key *chosenKey) clusterclient.Key {
	if p == passBeside {
		return k.request.place(key.Key)
	}
	return key.Key
}

// isDue reports whether a pass has yet to send a key.
func (k *keyRestore) isDue(p keyPass, key *chosenKey) bool {
	return key.results[p] == stepOpen && (p == passBack || !k.request.OnlyMissing || key.results[passBack] == stepExisted)
}

// run writes the keys, and says what it has done, after Ctrl-C too.
func (k *keyRestore) run(ctx context.Context) error {
	ctx, stop := terminal.Interruptible(ctx)
	defer stop()
	start := time.Now()
	end := safeguard.Audit(ctx, k.admin, k.ui, k.auditNote())
	err := k.write(ctx)
	if err == nil {
		err = errors.Join(k.report(time.Since(start)), k.checkComplete())
	} else {
		if ctx.Err() != nil {
			err = errors.New("interrupted")
		}
		err = k.describeStop(err)
	}
	end(k.count(passBack, stepWritten)+k.count(passBeside, stepWritten), err)
	return err
}

// checkComplete fails if a run that has come to its end has given less than was asked.
func (k *keyRestore) checkComplete() error {
	err := errors.Join(k.checkLivingKeys(k.lapsedLate), k.lostRules)
	if k.request.Beside.wanted() && len(k.result.UnsureKeys) > 0 {
		err = errors.Join(err, errors.New("the old values of the keys whose reply was lost may have no copy: "+
			"fetch them with --keys, and another --as or --to-db"))
	}
	return err
}

func (k *keyRestore) auditNote() safeguard.Note {
	plan := k.result.Plan
	n := safeguard.Note{
		Kind: "replace", From: cmp.Or(plan.Before, plan.Time), Keys: strings.Join(k.request.Keys, " "), As: k.request.As,
		DB: strings.Trim(fmt.Sprint(k.request.Databases), "[]"),
	}
	if k.request.OnlyMissing {
		n.Kind = "only-missing"
	} else if k.request.Beside.wanted() {
		n.Kind = "copy"
	}
	if plan.File != "" {
		n.From = filepath.Base(plan.File)
	}
	if k.request.ToDB != nil {
		n.ToDB = strconv.Itoa(*k.request.ToDB)
	}
	return n
}

func (k *keyRestore) write(ctx context.Context) error {
	if k.record != nil {
		if err := k.openRecord(ctx); err != nil {
			return err
		}
	}
	for _, p := range k.passes() {
		if err := k.sendThroughMoves(ctx, p); err != nil {
			return err
		}
	}
	if err := k.clearParts(ctx); err != nil {
		k.warnf("parts of large values that an earlier run has left could not be looked for: %s", err.Error())
	}
	if lost, err := k.rules.Mend(ctx, k.ui); err != nil {
		k.lostRules = k.losef(safeguard.SeriesRules, "rules of time series may have ended, and could not be checked: %s", err.Error())
	} else if lost > 0 && !k.request.Accepted[safeguard.SeriesRules] {
		k.lostRules = safeguard.SeriesRules.Refusal("the keys are restored, but lack " + terminal.Count(lost, "rule"))
	}
	if k.record != nil && ctx.Err() == nil {
		return k.record.Complete(ctx)
	}
	return ctx.Err()
}

// reopeningsMax is how often a pass goes on after slots have moved.
const reopeningsMax = 20

func (k *keyRestore) sendThroughMoves(ctx context.Context, p keyPass) error {
	for range reopeningsMax {
		if err := k.send(ctx, p); !needsOpenRecord(err) {
			return err
		}
		if err := k.reopenRecord(ctx); err != nil {
			return err
		}
	}
	return errors.New("slots keep moving; wait until that has ended")
}

// send makes one attempt at the keys that are due.
func (k *keyRestore) send(ctx context.Context, p keyPass) error {
	if !slices.ContainsFunc(k.keys, func(key *chosenKey) bool { return k.isDue(p, key) }) {
		return nil
	}
	at := 0
	o := importer.LoadOptions{Replace: !k.request.onlyAdds()}
	if k.record != nil {
		o.Run, o.Label = k.record.Run(), k.id
	}
	o.Place = func(next clusterclient.Key) (*importer.Target, error) {
		// The keys come in their order, without those that have expired.
		at += slices.IndexFunc(k.keys[at:], func(key *chosenKey) bool { return key.Key == next })
		key := k.keys[at]
		if ctx.Err() != nil || !k.isDue(p, key) {
			return nil, ctx.Err()
		}
		if k.wouldDelete(key) { // The question or the writes may have taken long, and a client may have created the key.
			k.lapsedLate = append(k.lapsedLate, key)
			return nil, nil
		}
		to := &importer.Target{Key: k.target(p, key), Step: stepOf(p, at)}
		expected := k.expected(p, key)
		if expected == stepExisted && key.large && key.relation != keyUnread { // Its parts would take memory in vain.
			key.results[p] = stepExisted
			return nil, nil
		}
		if expected != stepWritten {
			return to, nil
		}
		needed, _ := k.growth(p, key)
		return to, k.memory.Spend(ctx, to.Name, needed)
	}
	o.Payload = func(step int) (string, error) {
		key := k.keys[step/int(passes)]
		if !key.hasStreamState {
			return "", nil
		}
		dumps, err := askAbout(k.old, []*chosenKey{key}, ownPlace, "DUMP")
		if err != nil {
			return "", err
		}
		return dumps[0].Str, nil
	}
	o.OnOutcome = func(step int, outcome importer.Outcome) {
		k.keys[step/int(passes)].results[p] = stepResults[outcome]
	}
	loader := importer.NewLoader(ctx, k.admin, k.ui, o)
	k.memory.Settle = loader.Settle
	return k.withRDB(func(src io.Reader) error { return loader.Load(ctx, src) })
}

var stepResults = [...]stepResult{
	importer.Written: stepWritten, importer.Kept: stepExisted, importer.Unsure: stepUnsure, importer.Expired: stepOpen,
}

// clearParts deals with the large values that a killed run was building. It deletes only those of this record, whose
// runs are fenced. Any other may belong to a restore in progress, which would then rename a part of a value.
func (k *keyRestore) clearParts(ctx context.Context) error {
	var databases []int
	for _, key := range k.those(func(key *chosenKey) bool { return key.large }) {
		databases = append(databases, key.DB, k.request.place(key.Key).DB)
	}
	slices.Sort(databases)
	for _, db := range slices.Compact(databases) {
		names, err := importer.FindParts(ctx, k.admin, db)
		if err != nil {
			return err
		}
		for _, name := range names {
			if k.record == nil || !strings.Contains(name, k.id) {
				k.warnf("%s is a part of a large value; delete it unless another restore is running", Key{db, name})
			} else if _, err := k.live.Pipeline(db, [][]string{{"UNLINK", name}}); err != nil {
				return err
			}
		}
	}
	return nil
}
