package fsm

import (
	"fmt"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/unicode15"
	"github.com/redoubtdb/redoubt/fsm/script"
)

// An import replicates an external Redis into the cluster. Its progress is replicated state: each entry carries
// commands and the position they reach. A new leader therefore resumes where the old one stopped, and a repeated entry
// is applied only once.
//
// During an import the source owns the data. Clients cannot write, and expired keys are not removed, because the source
// may still change them and sends its own DEL. Readers see an expired key as absent, as on a Redis replica.

// Import describes the running import.
type Import struct {
	ImportSource
	ImportPosition
	// ID is the log index at which the import began, Step counts its entries, and By identifies the proposer of the
	// last one.
	ID   uint64 `json:"id"`
	Step uint64 `json:"step"`
	By   uint64 `json:"by"`
	// Failed counts the commands that returned an error here, and Failure describes the first. After a failure the data
	// may differ from the source's.
	Failed  uint64 `json:"failed,omitempty"`
	Failure string `json:"failure,omitempty"`
}

// ImportSource says how to reach the source.
type ImportSource struct {
	Host string `json:"host"`
	Port int    `json:"port"`
	// User and Password are optional. The leader falls back to its masteruser and masterauth.
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	// TLS requires an encrypted connection to the source.
	TLS bool `json:"tls,omitempty"`
	// SkipUnsupported skips values of unsupported types, such as those of modules. It needs LevelSkips.
	SkipUnsupported bool `json:"skip_unsupported,omitempty"`
}

// ImportPosition is the progress of an import.
type ImportPosition struct {
	// ReplID and Offset are the applied position in the source's replication stream. ReplID is empty at first.
	ReplID string `json:"replid,omitempty"`
	Offset int64  `json:"offset,omitempty"`
	// DB is the database that the stream has selected.
	DB int `json:"db,omitempty"`
	// Synced is set once the full synchronization is complete. The data are not usable before that.
	Synced bool `json:"synced,omitempty"`
	// Skipped counts the skipped keys and writes, and FirstSkipped describes the first.
	Skipped      uint64 `json:"skipped,omitempty"`
	FirstSkipped string `json:"first_skipped,omitempty"`
}

// Skip records a skipped key or write.
func (p *ImportPosition) Skip(db int, key []byte, what string) {
	if p.Skipped++; p.Skipped == 1 {
		p.FirstSkipped = fmt.Sprintf("database %d, key %s: %s", db, unicode15.Quote(key, 100), what)
	}
}

// ImportStep is the header of an EntryImport's body. A step that does not match the current state is ignored.
type ImportStep struct {
	// Begin starts an import, provided that none is running, the cluster is not a shard, and the dataset is empty or
	// Replace is set. Every later step must carry the import's current ID and Step.
	Begin    *ImportSource  `json:"begin,omitempty"`
	Replace  bool           `json:"replace,omitempty"`
	ID       uint64         `json:"id,omitempty"`
	Step     uint64         `json:"step,omitempty"`
	By       uint64         `json:"by"`
	Position ImportPosition `json:"position"`
	// Source switches to a new source, such as a promoted replica of the old one. It needs LevelImports.
	Source *ImportSource `json:"source,omitempty"`
	// Flush removes all data before the commands run. End ends the import after them.
	Flush bool `json:"flush,omitempty"`
	End   bool `json:"end,omitempty"`
}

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
	if s.Source != nil {
		next.ImportSource = *s.Source
	}
	if s.Flush && m.cluster.Level >= LevelImports {
		next.Failed, next.Failure = 0, ""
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
		r := &importReply{Reply: command.Discard, im: im, call: &u.Calls[0], level: m.cluster.Level}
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

// importReply records commands that succeeded on the source but fail here.
type importReply struct {
	command.Reply
	im    *Import
	call  *command.Call
	level Level
}

const failureBytesMax = 256

func (r *importReply) Error(text string) {
	if r.im.Failed++; r.im.Failed > 1 {
		return
	}
	r.im.Failure = text[:min(len(text), failureBytesMax)]
	if r.level >= LevelImports {
		r.im.Failure += " (" + describeCall(r.call) + ")"
	}
}

// describeCall names a command and its first key.
func describeCall(c *command.Call) string {
	text := unicode15.ToUpper(c.Spec.Name)
	if keys, err := c.Spec.FindKeys(c.Args); err == nil && len(keys) > 0 {
		text += " of the key " + unicode15.Quote(c.Args[keys[0].Pos], 100)
	}
	return text + ", database " + strconv.Itoa(c.DB)
}
