package archive_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// FuzzDamagedObject overwrites, cuts or replaces one object of the recorded archive. A replay must then fail with an
// error that names the damage, or arrive at the state that the whole archive gives.
func FuzzDamagedObject(f *testing.F) {
	keys, err := archive.ReadIdentities("testdata/key.txt")
	testenv.Must(f, err)
	whole := &s3test.Memory{}
	for line := range strings.Lines(testenv.ReadText(f, "testdata/v1/names")) {
		file, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		testenv.Must(f, whole.Put(f.Context(), name, testenv.ReadFile(f, "testdata/v1/"+file)))
	}
	names := whole.Names("")
	all, err := archive.Load(f.Context(), whole)
	testenv.Must(f, err)
	timeline := all.Clusters[0].Shards[0].Timelines[0]
	for i := range uint8(len(names)) {
		f.Add(i, i, uint16(i)*13, []byte{0xff})
	}
	f.Fuzz(func(t *testing.T, object, how uint8, offset uint16, patch []byte) {
		store, name := whole.Clone(), names[int(object)%len(names)]
		store.Edit(name, func(data []byte) []byte {
			data = slices.Clone(data)
			switch at := int(offset) % len(data); how % 3 {
			case 0:
				copy(data[at:], patch)
			case 1:
				data = append(data[:at], patch...)
			case 2:
				data, _ = whole.Get(t.Context(), names[at%len(names)])
			}
			return data
		})
		var targets []archive.Target // the last moment that each base serves
		for _, b := range timeline.Bases[1:] {
			targets = append(targets, archive.Through(b.Index-1))
		}
		for _, to := range append(targets, archive.Target{}) {
			got, _, err := archive.Reader{Store: store, Keys: keys}.Replay(t.Context(), timeline, to, archive.Options{})
			if err != nil {
				if !errors.Is(err, archive.ErrDamaged) || !strings.Contains(err.Error(), name) {
					t.Errorf("%s: the error does not name the damage of %s: %v", to, name, err)
				}
				continue
			}
			want, _, err := archive.Reader{Store: whole, Keys: keys}.Replay(t.Context(), timeline, to, archive.Options{})
			testenv.Must(t, err)
			if got.Digest() != want.Digest() {
				t.Errorf("%s: damage in %s has led to other data", to, name)
			}
		}
	})
}

// FuzzForgedArchive builds archives whose checksums are right, but whose names, block headers and records are whatever
// the input says, as a faulty writer might leave them. Reading them must end without a panic, and yield entries in
// order.
func FuzzForgedArchive(f *testing.F) {
	g := newForger(f)
	rng := rand.NewChaCha8([32]byte{})
	for range testenv.Size(60, 2000) {
		seed := make([]byte, 200)
		_, _ = rng.Read(seed)
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		r := archive.Reader{Store: g.forge(t, input)}
		all, err := archive.Load(t.Context(), r.Store)
		testenv.Must(t, err)
		for _, c := range all.Clusters {
			for _, s := range c.Shards {
				_, _ = s.Timeline("", archive.Target{Time: 1})
				for range r.Check(t.Context(), s.Contents()) {
				}
				for _, timeline := range s.Timelines {
					readForged(t, r, timeline)
				}
			}
		}
	})
}

func readForged(t *testing.T, r archive.Reader, timeline *archive.Timeline) {
	for _, stretch := range timeline.Stretches() {
		next := stretch[0]
		for e, err := range r.Entries(t.Context(), timeline, archive.Point{Index: next - 1}) {
			if err != nil {
				break
			}
			if e.Index != next || e.Index > stretch[1] {
				t.Fatalf("entry %d comes in the place of %d, in the stretch %v", e.Index, next, stretch)
			}
			next++
		}
	}
	targets := []archive.Target{{}, {Time: timeline.End.Time}}
	for _, p := range timeline.Points() {
		targets = append(targets, archive.Through(p.Index), archive.Target{Before: archive.Position{Index: p.Index, Command: 2}})
	}
	for _, to := range targets {
		m, at, err := r.Replay(t.Context(), timeline, to, archive.Options{OnDigest: func(archive.Digest) {}})
		switch {
		case err != nil:
			_ = err.Error()
		case m.Index() != at.Index, to.Before.Index != 0 && to.Before.Command == 0 && at.Index != to.Before.Index-1:
			t.Fatalf("the replay to %s claims entry %d, and has applied %d", to, at.Index, m.Index())
		}
	}
}

// forger makes the objects of an archive from a short log, by docs/internals/FORMATS.md and without package archive's
// writer.
type forger struct {
	entries   []archive.Entry // by index
	snapshots [][]byte        // likewise
	zstd      *zstd.Encoder
	input     []byte
}

const forgedEntries = 12

func newForger(t testing.TB) *forger {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	testenv.Must(t, err)
	g := &forger{entries: make([]archive.Entry, 1), snapshots: make([][]byte, 1), zstd: z}
	n := archivetest.NewNode(clusterID)
	for index := uint64(1); index < forgedEntries; index++ {
		n.Do("INCR n", "RPUSH list x")
		e, err := n.Entry(index)
		testenv.Must(t, err)
		var snapshot bytes.Buffer
		_, err = n.Copy(index).Machine.Snapshot().WriteTo(&snapshot)
		testenv.Must(t, err)
		g.entries, g.snapshots = append(g.entries, e), append(g.snapshots, snapshot.Bytes())
	}
	return g
}

// below takes a choice from the input. It is 0 once that has run out.
func (g *forger) below(n int) uint64 {
	if len(g.input) == 0 {
		return 0
	}
	b := g.input[0]
	g.input = g.input[1:]
	return uint64(int(b) % n)
}

// mostly returns the right number, and now and then a wrong one.
func (g *forger) mostly(right uint64) uint64 {
	wrong := []uint64{0, right - 1, right + 1, math.MaxInt64, math.MaxUint64 - 1, math.MaxUint64}
	if i := g.below(128); i > 0 && int(i) <= len(wrong) {
		return wrong[i-1]
	}
	return right
}

// spoil returns content, now and then with some of it overwritten or cut off.
func (g *forger) spoil(content []byte) []byte {
	if g.below(8) != 1 || len(content) == 0 {
		return content
	}
	content = slices.Clone(content)
	at := int(g.below(256)) * len(content) / 256
	n := copy(content[at:], g.input[:min(int(g.below(12)), len(g.input))])
	if n == 0 {
		return content[:at]
	}
	return content
}

func (g *forger) entry(index uint64) archive.Entry { return g.entries[index%forgedEntries] }

func (g *forger) point(index uint64) (time, mark uint64) {
	return g.mostly(uint64(g.entry(index).Time())), g.mostly(g.entry(index).Mark())
}

func (g *forger) forge(t *testing.T, input []byte) *s3test.Memory {
	g.input = input[:min(len(input), 1000)]
	store := &s3test.Memory{}
	for run := uint64(1); len(g.input) > 0; run++ {
		join := g.mostly(g.below(forgedEntries))
		time, mark := g.point(join)
		folder := fmt.Sprintf("v1/%s/%013d-r%d-t%d-first-%[1]s-%[5]d-0-r%d-%d-%d-%x/",
			clusterID, g.mostly(time+g.below(2)), run, g.below(2), g.below(2), g.below(4), join, time, mark)
		for range 1 + g.below(6) {
			name, object := g.object()
			testenv.Must(t, store.Put(t.Context(), folder+name, object))
		}
	}
	return store
}

func (g *forger) object() (name string, object []byte) {
	first := g.mostly(1 + g.below(forgedEntries-1))
	time, mark := g.point(first)
	if g.below(3) == 0 {
		name = fmt.Sprintf("%016d-%d-%x-%06d-%d.base", first, time, mark, g.mostly(1), g.mostly(1))
		return name, g.appendBlock(nil, 0, first, mark, g.snapshots[first%forgedEntries])
	}
	next := first
	for range 1 + g.below(3) {
		var records []byte
		from := next
		for range 1 + g.below(3) {
			e := g.entry(next)
			records = binary.AppendUvarint(append(records, byte(g.mostly(uint64(e.Type)))), e.Term)
			records = append(binary.AppendUvarint(records, g.mostly(uint64(len(e.Data)))), e.Data...)
			next++
		}
		object = g.appendBlock(object, from, next-1, g.entry(from-1).Mark(), records)
	}
	lastTime, lastMark := g.point(next - 1)
	return fmt.Sprintf("%016d-%016d-%d-%d-%x.seg", first, g.mostly(next-1), time, lastTime, lastMark), object
}

func (g *forger) appendBlock(object []byte, first, last, mark uint64, content []byte) []byte {
	payload := g.spoil(g.zstd.EncodeAll(g.spoil(content), nil))
	header := []byte{'R', 'D', 'A', 'R', byte(g.mostly(1)), byte(g.mostly(0)), 0, 0}
	for _, n := range []uint64{first, last, mark} {
		header = binary.LittleEndian.AppendUint64(header, g.mostly(n))
	}
	header = binary.LittleEndian.AppendUint32(header, uint32(len(payload)))
	sum := crc32.Checksum(slices.Concat(header, payload), crc32.MakeTable(crc32.Castagnoli))
	return slices.Concat(object, binary.LittleEndian.AppendUint32(header, sum), payload)
}
