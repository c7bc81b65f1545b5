package series

import (
	"errors"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// A series is stored in Redis's encoding. A field is an unsigned integer, unless it is marked as a float (f) or a
// string (s):
//
//	series: key s  retention  chunk size  encoding  last time  last value f  samples  duplicate policy
//	        0 | 1 source s   ignored time  ignored difference f   labels { name s  value s }*
//	        rules { rule }*   chunks { chunk }*
//	rule:   destination s  duration  alignment  function  start of the open bucket  state
//
// The key is empty in a payload, and DUMP also leaves out the source and the rules. The policies are none, block, last,
// first, min, max and sum, from 0. The two ignored amounts came with version 8. The start has all bits set if no bucket
// is open, and in version 9 a flag follows it. The last sample and the number of samples follow from the chunks.
// A series without samples has one empty chunk. The state of the open bucket depends on the function:
//
//	1 min, 2 max, 8 range    highest f, lowest f; they begin at the finite extremes
//	3 sum, 5 count, 7 last   the result f; in version 6 also an unused flag
//	4 avg                    sum f, count f, and a flag that the sum has overflowed and is now the mean
//	6 first                  the result f, and a flag that the bucket is empty
//	9 std.p, 10 std.s        sum f, sum of squares f, count
//	11 var.p, 12 var.s       the same
//	13 twa                   area f, time and value f of the latest sample, start and end of the bucket,
//	                         start and end of the area, a flag that no sample precedes the bucket, count, 0
//
// An uncompressed chunk has its first time, its number of samples, a size, and a string of that size. Each sample takes
// 16 bytes of it: the time and the bits of the value, little-endian.
//
// A compressed chunk has a size, the number of samples, the number of bits in use, the first value's bits, the first
// time, the last time, the last interval, the last value's bits, the zeros above and below the window, and a string of
// that size. The string is the stream of samples/bits.go. Redis pads it to the chunk size, and Redoubt does not.
//
// Moves and TS._LOADCHUNK have a short form of a chunk: the number of samples, the first time and the first value's
// bits as uvarints, and the stream as a string.

// The versions of that encoding.
const (
	versionOldest  = 6
	versionWritten = 8
	versionNewest  = 9
)

const (
	encodingPlain      = 1
	encodingCompressed = 2
)

var values = &store.Type{
	Kind: kind, Name: seriesinfo.TypeName, Level: release.LevelSeries, Modules: moduleIDs(), ReadRDB: readRDB, ReadPart: readPart,
}

func moduleIDs() (ids []rdb.ModuleID) {
	for version := versionOldest; version <= versionNewest; version++ {
		ids = append(ids, rdb.NewModuleID(seriesinfo.TypeName, version))
	}
	return ids
}

var writtenID = rdb.NewModuleID(seriesinfo.TypeName, versionWritten)

// These are valid in Redis.
var (
	errManyLabels = errors.New(tooManyLabels)
	errManyRules  = errors.New(tooManyRules)
	errNewerRule  = errors.New("a rule has an aggregation that is newer than Redis 8.4")
	errNaN        = errors.New("samples of NaN are newer than Redis 8.4")
)

// fieldWriter and fieldReader implement bucket.Fields.
type (
	fieldWriter struct{ *rdb.Writer }
	fieldReader struct{ *rdb.Reader }
)

func (w fieldWriter) Int(n *int64)     { w.ModuleUnsigned(uint64(*n)) }
func (w fieldWriter) Float(x *float64) { w.ModuleDouble(samples.Canonical(*x)) }
func (w fieldWriter) Flag(set *bool)   { w.ModuleUnsigned(uint64(engine.BoolInt(*set))) }
func (r fieldReader) Int(n *int64)     { *n = int64(r.ModuleUnsigned()) }
func (r fieldReader) Float(x *float64) { *x = r.ModuleDouble() }
func (r fieldReader) Flag(set *bool)   { *set = r.ModuleUnsigned() != 0 }

func writeInts(w *rdb.Writer, all ...int64) {
	for _, n := range all {
		w.ModuleUnsigned(uint64(n))
	}
}

func readInt(r *rdb.Reader) int64 { return int64(r.ModuleUnsigned()) }

// WriteRDB implements store.Collection.
func (s *Series) WriteRDB(w *rdb.Writer) {
	encoding, last := int64(encodingCompressed), s.samples.Last()
	if s.samples.Plain {
		encoding = encodingPlain
	}
	w.BeginModule(writtenID)
	w.ModuleKey()
	writeInts(w, s.retention, int64(s.samples.ChunkBytes), encoding, last.Time)
	w.ModuleDouble(last.Value)
	writeInts(w, int64(s.samples.Len()), int64(s.policy), engine.BoolInt(s.source != nil))
	if s.source != nil {
		w.ModuleText(*s.source)
	}
	writeInts(w, s.ignoredTime)
	w.ModuleDouble(s.ignoredDifference)
	writeInts(w, int64(len(s.labels)))
	for _, l := range s.labels {
		w.ModuleText(l.Name)
		w.ModuleText(l.Value)
	}
	writeInts(w, int64(len(s.rules)))
	for _, u := range s.rules {
		w.ModuleText(u.destination)
		writeInts(w, u.Duration, u.Alignment, int64(u.summary.Func), u.open)
		u.summary.Transfer(fieldWriter{w})
	}
	s.samples.WriteRDB(w)
	w.EndModule()
}

func readRDB(r *rdb.Reader, gen uint32, _ store.SizeRule) store.Value {
	s := newSeries(gen)
	var err error
	for _, read := range [...]func(*rdb.Reader) error{s.readSettings, s.readLabels, s.readRules, s.readSamples} {
		if err == nil {
			err = read(r)
			r.CheckValueBytes(s.MemUsage())
		}
	}
	sketch.EndRDB(r, "a time series", err)
	return store.Value{Obj: s}
}

func (s *Series) readSettings(r *rdb.Reader) error {
	r.ModuleText() // the key
	s.retention = readInt(r)
	chunkBytes, encoding := readInt(r), readInt(r)
	_, _, _ = readInt(r), r.ModuleDouble(), readInt(r) // These follow from the chunks.
	onDuplicate := r.ModuleUnsigned()
	if readInt(r) != 0 {
		s.source = new(string(r.ModuleText()))
	}
	if r.Module().Version() >= versionWritten {
		s.ignoredTime, s.ignoredDifference = readInt(r), r.ModuleDouble()
	}
	canIgnore := s.ignoredTime >= 0 && s.ignoredDifference >= 0
	if s.retention < 0 || onDuplicate > uint64(addUp) || !canIgnore {
		return sketch.ErrMalformed
	}
	s.policy, s.samples.Plain = policy(onDuplicate), encoding&encodingPlain != 0
	if isChunkSize(chunkBytes) { // Early versions of Redis took any.
		s.samples.ChunkBytes = int(chunkBytes)
	}
	return nil
}

func (s *Series) readLabels(r *rdb.Reader) error {
	n := r.ModuleUnsigned()
	if n > labelsMax {
		return errManyLabels
	}
	set, size := make(labels.Set, n), 0
	for i := range set {
		set[i].Name = string(r.ModuleText())
		set[i].Value = string(r.ModuleText())
		size += set[i : i+1].Bytes()
		if size > labelBytesMax {
			return errManyLabels
		}
	}
	s.setLabels(set)
	return nil
}

func (s *Series) readRules(r *rdb.Reader) error {
	n := r.ModuleUnsigned()
	if n > rulesMax {
		return errManyRules
	}
	s.rules = make([]rule, 0, n)
	for range n {
		u, err := readRule(r)
		if err != nil {
			return err
		}
		if s.ruleTo(store.UnsafeBytes(u.destination)) == nil { // RENAME can leave Redis with two.
			s.rules = append(s.rules, u)
		}
		r.CheckValueBytes(s.MemUsage())
	}
	return nil
}

func readRule(r *rdb.Reader) (rule, error) {
	destination := string(r.ModuleText())
	grid := bucket.Grid{Duration: readInt(r), Alignment: readInt(r)}
	number, open := r.ModuleUnsigned(), readInt(r)
	switch {
	case number == 0, grid.Duration <= 0, grid.Alignment < 0, open < noBucket:
		return rule{}, sketch.ErrMalformed
	case number > uint64(bucket.TWA):
		return rule{}, errNewerRule
	}
	f, version := bucket.Func(number), r.Module().Version()
	if version > versionWritten {
		readInt(r)
	}
	u := newRule(destination, f, grid)
	u.open, u.summary = open, u.summary.Transfer(fieldReader{r})
	if version == versionOldest && (f == bucket.Sum || f == bucket.Count || f == bucket.Last) {
		readInt(r)
	}
	return u, nil
}

func (s *Series) readSamples(r *rdb.Reader) error {
	if !s.samples.ReadRDB(r) {
		return sketch.ErrMalformed
	}
	if r.Module().Version() > versionWritten { // There NaN marks a gap, which our aggregations would not skip.
		for batch := range s.samples.Batches(samples.Always, samples.Ascending) {
			if slices.ContainsFunc(batch, isNaN) {
				return errNaN
			}
		}
	}
	return nil
}
