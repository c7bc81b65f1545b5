package pitr

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// DrillOptions adapt a drill.
type DrillOptions struct {
	// Selection has the moment. Only a drill of the newest one is recorded.
	Selection
	// Of, if not nil, is the running cluster whose history is meant, among those that share the archive.
	Of       *clusterclient.Admin
	NoRecord bool
}

// DrillResult is the outcome of a drill. MemoryBytes is the most that this process has used.
type DrillResult struct {
	archive.Drill
	// BackupBytes is the size of what a restore would send, and DataBytes the memory that a cluster needs for the keys.
	BackupBytes int64 `json:"backup_bytes"`
	DataBytes   int64 `json:"data_bytes"`
	Plan        *Plan `json:"plan,omitempty"`
	// Failure says why it has not passed.
	Failure  string `json:"failure,omitempty"`
	Recorded bool   `json:"recorded"`
}

// Drill does all that a restore does before it sends the data, and decodes them in place of a cluster. It leaves a note
// of the outcome in the archive, from which the cluster's status and metrics learn of it. An error means that it has
// not begun, or was interrupted.
func (s *Source) Drill(ctx context.Context, o DrillOptions) (*DrillResult, error) {
	if o.Of != nil && s.Cluster == "" {
		if err := s.chooseClusterOf(ctx, o.Of); err != nil {
			return nil, err
		}
	}
	all, err := s.clusters()
	if err != nil {
		return nil, err
	}
	c, err := (&archive.Catalog{Clusters: all}).Cluster("")
	if err != nil {
		return nil, fmt.Errorf("%w; choose one with --cluster or --addr", err)
	}
	r, began := &DrillResult{}, time.Now()
	err = s.rehearse(ctx, c, o.Selection, r)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	r.Drill = archive.Drill{
		At: time.Now().UnixMilli(), Took: time.Since(began).Round(time.Millisecond), MemoryBytes: sysinfo.PeakRSS(),
		Passed: err == nil,
	}
	if errors.Is(err, archive.ErrKey) {
		err = fmt.Errorf("%w; name the file of the private key with --identity", err)
	}
	if err != nil {
		r.Failure = err.Error()
	}
	if !o.NoRecord && s.temp == "" && o.Moment == (Moment{}) && len(s.Timelines) == 0 {
		r.Recorded = s.record(ctx, c, r.Drill)
	}
	return r, nil
}

func (s *Source) chooseClusterOf(ctx context.Context, a *clusterclient.Admin) error {
	running, _, err := survey(ctx, a, false)
	if err != nil {
		return err
	}
	all, err := s.clusters()
	if err != nil {
		return err
	}
	for _, c := range all {
		if slices.ContainsFunc(c.Shards, func(shard *archive.Shard) bool { return slices.Contains(running.shards, shard.ID) }) {
			s.Cluster = c.ID
			return nil
		}
	}
	return fmt.Errorf("%s has nothing of the cluster at %s", s.URL, a.Addr)
}

// rehearse fills in what it finds, and returns why a restore could not be trusted.
func (s *Source) rehearse(ctx context.Context, c *archive.Cluster, sel Selection, r *DrillResult) error {
	e, err := s.Extract(ctx, sel)
	if err != nil {
		return err
	}
	defer e.Close()
	r.Plan = e.Plan
	if !e.Plan.Missing.Empty() && s.Shard == "" {
		return fmt.Errorf("the archive lacks the shard of slots %s: give all shards this archive-url", e.Plan.Missing)
	}
	info, err := e.Stat()
	if err != nil {
		return err
	}
	r.BackupBytes = info.Size()
	if r.DataBytes, err = fsm.MeasureRDB(bufio.NewReader(e.reader()), 0, math.MaxInt64); err != nil {
		return fmt.Errorf("decode the backup of the moment: %w", err)
	}
	if n := e.Plan.Digests.Different; n > 0 {
		return fmt.Errorf("the replay differs from the cluster in %s", terminal.Count(n, "digest"))
	}
	for _, shard := range c.Shards {
		if len(shard.Timelines) > 0 && sel.Moment == (Moment{}) {
			err = cmp.Or(err, inShard(c, shard.ID, shard.Timelines[0].CheckEnd()))
		}
	}
	if faults := e.Plan.Faults(); err == nil && len(faults) > 0 { // A restore would refuse.
		return errors.New(faults[0])
	}
	return err
}

// record reports whether each shard has got the note. Credentials that may only read make no drill fail.
func (s *Source) record(ctx context.Context, c *archive.Cluster, d archive.Drill) bool {
	for _, shard := range c.Shards {
		if err := archive.PutNote(ctx, s.reader.Store, shard.ID, d); err != nil {
			s.ui.Warnf("the drill cannot be recorded, so the cluster's status and metrics do not show it: %s", err.Error())
			return false
		}
	}
	return true
}
