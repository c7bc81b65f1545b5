package pitr

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// With --only-missing and --as, a key that exists gets a copy, which the operator then adds to it. So a second run must
// know which keys the first has brought back, and which copies it has made (ADR 77).

// identity names the moment and the order of the keys, which give the steps their meaning. The place of the copies is
// left out, so that another --as makes only those that are still lacking.
func (k *keyRestore) identity() string {
	sum, p := sha256.New(), k.result.Plan
	// A position gains the name of its shard when a second one is added.
	fmt.Fprintln(sum, p.Cluster, p.Before[strings.LastIndexByte(p.Before, ':')+1:])
	if p.File != "" {
		fmt.Fprintln(sum, p.TimeMilli)
	}
	for _, part := range p.Parts {
		fmt.Fprintln(sum, part.Shard, part.Last.Index, part.Last.Time)
	}
	for _, key := range k.keys {
		fmt.Fprintln(sum, key.DB, len(key.Name), key.Name)
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

func stepOf(p keyPass, place int) int { return place*int(passes) + int(p) }

// findEarlierRuns reads the record, and refuses to go on if it cannot tell what earlier runs have done.
func (k *keyRestore) findEarlierRuns(ctx context.Context) error {
	k.id = k.identity()
	record := newRestoreRecord(k.admin, k.id, len(k.keys)*int(passes), k.result.Plan.origin())
	state, err := record.Read(ctx)
	if errors.Is(err, errNoRecord) {
		k.warnf("%s. Do not run it twice: keys that the first run has brought back would get copies", err.Error())
		return k.doubtKeys(relation.mayBeOld, "there is no record of earlier runs")
	} else if err != nil {
		return err
	}
	k.record = record
	spoiled := len(state.Lost) > 0 || k.isErased(state.Erased)
	switch {
	case state.Found && !state.Complete && !spoiled: // Even with --start-over, which that run may have had too.
	case k.request.StartOver, spoiled && !k.anyKeyExists():
		k.dropsRecord = true
		return nil
	case len(state.Lost) > 0:
		return uncertain(fmt.Sprintf("shard %.8s took part in an earlier run, and its record is gone", state.Lost[0]))
	case !state.Found:
		k.dropsRecord = spoiled
		return k.checkOtherRestores(ctx, state)
	case spoiled:
		return uncertain("a database was flushed, swapped or restored after an earlier run")
	}
	k.takeMarks(state.Marks, stepWrittenEarlier)
	k.describeEarlierRuns()
	return nil
}

func (k *keyRestore) isErased(erased restorerecord.Databases) bool {
	return slices.ContainsFunc(k.keys, func(key *chosenKey) bool { return erased&restorerecord.Database(key.DB) != 0 })
}

func (k *keyRestore) anyKeyExists() bool {
	return slices.ContainsFunc(k.keys, func(key *chosenKey) bool { return key.relation != keyMissing })
}

// checkOtherRestores looks for signs that the keys came back under another record. That happens if "10m ago" or the
// name of a command stands for a later moment in the second run.
func (k *keyRestore) checkOtherRestores(ctx context.Context, state *recordState) error {
	plan := k.result.Plan
	for _, other := range state.Others {
		if err := k.checkOtherRestore(other); err != nil {
			return err
		}
	}
	if state.ForgottenAt >= plan.TimeMilli {
		return k.doubtKeys(relation.mayBeOld, "the records of some restores since that moment have made room for newer ones")
	}
	if len(plan.Parts) == 0 || slices.ContainsFunc(plan.Parts, func(p Part) bool { return slices.Contains(state.Shards, p.Shard) }) {
		return nil
	}
	status, err := clusterclient.Shards(ctx, k.admin)
	if err != nil || status.Cluster != plan.Cluster {
		return err
	}
	return k.doubtKeys(relation.mayBeOld, "all shards of that moment have left, with their records")
}

// abandonedAfter is how long before the moment an incomplete restore must have run to have nothing to do with this one.
const abandonedAfter = 24 * time.Hour

func (k *keyRestore) checkOtherRestore(other otherRecord) error {
	name := "another restore (" + terminal.Sanitize(other.Source) + ")"
	switch age := k.result.TimeMilli - other.OpenedAt; {
	case age > 0 && k.isErased(other.Erased):
	case !other.Complete && age < abandonedAfter.Milliseconds():
		exists := func(r relation) bool { return r != keyMissing }
		return k.doubtKeys(exists, name+" is incomplete. It goes on if you repeat it with that moment and its keys")
	case age <= 0:
		return k.doubtKeys(relation.mayBeOld, name+" has run since that moment")
	}
	return nil
}

// doubtKeys fails if there are keys that an unknown run may have brought back.
func (k *keyRestore) doubtKeys(suspect func(relation) bool, why string) error {
	keys := k.those(func(key *chosenKey) bool { return suspect(key.relation) && !key.lapsed })
	if len(keys) == 0 || k.request.StartOver {
		return nil
	}
	return uncertain(fmt.Sprintf("%s, such as %s, may have come back already, and %s",
		terminal.Count(len(keys), "key"), shownKey(keys[0].Key), why))
}

func uncertain(why string) error {
	return fmt.Errorf("%s. A copy of a key that has come back would count twice when it is joined. Use --only-missing alone, "+
		"and then --keys NAME --as 'old:*' for the keys that were begun anew. Or pass --start-over to copy every key that exists", why)
}

// takeMarks gives the steps their recorded results. A copy whose name was taken stays open.
func (k *keyRestore) takeMarks(marks restorerecord.Marks, written stepResult) {
	for i, key := range k.keys {
		back, beside := marks.At(stepOf(passBack, i)), marks.At(stepOf(passBeside, i))
		switch {
		case key.results[passBack] != stepOpen:
		case back&restorerecord.Written != 0:
			key.results = [passes]stepResult{passBack: written}
		case back != 0 || beside != 0: // The key's shard may have lost its mark in a recovery.
			key.results[passBack] = stepExisted
		}
		if beside&restorerecord.Written != 0 && key.results[passBeside] != stepWrittenEarlier {
			key.results[passBeside] = written
		}
	}
}

func (k *keyRestore) describeEarlierRuns() {
	k.ui.Printf("An earlier run has restored %s and copied %d. This one does only the rest.",
		terminal.Count(k.count(passBack, stepWrittenEarlier), "key"), k.count(passBeside, stepWrittenEarlier))
	gone := k.those(func(key *chosenKey) bool {
		return key.results[passBack] != stepOpen && key.relation == keyMissing && !key.lapsed
	})
	if len(gone) > 0 {
		k.ui.Printf("%s, such as %s, went missing after that run and will NOT come back; --only-missing alone restores those.",
			terminal.Count(len(gone), "key"), shownKey(gone[0].Key))
	}
}

// openRecord fences all earlier runs, and learns what they have done since the plan.
func (k *keyRestore) openRecord(ctx context.Context) error {
	if k.dropsRecord {
		if err := k.record.Drop(ctx); err != nil {
			return err
		}
	}
	marks, err := k.record.Open(ctx)
	if err == nil {
		k.takeMarks(marks, stepWrittenEarlier)
	}
	return err
}

// reopenRecord follows a move of slots. Each batch of a move would stop the run again, so it first waits for the end.
func (k *keyRestore) reopenRecord(ctx context.Context) error {
	_, _ = clusterclient.AwaitSlotMap(ctx, k.admin, clusterclient.SlotMap.CheckIdle) // It is safe to go on without that.
	marks, err := k.record.Open(ctx)
	if err == nil {
		k.takeMarks(marks, stepWritten)
	}
	return err
}
