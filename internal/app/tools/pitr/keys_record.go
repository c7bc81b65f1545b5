package pitr

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
)

// This file is the tool's side of the record of a restore (ADR 77). Each shard marks the steps that it has taken,
// and the tool opens the record on all of them and merges their marks.

// errNoRecord means that no record can be kept of a restore.
var errNoRecord = errors.New("no record can be kept of this restore")

// recordNote is what the tool keeps beside the marks.
type recordNote struct {
	// Source tells an operator which restore this is.
	Source string `json:"source"`
	// Shards has all that may have marks.
	Shards   []string `json:"shards"`
	Complete bool     `json:"complete"`
}

// otherRecord is the record of another restore.
type otherRecord struct {
	recordNote
	OpenedAt int64
	Erased   restorerecord.Databases
}

// recordState is what the shards know together.
type recordState struct {
	// Found is set if a run has come far enough to take steps, and Complete if it has taken all.
	Found, Complete bool
	Marks           restorerecord.Marks
	Erased          restorerecord.Databases
	// Shards has the present ones, and Lost those that may have taken steps but are gone or have forgotten them.
	Shards, Lost []string
	Others       []otherRecord
	ForgottenAt  int64

	named []string // the union of the notes' Shards
	runs  []string
}

// restoreRecord is that of one restore, as one run uses it.
type restoreRecord struct {
	admin *clusterclient.Admin
	id    string
	steps int
	note  recordNote
	// process begins the name of the run, and opened ends it. So each Open fences the requests that were sent before.
	process string
	opened  int
	shards  clusterclient.SlotMap
}

// newRestoreRecord returns the record of an id. It sends nothing.
func newRestoreRecord(a *clusterclient.Admin, id string, steps int, source string) *restoreRecord {
	return &restoreRecord{admin: a, id: id, steps: steps, note: recordNote{Source: source}, process: rand.Text()[:12]}
}

// Run returns the name under which steps are taken until the next Open.
func (r *restoreRecord) Run() string { return r.process + strconv.Itoa(r.opened) }

// needsOpenRecord reports whether a step was refused for a reason that Open mends or explains.
func needsOpenRecord(err error) bool {
	return errcode.Is(err, errcode.RestoreSlotsMoved, errcode.RestoreSuperseded)
}

// Read changes nothing. Another run may add marks at any time.
func (r *restoreRecord) Read(ctx context.Context) (_ *recordState, err error) {
	if r.steps > restorerecord.StepsMax {
		return nil, fmt.Errorf("%w, because it has too many keys", errNoRecord)
	}
	if r.shards, err = clusterclient.AwaitSlotMap(ctx, r.admin, clusterclient.SlotMap.CheckAnswered); err != nil {
		return nil, err
	}
	state := &recordState{Marks: restorerecord.NewMarks(r.steps)}
	var holders []string
	for _, shard := range r.shards {
		id, err := identify(ctx, shard.Admin)
		if err != nil {
			return nil, shard.Wrap(err)
		}
		state.Shards = append(state.Shards, id)
		if holds, err := r.readShard(ctx, shard.Admin, state); err != nil {
			return nil, shard.Wrap(err)
		} else if holds {
			holders = append(holders, id)
		}
	}
	state.Found = len(state.named) > 0
	state.Lost = slices.DeleteFunc(slices.Clone(state.named), func(id string) bool { return slices.Contains(holders, id) })
	return state, nil
}

// identify returns the id of a shard. It stays the same when a plain cluster becomes a shard.
func identify(ctx context.Context, shard *clusterclient.Admin) (string, error) {
	status, err := shard.AwaitLeader(ctx)
	if err != nil {
		return "", err
	}
	return slots.ShardID(status.ClusterID), nil
}

func (r *restoreRecord) readShard(ctx context.Context, shard *clusterclient.Admin, into *recordState) (holds bool, _ error) {
	v, err := shard.DoAtLeader(ctx, "RESTORE-RECORD", "LIST")
	if errcode.Is(err, errcode.NoPerm) {
		return false, fmt.Errorf("%w, because this user may not run RESTORE-RECORD", errNoRecord)
	} else if err != nil {
		return false, err
	}
	var list restorerecord.List
	if err := json.Unmarshal([]byte(v.Str), &list); err != nil {
		return false, fmt.Errorf("the records of restores: %w", err)
	}
	into.ForgottenAt = max(into.ForgottenAt, list.ForgottenAt)
	for _, h := range list.Records {
		var note recordNote
		_ = json.Unmarshal([]byte(h.Note), &note) // A record that this tool did not open names no shards.
		if h.ID == r.id {
			into.Complete = into.Complete || note.Complete
			into.Erased |= h.Erased
			into.runs = append(into.runs, h.Run)
			into.named = slices.Compact(slices.Sorted(slices.Values(append(into.named, note.Shards...))))
		} else if len(note.Shards) > 0 {
			into.Others = append(into.Others, otherRecord{note, h.OpenedAt, h.Erased})
		}
	}
	v, err = shard.DoAtLeader(ctx, "RESTORE-RECORD", "MARKS", r.id)
	into.Marks.Merge([]byte(v.Str))
	return !v.IsNull(), err
}

// readOwn is Read for a run that wants to go on.
func (r *restoreRecord) readOwn(ctx context.Context) (*recordState, error) {
	state, err := r.Read(ctx)
	switch {
	case err != nil:
		return nil, err
	case len(state.Lost) > 0:
		return nil, fmt.Errorf("shard %s is gone, or has lost its record of this restore", state.Lost[0])
	case r.opened == 0:
	case !state.Found:
		return nil, errors.New("the record of this restore is gone")
	case slices.ContainsFunc(state.runs, func(run string) bool { return !strings.HasPrefix(run, r.process) }):
		return nil, errors.New("another run of this restore has taken over")
	}
	return state, nil
}

// Open takes the record over from any earlier run, and returns the marks, to which only this run can add from then on.
func (r *restoreRecord) Open(ctx context.Context) (restorerecord.Marks, error) {
	state, err := r.readOwn(ctx)
	if err != nil {
		return nil, err
	}
	r.opened++
	// A shard is named only once it has the record, or an interruption here would look like a loss of marks.
	for _, r.note.Shards = range [][]string{state.named, state.Shards} {
		if err := r.write(ctx); err != nil {
			return nil, err
		}
	}
	if state, err = r.readOwn(ctx); err != nil {
		return nil, err
	}
	return state.Marks, nil
}

// Complete notes that no step is left.
func (r *restoreRecord) Complete(ctx context.Context) error {
	r.note.Complete = true
	return r.write(ctx)
}

// Drop forgets the earlier runs. It must follow Read.
func (r *restoreRecord) Drop(ctx context.Context) error {
	return r.tellAll(ctx, "RESTORE-RECORD", "DROP", r.id)
}

func (r *restoreRecord) write(ctx context.Context) error {
	note, _ := json.Marshal(r.note) // It has only strings and a boolean.
	return r.tellAll(ctx, "RESTORE-RECORD", "OPEN", r.id, r.Run(), strconv.Itoa(r.steps), string(note))
}

func (r *restoreRecord) tellAll(ctx context.Context, words ...string) error {
	return r.shards.Each(func(_ int, shard *clusterclient.Shard) error {
		_, err := shard.Admin.DoAtLeader(ctx, words...)
		return err
	})
}
