package archive

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// Names are the archive's index. docs/internals/FORMATS.md explains the fields:
//
//	v1/SHARD/RUN/FIRST-LAST-FIRSTTIME-LASTTIME-MARK.seg
//	v1/SHARD/RUN/INDEX-TIME-MARK-PART-PARTS.base
//	RUN = BEGAN-ID-TIMELINE-REASON-CLUSTER-GENERATION-KEY-PARENT-INDEX-TIME-MARK[-CORRECTIONS]
const (
	root          = "v1/"
	segmentSuffix = ".seg"
	baseSuffix    = ".base"
	none          = "0" // stands for an empty field
)

// Reason says why a timeline began.
type Reason string

// The reasons. A reader passes on those that it does not know.
const (
	First     Reason = "first"     // The archive had nothing of this cluster.
	Recovered Reason = "recovered" // The cluster was recovered from a survivor.
	Rewound   Reason = "rewound"   // The cluster lacks archived entries, as after a start from old copies.
	Voided    Reason = "voided"    // An archived entry was made void.
	Corrected Reason = "corrected" // An operator has corrected log time.
)

// Run is what one writer has uploaded. The fields down to Corrections are in the name of its folder.
type Run struct {
	// Shard is the id of the Raft cluster without its generation. Cluster is the same, or the id of the first shard.
	Shard, Cluster string
	// Generation is the rest of the Raft cluster's id, which is empty unless that was recovered.
	Generation string
	ID         string
	// Began is the log time at which the writer started. No other writer's entries of the same history are later.
	Began int64
	// Timeline and Reason are those of the parent, unless entries were taken back.
	Timeline string
	Reason   Reason
	// Key identifies the recipients for which the run is encrypted. It is empty if it is not.
	Key string
	// Parent is the run whose history this one shares up to Join, or empty.
	Parent string
	Join   Point
	// Corrections is how often log time had been corrected. The times of runs that differ in it cannot be compared, so
	// they never share a timeline.
	Corrections uint8

	Bases    []*Base    // the complete ones, by index
	Segments []*Segment // by first index, the longest first
	End      Point      // the newest point of these
	partial  []*Base
}

// NewRun returns a run with a random id, which begins a timeline of the same id. It is given the id of the Raft
// cluster, and that of the first shard, which is empty without shards.
func NewRun(raftCluster, firstShard string) *Run {
	var b [6]byte
	_, _ = rand.Read(b[:]) // never fails
	id := hex.EncodeToString(b[:])
	shard, generation, _ := strings.Cut(raftCluster, ".")
	return &Run{
		Shard: shard, Cluster: cmp.Or(firstShard, shard), Generation: generation, ID: id, Timeline: id, Reason: First,
	}
}

// escape keeps an id from holding the separators of a name.
var escape = strings.NewReplacer("-", "_", "/", "_").Replace

func shardFolder(shard string) string { return root + escape(shard) + "/" }

func (r *Run) folder() string {
	var corrections string
	if r.Corrections > 0 {
		corrections = fmt.Sprint("-", r.Corrections)
	}
	return fmt.Sprintf("%s%013d-%s-%s-%s-%s-%s-%s-%s-%d-%d-%x%s/", shardFolder(r.Shard), r.Began, r.ID, r.Timeline,
		r.Reason, escape(r.Cluster), cmp.Or(escape(r.Generation), none), cmp.Or(r.Key, none), cmp.Or(r.Parent, none),
		r.Join.Index, r.Join.Time, r.Join.Mark, corrections)
}

func parseRun(shard, name string) (*Run, bool) {
	f := fields{rest: strings.Split(name, "-")}
	r := &Run{
		Shard: shard, Began: f.time(), ID: f.text(), Timeline: f.text(), Reason: Reason(f.text()), Cluster: f.text(),
		Generation: f.text(), Key: f.text(), Parent: f.text(), Join: Point{f.number(10), f.time(), f.number(16)},
		Corrections: uint8(f.number(10)),
	}
	return r, r.folder() == shardFolder(shard)+name+"/"
}

// generation returns the number of the Raft cluster's generation, or 0 if it was never recovered.
func (r *Run) generation() int {
	number, _, _ := strings.Cut(r.Generation, ".")
	n, _ := strconv.Atoi(number)
	return n
}

func later(a, b Point) Point {
	if b.Index > a.Index {
		return b
	}
	return a
}

// Segment is an object with consecutive entries.
type Segment struct {
	Run       *Run
	First     uint64
	FirstTime int64
	Last      Point
	Bytes     int64
}

// Name returns the object's name.
func (s *Segment) Name() string { return s.Run.folder() + s.file() }

func (s *Segment) file() string {
	return fmt.Sprintf("%016d-%016d-%d-%d-%x", s.First, s.Last.Index, s.FirstTime, s.Last.Time, s.Last.Mark) +
		segmentSuffix
}

func parseSegment(r *Run, file string, size int64) (*Segment, bool) {
	f := fields{rest: strings.Split(strings.TrimSuffix(file, segmentSuffix), "-")}
	s := &Segment{Run: r, Bytes: size}
	s.First, s.Last.Index = f.number(10), f.number(10)
	s.FirstTime, s.Last.Time, s.Last.Mark = f.time(), f.time(), f.number(16)
	return s, s.file() == file && s.First > 0 && s.First <= s.Last.Index
}

// Base is a snapshot, in one object or several.
type Base struct {
	Run *Run
	Point
	Bytes int64
	// parts is how many objects it has, or 0 if the last one, whose name says so, is missing. found has those that
	// exist.
	parts int
	found []objstore.Object
	// readBytes is its size according to a Receipt, or 0 if it has none.
	readBytes int64
}

// partFile returns the name of part number, from 1. parts is 0 unless it is the last one.
func partFile(p Point, number, parts int) string {
	return fmt.Sprintf("%016d-%d-%x-%06d-%d%s", p.Index, p.Time, p.Mark, number, parts, baseSuffix)
}

func parsePart(file string) (p Point, parts int, ok bool) {
	f := fields{rest: strings.Split(strings.TrimSuffix(file, baseSuffix), "-")}
	p = Point{f.number(10), f.time(), f.number(16)}
	number, parts := int(f.number(10)), int(f.number(10))
	return p, parts, partFile(p, number, parts) == file && number > 0 && (parts == 0 || parts == number)
}

// fields reads the fields of a name. It reports no errors: a name is valid if it is what its values would be written
// as.
type fields struct{ rest []string }

func (f *fields) text() string {
	if len(f.rest) == 0 {
		return ""
	}
	s := f.rest[0]
	f.rest = f.rest[1:]
	if s == none {
		return ""
	}
	return s
}

func (f *fields) number(base int) uint64 {
	n, _ := strconv.ParseUint(f.text(), base, 64)
	return n
}

func (f *fields) time() int64 { return int64(f.number(10) &^ (1 << 63)) }

func (f *fields) duration() time.Duration { return time.Duration(f.time()) * time.Millisecond }
