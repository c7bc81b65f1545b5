package fsm

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/bulk/importstate"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// An import replicates an external Redis into the cluster. Its progress is replicated state: each entry carries
// commands and the position they reach. A new leader therefore resumes where the old one stopped, and a repeated entry
// is applied only once.
//
// During an import the source owns the data. Clients cannot write, and expired keys are not removed, because the source
// may still change them and sends its own DEL. Readers see an expired key as absent, as on a Redis replica.

type (
	// Import describes the running import.
	Import = importstate.Import
	// ImportSource says how to reach the source.
	ImportSource = importstate.ImportSource
	// ImportPosition is the progress of an import.
	ImportPosition = importstate.ImportPosition
	// ImportStep is the header of an EntryImport's body. A step that does not match the current state is ignored.
	ImportStep = importstate.ImportStep
)

// AppendImport appends the header of an EntryImport's body: a uvarint length and JSON. The caller appends the units.
func AppendImport(dst []byte, s *ImportStep) ([]byte, error) { return appendStep(dst, s) }

// Importable reports whether a cluster at the given level can apply a command from the source. Any other command must
// stay out of the log, where it would stop every node.
func Importable(args [][]byte, at Level) bool {
	for _, name := range [...]string{"select", "multi", "exec", "ping", "replconf"} {
		if engine.IsOption(args[0], name) {
			return true // the reader of the stream handles these itself
		}
	}
	c := command.Call{Spec: engine.Table.Lookup(args), Args: args}
	return engine.Executable(&c) && c.Spec.Level <= uint32(at)
}

func (m *machine) applyImport(index uint64, body []byte, seed uint64) error {
	var s ImportStep
	units, err := cutStep(body, &s)
	if err != nil {
		return err
	}
	current := m.cluster.currentImport()
	switch {
	case s.Begin != nil:
		if current != nil || m.core.Slots != nil || !s.Replace && m.hasData() {
			return nil
		}
		current = &Import{ID: index, ImportSource: *s.Begin}
		m.core.UnblockAll()
	case current == nil || current.ID != s.ID || current.Step != s.Step:
		return nil
	}
	next := *current
	next.Step, next.By, next.ImportPosition = current.Step+1, s.By, s.Position
	if m.cluster.Level < release.Level100 {
		next.Obstacle = "" // Older builds ignore the field, and all nodes must have the same state.
	}
	if s.Source != nil {
		next.ImportSource = *s.Source
	}
	if s.Flush && m.cluster.Level >= release.LevelImports {
		next.Failed, next.Failure, next.FailedKeys, next.GuessedTimes = 0, "", "", ""
	}
	m.cluster.terms[0].Import = &next
	err = m.applyImported(&next, units, seed, s.Flush || s.Begin != nil)
	if s.End {
		m.cluster.terms[0].Import = nil
	}
	return err
}

func (m *machine) hasData() bool {
	return m.core.DBs[0].Total.Keys > 0 || len(m.functions.Libs) > 0 || m.core.Indexes != nil
}

func (m *machine) applyImported(im *Import, units []byte, seed uint64, flush bool) error {
	tx := &m.writeTx
	tx.Begin(&m.core, seed)
	tx.Now, tx.Imports = 0, true
	// The leader blocks an import before its data reach the budget. So this refuses only a command that makes much from
	// little, which then counts as failed instead of killing every node.
	m.limitEntry(tx)
	if flush || !im.Synced {
		m.feeds().BeginCopy(tx)
		defer m.feeds().EndCopy()
	}
	if flush {
		// An import may fill the node again at once, which a snapshot of the old keys would leave no room for.
		if m.holdsMuch() {
			m.snapshots.Release()
		}
		for db := range m.core.DBs {
			tx.Flush(db)
		}
		m.core.Events.QueueFlush(nil)
		m.functions, m.scripts = script.Functions{}, script.Cache{}
		tx.Propagate([]byte("FUNCTION"), []byte("FLUSH"))
	}
	m.reader.Reset(&m.core, units)
	for u := m.reader.Next(&m.core); u != nil; u = m.reader.Next(&m.core) {
		r := &importstate.Reply{Reply: command.Discard, Import: im, Call: &u.Calls[0], NamesCall: m.cluster.Level >= release.LevelImports}
		if tx.HasLevel(release.Level070) {
			r.Call.Spec = m.reader.Lookup(r.Call.Args, lookupLogged)
			r.Inspect(tx)
		}
		if err := m.runUnit(tx, u, r); err != nil {
			return err
		}
		tx.AppendRecords()
		m.serveReads()
		tx.EndUnit()
	}
	m.counters.Add(tx)
	return corruptEntry(m.reader.Err())
}
