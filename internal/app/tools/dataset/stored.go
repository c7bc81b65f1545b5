package dataset

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/pitr"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// stored is a file or a moment that has been loaded into a state machine.
type stored struct {
	info    Info
	filter  Filter
	machine *fsm.Machine
	server  content.Server
	// unsupported has the keys of a file that the machine cannot hold, with the reasons, by database.
	unsupported map[int]map[string]error
}

func newStored(f Filter) *stored {
	m := fsm.New()
	m.OnIndexWork(func() {}) // Nobody searches, so no index is built.
	return &stored{filter: f, machine: m, server: content.OnMachine(m), unsupported: map[int]map[string]error{}}
}

func readArchive(ctx context.Context, ui *terminal.UI, at pitr.Moment, o Options, info *Info, read func(io.Reader) error) error {
	return pitr.With(ctx, ui, o.Archive, func(ctx context.Context, source *pitr.Source) error {
		source.MarksDoubt = true
		e, err := source.Extract(ctx, pitr.Selection{Moment: at, Keys: o.Keys, Databases: o.Databases, Version: o.Version})
		if err != nil {
			return err
		}
		defer e.Close()
		for _, text := range e.Plan.Warnings {
			ui.Warnf("%s", text)
		}
		info.Gaps = append(info.Gaps, e.Plan.Faults()...)
		if !e.Plan.Missing.Empty() {
			info.Gaps = append(info.Gaps, fmt.Sprintf("the moment lacks the slots %v", e.Plan.Missing))
		}
		info.Name += "@" + e.Plan.Time
		info.Moment = e.Plan.TimeMilli
		return checkingConfirmation(ui, o, info, read)(io.NewSectionReader(e.File, 0, math.MaxInt64))
	})
}

// restore loads a backup. That has no level, without which the newer types could not be read.
func (s *stored) restore(backup io.Reader) error {
	if err := s.machine.Restore(backup); err != nil {
		return err
	}
	return s.Advance(s.machine.Now())
}

// skip records a key that the machine cannot hold.
func (s *stored) skip(db int, key []byte, what string) {
	if !s.filter.has(db, string(key)) {
		return
	}
	if s.unsupported[db] == nil {
		s.unsupported[db] = map[string]error{}
	}
	s.unsupported[db][string(key)] = fmt.Errorf("%s is not supported", what)
}

func (s *stored) apply(kind fsm.EntryKind, body []byte) error {
	entry := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: kind, Time: s.info.Moment, Corrections: s.machine.TimeCorrections()})
	return s.machine.Apply(s.machine.Index()+1, append(entry, body...), nil)
}

func (s *stored) Advance(to int64) error {
	s.info.Moment = max(s.info.Moment, to)
	return s.apply(fsm.EntryLevel, binary.LittleEndian.AppendUint32(nil, uint32(fsm.LevelNewest)))
}

func (s *stored) Info() Info { return s.info }
func (s *stored) Close()     {}

func (s *stored) Databases(context.Context) ([]int, error) {
	all := slices.Collect(maps.Keys(s.unsupported))
	for _, k := range s.machine.Keyspaces() {
		if s.filter.hasDatabase(k.DB) && s.unsupported[k.DB] == nil {
			all = append(all, k.DB)
		}
	}
	return all, nil
}

func (s *stored) Scan(_ context.Context, db int, use func([]string) error) error {
	if db >= s.machine.Databases() {
		return nil
	}
	if err := use(slices.Sorted(maps.Keys(s.unsupported[db]))); err != nil {
		return err
	}
	const pageKeys = "500"
	for cursor := "0"; ; {
		replies, err := s.server.Pipeline(db, [][]string{{"SCAN", cursor, "COUNT", pageKeys}})
		if err != nil {
			return err
		}
		page := replies[0].Elems
		if len(page) != 2 {
			return fmt.Errorf("SCAN: %w", respclient.ErrProtocol)
		}
		cursor = page[0].Text()
		if err := use(s.filter.choose(page[1].Strings())); err != nil || cursor == "0" {
			return err
		}
	}
}

func (s *stored) Read(_ context.Context, db int, keys []string) ([]content.Value, error) {
	if db >= s.machine.Databases() {
		return make([]content.Value, len(keys)), nil
	}
	values, err := s.filter.read(s.server, db, keys)
	for i := range values {
		if why := s.unsupported[db][keys[i]]; why != nil {
			values[i].Err = why
		}
	}
	return values, err
}
