// Package resume is the tool's side of the record of a restore (ADR 77). Each shard marks the steps that it has taken,
// and this package opens the record on all of them and merges their marks.
package resume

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
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient/errcode"
)

// ErrUnavailable means that no record can be kept of a restore.
var ErrUnavailable = errors.New("no record can be kept of this restore")

// Note is what the tool keeps beside the marks.
type Note struct {
	// Source tells an operator which restore this is.
	Source string `json:"source"`
	// Shards has all that may have marks.
	Shards   []string `json:"shards"`
	Complete bool     `json:"complete"`
}

// Other is the record of another restore.
type Other struct {
	Note
	OpenedAt int64
	Erased   restorerecord.Databases
}

// State is what the shards know together.
type State struct {
	// Found is set if a run has come far enough to take steps, and Complete if it has taken all.
	Found, Complete bool
	Marks           restorerecord.Marks
	Erased          restorerecord.Databases
	// Shards has the present ones, and Lost those that may have taken steps but are gone or have forgotten them.
	Shards, Lost []string
	Others       []Other
	ForgottenAt  int64

	named []string // the union of the notes' Shards
	runs  []string
}

// Record is that of one restore, as one run uses it.
type Record struct {
	admin *clusterclient.Admin
	id    string
	steps int
	note  Note
	// process begins the name of the run, and opened ends it. So each Open fences the requests that were sent before.
	process string
	opened  int
	shards  clusterclient.SlotMap
}

// New returns the record of an id. It sends nothing.
func New(a *clusterclient.Admin, id string, steps int, source string) *Record {
	return &Record{admin: a, id: id, steps: steps, note: Note{Source: source}, process: rand.Text()[:12]}
}

// Run returns the name under which steps are taken until the next Open.
func (r *Record) Run() string { return r.process + strconv.Itoa(r.opened) }

// NeedsOpen reports whether a step was refused for a reason that Open mends or explains.
func NeedsOpen(err error) bool {
	return errcode.Is(err, errcode.RestoreSlotsMoved, errcode.RestoreSuperseded)
}

// Read changes nothing. Another run may add marks at any time.
func (r *Record) Read(ctx context.Context) (_ *State, err error) {
	if r.steps > restorerecord.StepsMax {
		return nil, fmt.Errorf("%w, because it has too many keys", ErrUnavailable)
	}
	if r.shards, err = clusterclient.AwaitSlotMap(ctx, r.admin, clusterclient.SlotMap.CheckAnswered); err != nil {
		return nil, err
	}
	state := &State{Marks: restorerecord.NewMarks(r.steps)}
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

func (r *Record) readShard(ctx context.Context, shard *clusterclient.Admin, into *State) (holds bool, _ error) {
	v, err := shard.DoAtLeader(ctx, "RESTORE-RECORD", "LIST")
	if errcode.Is(err, errcode.NoPerm) {
		return false, fmt.Errorf("%w, because this user may not run RESTORE-RECORD", ErrUnavailable)
	} else if err != nil {
		return false, err
	}
	var list restorerecord.List
	if err := json.Unmarshal([]byte(v.Str), &list); err != nil {
		return false, fmt.Errorf("the records of restores: %w", err)
	}
	into.ForgottenAt = max(into.ForgottenAt, list.ForgottenAt)
	for _, h := range list.Records {
		var note Note
		_ = json.Unmarshal([]byte(h.Note), &note) // A record that this tool did not open names no shards.
		if h.ID == r.id {
			into.Complete = into.Complete || note.Complete
			into.Erased |= h.Erased
			into.runs = append(into.runs, h.Run)
			into.named = slices.Compact(slices.Sorted(slices.Values(append(into.named, note.Shards...))))
		} else if len(note.Shards) > 0 {
			into.Others = append(into.Others, Other{note, h.OpenedAt, h.Erased})
		}
	}
	v, err = shard.DoAtLeader(ctx, "RESTORE-RECORD", "MARKS", r.id)
	into.Marks.Merge([]byte(v.Str))
	return !v.IsNull(), err
}

// readOwn is Read for a run that wants to go on.
func (r *Record) readOwn(ctx context.Context) (*State, error) {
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
func (r *Record) Open(ctx context.Context) (restorerecord.Marks, error) {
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
func (r *Record) Complete(ctx context.Context) error {
	r.note.Complete = true
	return r.write(ctx)
}

// Drop forgets the earlier runs. It must follow Read.
func (r *Record) Drop(ctx context.Context) error {
	return r.tellAll(ctx, "RESTORE-RECORD", "DROP", r.id)
}

func (r *Record) write(ctx context.Context) error {
	note, _ := json.Marshal(r.note) // It has only strings and a boolean.
	return r.tellAll(ctx, "RESTORE-RECORD", "OPEN", r.id, r.Run(), strconv.Itoa(r.steps), string(note))
}

func (r *Record) tellAll(ctx context.Context, words ...string) error {
	return r.shards.Each(func(_ int, shard *clusterclient.Shard) error {
		_, err := shard.Admin.DoAtLeader(ctx, words...)
		return err
	})
}
