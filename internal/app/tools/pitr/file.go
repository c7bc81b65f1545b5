package pitr

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/tools/backup"
	"github.com/redoubtdb/redoubt/internal/app/tools/unconfirmed"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// extractFile takes a selection from a backup, whose moment is the time at which it was made. It needs memory only for
// the chosen keys.
func extractFile(ui *terminal.UI, path string, sel Selection, clock backup.LogClock) (*Extract, error) {
	whole, meta, err := backup.Open(ui, path)
	if err != nil {
		return nil, err
	}
	if sel.Users && meta.Configuration == nil {
		return nil, errors.Join(fmt.Errorf("%s has no users, so leave out --users", path), whole.Close())
	}
	e := &Extract{File: whole, Plan: &Plan{
		File: path, Cluster: slots.ShardID(meta.ClusterID), Time: archive.FormatTime(meta.TimeMilli),
		TimeMilli: meta.TimeMilli, Missing: slots.All().Minus(meta.Covered()), Keys: meta.Keys,
		Shifted: sel.ShiftDeadlines,
	}}
	if err := e.narrow(sel, clock); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), e.Close())
	}
	e.Plan.Taken, e.Plan.LeftOut = e.definitions.divide(&sel)
	if !e.Plan.Missing.Empty() {
		e.Plan.Warnings = append(e.Plan.Warnings, oneShard(e.Plan.Missing))
	}
	e.Plan.Warnings = append(e.Plan.Warnings, unconfirmed.Warnings(&meta)...)
	return e, nil
}

// narrow reads the definitions of a backup, and replaces the file with one that has what the selection asks for.
func (e *Extract) narrow(sel Selection, clock backup.LogClock) error {
	r, err := fsm.OpenBackup(bufio.NewReader(e.reader()))
	if err != nil {
		return err
	}
	e.definitions.add(r.Definitions())
	e.logTime = r.Meta.LogTimeMilli
	if !sel.onlyKeys() && !sel.ShiftDeadlines {
		return nil
	}
	chosen, err := backup.TempFile()
	if err != nil {
		return err
	}
	defer chosen.Close()
	if err := r.Filter(chosen, sel.Chooses); err != nil {
		return err
	}
	m := fsm.New()
	pauseIndexes(m)
	if err := m.Restore(io.NewSectionReader(chosen, 0, math.MaxInt64)); err != nil {
		return err
	}
	_ = e.Close() // It was only read.
	if e.File, err = backup.TempFile(); err != nil {
		return err
	}
	now := time.Now()
	x := fsm.Extract{
		Slots: r.Meta.Slots, Cluster: r.Meta.Cluster, Moment: min(r.Meta.TimeMilli, now.UnixMilli()),
		Now: clock.At(now), Shift: sel.ShiftDeadlines, Omit: sel.omitCache(&e.Plan.CacheKeys), Configuration: true,
	}
	if sel.onlyKeys() {
		x.Match = sel.Chooses
	}
	n, err := m.WriteExtract(e.File, x, r.Meta)
	e.Plan.Keys, e.Plan.Expiring, e.Plan.Lapsed = n.Keys, n.Expiring, n.Lapsed
	e.Plan.indexBytes = m.EstimateIndexes()
	return err
}
