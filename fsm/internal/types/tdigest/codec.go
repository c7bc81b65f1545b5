package tdigest

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/types/datatype"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const typeName = "TDIS-TYPE"

// RedisBloom's encoding is
//
//	compression  min  max  capacity  merged  buffered  compressions  the weights of both  { mean }*  { weight }*
//
// It has means and weights only for merged centroids, so it is made from a compressed copy. A snapshot must be exact,
// and keeps the digest as it is beside that; see WriteExtra.
var moduleID = rdb.NewModuleID(typeName, 0)

var values = &store.Type{
	Kind: kind, Name: typeName, Level: release.LevelSketches, Modules: []rdb.ModuleID{moduleID}, ReadRDB: readRDB, ReadPart: readPart,
}

var errTooLarge = errors.New("the compression would exceed 100000")

func (d *digest) WriteRDB(w *rdb.Writer) {
	d = d.compressed()
	w.BeginModule(moduleID)
	w.ModuleDouble(float64(d.compression))
	w.ModuleDouble(d.min)
	w.ModuleDouble(d.max)
	// Redis writes a module's signed integers with the tag of unsigned ones.
	for _, n := range [...]uint64{uint64(d.capacity()), uint64(len(d.merged)), 0, d.compressions} {
		w.ModuleUnsigned(n)
	}
	w.ModuleDouble(d.mergedWeight)
	w.ModuleDouble(0)
	for _, c := range d.merged {
		w.ModuleDouble(c.mean)
	}
	for _, c := range d.merged {
		w.ModuleDouble(c.weight)
	}
	w.EndModule()
}

func readRDB(r *rdb.Reader, gen uint32, _ store.SizeRule) store.Value {
	d := &digest{Value: sketch.Value{Gen: gen}}
	sketch.EndRDB(r, "a t-digest", d.readFields(r))
	return store.Value{Obj: d}
}

func (d *digest) readFields(r *rdb.Reader) error {
	compression := r.ModuleDouble()
	d.min, d.max = r.ModuleDouble(), r.ModuleDouble()
	_, merged, buffered := r.ModuleUnsigned(), r.ModuleUnsigned(), r.ModuleUnsigned()
	d.compressions = r.ModuleUnsigned()
	r.ModuleDouble() // Both weights follow from the centroids.
	r.ModuleDouble()
	switch {
	case compression > compressionMax:
		return errTooLarge
	case !(compression >= 1):
		return sketch.ErrMalformed
	}
	d.compression = int(compression)
	if merged > uint64(d.capacity()) {
		return sketch.ErrMalformed
	}
	r.CheckValueBytes(int(merged) * centroidBytes)
	if r.Err() != nil {
		return r.Err()
	}
	all := make([]centroid, merged)
	for i := range all {
		all[i].mean = r.ModuleDouble()
	}
	for i := range all {
		all[i].weight = r.ModuleDouble()
	}
	// RedisBloom 8.8 does not compress a digest of one value, and saves it without its centroid. The extremes tell the
	// value. Once RedisBloom has loaded such a digest, it has a centroid without weight.
	if merged == 0 && buffered == 1 {
		all, buffered = []centroid{{d.min, 1}}, 0
	}
	all = slices.DeleteFunc(all, func(c centroid) bool { return c.weight == 0 })
	sortCentroids(all) // RedisBloom's rounding can disturb their order.
	if buffered > 0 || !d.extend(all, nil) {
		return sketch.ErrMalformed
	}
	return nil
}

// extend appends centroids that come from outside to a digest that has its extremes already. It reports whether the
// digest is valid afterwards.
func (d *digest) extend(merged, buffered []centroid) bool {
	ok := isFinite(d.min) && isFinite(d.max) && (len(merged) == 0 || d.buffered == 0)
	for _, c := range slices.Concat(merged, buffered) {
		ok = ok && isFinite(c.mean) && c.weight >= 1 && c.weight <= weightMax && c.weight == math.Floor(c.weight)
	}
	if len(merged) > 0 {
		first := len(d.merged)
		d.merged = slices.Concat(d.merged, merged)
		for i := first; i < len(d.merged); i++ {
			ok = ok && (i == 0 || d.merged[i-1].mean <= d.merged[i].mean)
			d.mergedWeight += d.merged[i].weight
		}
	}
	return ok && d.extendBuffer(buffered) && d.weight() <= weightMax && d.nodes() <= d.capacity()
}

// Snapshots and moves have the centroids as they are, in runs:
//
//	merged uvarint  buffered uvarint  { mean f64  weight f64 }*
const runCentroidsMax = 4096

// runs yields the digest's runs.
func (d *digest) runs(yield func(run []byte) bool) {
	var run []byte
	merged := len(d.merged)
	for centroids := range slices.Chunk(d.all(), runCentroidsMax) {
		n := min(merged, len(centroids))
		merged -= n
		run = store.AppendNumbers(run[:0], uint64(n), uint64(len(centroids)-n))
		for _, c := range centroids {
			run = binary.LittleEndian.AppendUint64(run, math.Float64bits(c.mean))
			run = binary.LittleEndian.AppendUint64(run, math.Float64bits(c.weight))
		}
		if !yield(run) {
			return
		}
	}
}

// readRun appends a run to the digest, or marks the input as malformed.
func (d *digest) readRun(in *store.Decoder) {
	merged, buffered := in.Count(), in.Count()
	if in.Bad || merged+buffered > len(in.Rest)/centroidBytes {
		in.Bad = true
		return
	}
	all := make([]centroid, merged+buffered)
	for i := range all {
		all[i].mean = math.Float64frombits(binary.LittleEndian.Uint64(in.Rest))
		all[i].weight = math.Float64frombits(binary.LittleEndian.Uint64(in.Rest[8:]))
		in.Rest = in.Rest[centroidBytes:]
	}
	in.Bad = !d.extend(all[:merged], all[merged:])
}

// WriteExtra writes the runs of a digest that has a buffer.
func (d *digest) WriteExtra(write func(piece []byte)) {
	if d.buffered > 0 {
		for run := range d.runs {
			write(run)
		}
	}
}

// ReadExtra undoes the compression that WriteRDB has made.
func (d *digest) ReadExtra(in *store.Decoder) {
	d.merged, d.mergedWeight = nil, 0
	d.compressions--
	for len(in.Rest) > 0 && !in.Bad {
		d.readRun(in)
	}
	in.Bad = in.Bad || d.buffered == 0
}

// WriteParts writes the compression, the bits of both extremes and the number of compressions as the header, and each
// run as an element.
func (d *digest) WriteParts(w *store.PartWriter) {
	w.Begin(kind, uint64(d.compression), math.Float64bits(d.min), math.Float64bits(d.max), d.compressions)
	for run := range d.runs {
		if !w.Element() {
			return
		}
		w.Buf = append(w.Buf, run...)
	}
}

func readPart(r store.PartReader) store.Value {
	compression, lowest, highest, compressions := r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()
	d := store.ResumeParts(r, func(gen uint32) *digest {
		return &digest{
			Value: sketch.Value{Gen: gen}, compression: int(min(compression, compressionMax)), compressions: compressions,
			min: math.Float64frombits(lowest), max: math.Float64frombits(highest),
		}
	})
	r.Require(compression >= 1 && compression == uint64(d.compression) && d.extend(nil, nil))
	for r.More() {
		d.readRun(r.Decoder)
	}
	return store.Value{Obj: d}
}

// importDigest sends a digest in one piece. A compressed one has fewer centroids than its compression, so even the
// largest is hardly longer than a part of another type.
func importDigest(in *rdb.Reader, key string, to datatype.Sink) error {
	d := readRDB(in, 0, store.ByRedisRules).Obj.(*digest)
	if in.Err() != nil {
		return in.Err()
	}
	w := rdb.NewPayload()
	w.Type(d.RDBType())
	d.WriteRDB(w)
	return to.Send(datatype.Args("RESTORE", key, int64(0), w.Payload(), "REPLACE"))
}
