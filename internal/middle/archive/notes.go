package archive

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// Notes say what somebody has seen. All of a note is in its name, no moment depends on one, and builds that do not know
// them pass over their folder. docs/internals/FORMATS.md explains the fields:
//
//	v1/SHARD/0-notes/AT-RUN-TIMELINE-EVERY-INDEX-TIME-MARK-THROUGH.alive
//	v1/SHARD/0-notes/RUN-INDEX-BYTES.read
//	v1/SHARD/0-notes/HASH.bad
//	v1/SHARD/0-notes/AT-TOOK-MEMORY-OUTCOME.drill
//	v1/SHARD/0-notes/RANDOM.probe
//
// The folder sorts before those of the runs, so a listing that has a note also has the objects that preceded it.
const (
	notesFolder   = "0-notes/"
	signSuffix    = ".alive"
	receiptSuffix = ".read"
	damageSuffix  = ".bad"
	drillSuffix   = ".drill"
	probeSuffix   = ".probe"
)

// Note is a Sign, a Receipt, a DamageNote, a Probe or a Drill.
type Note interface{ file() string }

func noteName(shard string, n Note) string { return shardFolder(shard) + notesFolder + n.file() }

// PutNote stores a note in a shard's archive.
func PutNote(ctx context.Context, store objstore.Store, shard string, n Note) error {
	return store.Put(ctx, noteName(shard, n), []byte("\n")) // Some S3 services refuse an empty object.
}

// ReadNote reads a note, which shows only that the store can be read.
func ReadNote(ctx context.Context, store objstore.Store, shard string, n Note) error {
	_, err := store.Get(ctx, noteName(shard, n))
	return err
}

// Sign is a sign of life, which a leader leaves every few minutes whether or not anything is written.
type Sign struct {
	// At is the log time at which the writer of Run had a majority behind it.
	At            int64
	Run, Timeline string
	// Every is how soon the next sign follows, as long as the run goes on.
	Every time.Duration
	// Last is the newest point that the run had stored. The entries up to it have every write that was acknowledged by
	// the time Through. Both are zero while the run waits for a base.
	Last    Point
	Through int64
}

func (s Sign) file() string {
	return fmt.Sprintf("%013d-%s-%s-%d-%d-%d-%x-%d%s", s.At, s.Run, s.Timeline, s.Every.Milliseconds(),
		s.Last.Index, s.Last.Time, s.Last.Mark, s.Through, signSuffix)
}

func parseSign(f *fields) Sign {
	return Sign{
		At: f.time(), Run: f.text(), Timeline: f.text(), Every: f.duration(),
		Last: Point{f.number(10), f.time(), f.number(16)}, Through: f.time(),
	}
}

// Receipt says that a base was read back whole, and which size it had.
type Receipt struct {
	Run   string
	Index uint64
	Bytes int64
}

func (r Receipt) file() string {
	return fmt.Sprintf("%s-%016d-%d%s", r.Run, r.Index, r.Bytes, receiptSuffix)
}

// Receipt returns the note that vouches for the base as it is listed.
func (b *Base) Receipt() Receipt { return Receipt{b.Run.ID, b.Index, b.Bytes} }

// DamageNote says that an object has failed its check. It is the hash of the object's name.
type DamageNote uint64

// NoteDamage returns the note for the object of that name.
func NoteDamage(name string) DamageNote { return DamageNote(xxhash.Sum64String(name)) }

func (d DamageNote) file() string { return fmt.Sprintf("%016x%s", uint64(d), damageSuffix) }

// Probe shows only that a node can write. It is a random number, because a locked bucket refuses to replace an object.
type Probe uint64

func (p Probe) file() string { return fmt.Sprintf("%016x%s", uint64(p), probeSuffix) }

// Drill records a rehearsal of a restore.
type Drill struct {
	// At is when it ended, by the clock of the machine that ran it.
	At          int64         `json:"time_ms"`
	Took        time.Duration `json:"took_ns"`
	MemoryBytes int64         `json:"memory_bytes"`
	Passed      bool          `json:"passed"`
}

const drillPassed, drillFailed = "passed", "failed"

func (d Drill) file() string {
	outcome := drillFailed
	if d.Passed {
		outcome = drillPassed
	}
	return fmt.Sprintf("%013d-%d-%d-%s%s", d.At, d.Took.Milliseconds(), d.MemoryBytes, outcome, drillSuffix)
}

// Notes are those of one shard.
type Notes struct {
	Signs  []Sign  // oldest first
	Drills []Drill // oldest first

	receipts []Receipt
	probes   []Probe
	damaged  map[DamageNote]bool
}

// LoadNotes lists only the notes of a shard.
func LoadNotes(ctx context.Context, store objstore.Store, shard string) (Notes, error) {
	objects, err := store.List(ctx, shardFolder(shard)+notesFolder)
	if err != nil {
		return Notes{}, fmt.Errorf("list the archive: %w", err)
	}
	if shards := parseShards(objects); len(shards) > 0 {
		return shards[0].Notes, nil
	}
	return Notes{}, nil
}

// add records a note, unless its name is none that this build would write. Notes must come in the order of their names.
func (n *Notes) add(file string) {
	stem, _, _ := strings.Cut(file, ".")
	f := &fields{rest: strings.Split(stem, "-")}
	switch file[len(stem):] {
	case signSuffix:
		if s := parseSign(f); s.file() == file {
			n.Signs = append(n.Signs, s)
		}
	case receiptSuffix:
		if r := (Receipt{f.text(), f.number(10), int64(f.number(10))}); r.file() == file {
			n.receipts = append(n.receipts, r)
		}
	case drillSuffix:
		if d := (Drill{f.time(), f.duration(), int64(f.number(10)), f.text() == drillPassed}); d.file() == file {
			n.Drills = append(n.Drills, d)
		}
	case probeSuffix:
		if p := Probe(f.number(16)); p.file() == file {
			n.probes = append(n.probes, p)
		}
	case damageSuffix:
		if d := DamageNote(f.number(16)); d.file() == file {
			if n.damaged == nil {
				n.damaged = map[DamageNote]bool{}
			}
			n.damaged[d] = true
		}
	}
}

// Noted reports whether the object of that name has a DamageNote.
func (n *Notes) Noted(name string) bool { return len(n.damaged) > 0 && n.damaged[NoteDamage(name)] }

// readReceipts passes each receipt on to its base.
func (s *Shard) readReceipts() {
	type key struct {
		run   string
		index uint64
	}
	bases := map[key]*Base{}
	for _, r := range s.Runs {
		for _, b := range r.Bases {
			bases[key{r.ID, b.Index}] = b
		}
	}
	for _, r := range s.receipts {
		if b := bases[key{r.Run, r.Index}]; b != nil && !b.ReadBack() {
			b.readBytes = r.Bytes
		}
	}
}

// staleNotes returns the notes that say nothing of use any more.
func (s *Shard) staleNotes(p Policy) (out []Note) {
	keep := map[Note]bool{}
	for _, t := range s.Timelines {
		if t.Sign != nil {
			keep[*t.Sign] = true
		}
	}
	for _, sign := range slices.Backward(s.Signs) {
		if sign.Run == p.Own.Head.ID {
			keep[sign] = true
			break
		}
	}
	for _, r := range s.Runs {
		for _, b := range r.Bases {
			keep[Receipt{r.ID, b.Index, b.readBytes}] = true
		}
	}
	for name := range p.Damage {
		keep[NoteDamage(name)] = true
	}
	last, passed := s.LastDrills()
	keep[last], keep[passed] = true, true
	out = appendStale(out, keep, s.Signs)
	out = appendStale(out, keep, s.Drills)
	out = appendStale(out, keep, s.receipts)
	out = appendStale(out, keep, s.probes)
	return appendStale(out, keep, slices.Sorted(maps.Keys(s.damaged)))
}

func appendStale[N Note](out []Note, keep map[Note]bool, notes []N) []Note {
	for _, n := range notes {
		if !keep[n] {
			out = append(out, n)
		}
	}
	return out
}

// LastDrills returns the newest drill, and the newest one that has passed. Either is zero if there is none.
func (n *Notes) LastDrills() (last, passed Drill) {
	for _, d := range n.Drills {
		last = d
		if d.Passed {
			passed = d
		}
	}
	return last, passed
}

// readSigns sets the fields of the timeline that come from signs of life.
func (t *Timeline) readSigns(s *Shard) {
	stored := uint64(0) // the last entry of any run of this timeline; those of a cluster's copy have the same id
	for _, r := range s.Runs {
		if r.Timeline == t.Head.Timeline {
			stored = max(stored, r.End.Index)
		}
	}
	t.Through = t.End.Time
	for i, sign := range s.Signs {
		if sign.Timeline != t.Head.Timeline {
			continue
		}
		switch {
		case sign.Last.Index == t.End.Index && sign.Last.Mark == t.End.Mark:
			t.Sign, t.Through = &s.Signs[i], max(t.Through, sign.Through)
		case sign.Last.Index > stored:
			t.Sign, t.Lost = &s.Signs[i], later(t.Lost, sign.Last)
		case sign.Run == t.Head.ID:
			t.Sign = &s.Signs[i]
		}
	}
}

// CheckEnd returns an error if the timeline's newest objects are known to be gone.
func (t *Timeline) CheckEnd() error {
	if t.Lost.Index == 0 {
		return nil
	}
	return fmt.Errorf("the archive ends at %s, but had reached %s: its newest objects are missing", t.End, t.Lost)
}
