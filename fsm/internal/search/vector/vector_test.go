package vector

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"unsafe"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cow"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type fixture struct {
	*Field
	gen cow.Gen
	rnd *rand.Rand
	mix [][]float32
	// offset is added to every element.
	offset float32
	saved  []byte
}

func newFixture(metric Metric, dim int) *fixture {
	p := &Params{HNSW: true, Metric: metric, Dim: dim, M: 8, EFConstruction: 40, EFRuntime: 30, Epsilon: 0.01}
	f := &fixture{Field: NewField(p), gen: 1, rnd: rand.New(rand.NewPCG(1, 2)), mix: make([][]float32, 6)}
	for i := range f.mix {
		for range dim {
			f.mix[i] = append(f.mix[i], float32(f.rnd.NormFloat64()))
		}
	}
	return f
}

// draw returns a point of a space with few dimensions, as embeddings are.
func (f *fixture) draw() *Vector {
	elements := make([]float32, f.params.Dim)
	for _, axis := range f.mix {
		x := float32(f.rnd.NormFloat64())
		for i := range elements {
			elements[i] += x * axis[i]
		}
	}
	for i := range elements {
		elements[i] += f.offset
	}
	return f.share(elements)
}

// share returns a vector as that of a hash.
func (f *fixture) share(elements []float32) *Vector {
	blob, _ := binary.Append(nil, binary.LittleEndian, elements)
	return f.params.NewSharing(elements, string(blob))
}

func (f *fixture) nextJob() *Job {
	defer func() { f.gen++ }()
	return f.NextJob(f.gen, func() io.ReadCloser { return io.NopCloser(bytes.NewReader(f.saved)) })
}

func (f *fixture) link() {
	for j := f.nextJob(); j != nil; j = f.nextJob() {
		j.Run(func() {})
		j.Finish(f.gen)
	}
}

func searchFor(v *Vector, accept func(uint32) bool, steps *int) *Search {
	return &Search{Vector: v, Accept: accept, Before: cmp.Compare[uint32], Spend: func(n int) { *steps += n }}
}

// checkRecall compares searches in the graph with exact ones.
func (f *fixture) checkRecall(t *testing.T, field *Field, accept func(uint32) bool) (saved bool) {
	t.Helper()
	var found, wanted, graphSteps, exactSteps int
	for range 30 {
		s := searchFor(f.draw(), accept, &graphSteps)
		exact := searchFor(s.Vector, accept, &exactSteps)
		exact.Exact = true
		want := field.Nearest(exact, 10)
		for _, got := range [][]Hit{field.Nearest(s, 10), field.Within(s, float64(want[9].Distance))} {
			for _, h := range got {
				if !accept(h.Doc) || !field.docs.Has(h.Doc) {
					t.Fatalf("document %d must not be a hit", h.Doc)
				}
				if slices.Contains(want, h) {
					found++
				}
			}
			wanted += len(want)
		}
		field.Within(exact, 0)
	}
	if found*100 < wanted*95 || found > wanted {
		t.Fatalf("found %d of %d", found, wanted)
	}
	return graphSteps < exactSteps
}

func TestRecallSurvivesChanges(t *testing.T) {
	const docs = 2000
	all, even := func(uint32) bool { return true }, func(doc uint32) bool { return doc%2 == 0 }
	for _, f := range []*fixture{newFixture(L2, 12), newFixture(Cosine, 64), newFixture(L2, 64)} {
		for doc := range uint32(docs) {
			f.Set(f.gen, doc, []*Vector{f.draw()})
		}
		f.link()
		if !f.checkRecall(t, f.Field, all) {
			t.Fatal("the graph saves no work")
		}
		f.checkRecall(t, f.Field, even)
		frozen := *f.Field
		f.gen++
		for range 20 { // Each round changes documents while a job runs.
			j := f.nextJob()
			for range docs / 20 {
				f.Set(f.gen, f.rnd.Uint32N(docs), []*Vector{f.draw(), f.draw()}[:f.rnd.IntN(3)])
			}
			if j != nil {
				j.Run(func() {})
				j.Finish(f.gen)
			}
			if f.rnd.IntN(2) == 0 {
				f.link()
			}
		}
		f.checkRecall(t, f.Field, all)
		f.checkRecall(t, &frozen, all)
		for doc := range uint32(docs) {
			f.Set(f.gen, doc, nil)
		}
		f.link()
		if f.Memory(0).Bytes != 0 {
			t.Fatalf("an empty field takes %d bytes", f.Memory(0).Bytes)
		}
	}
}

func TestCopiesOfOneVectorHideNoOthers(t *testing.T) {
	f := newFixture(L2, 12)
	for doc := range uint32(3000) {
		v := f.draw()
		if doc < 1000 {
			v = f.params.New(make([]float32, 12))
		}
		f.Set(f.gen, doc, []*Vector{v})
	}
	f.link()
	f.checkRecall(t, f.Field, func(uint32) bool { return true })
}

func (f *fixture) fill(docs uint32) {
	for doc := range docs {
		f.Set(f.gen, doc, []*Vector{f.draw()})
	}
	f.link()
}

func acceptAll(uint32) bool { return true }

func TestVectorsThatCodesCannotTellApartAreFound(t *testing.T) {
	f := newFixture(L2, 64)
	f.offset = 10_000
	f.fill(1500)
	f.checkRecall(t, f.Field, acceptAll)
}

func TestSharedAndCopiedVectorsHaveTheSameDistances(t *testing.T) {
	for _, metric := range []Metric{L2, IP, Cosine} {
		for _, size := range []float32{0, 1e-30, 1, 1e12} {
			f := newFixture(metric, 64)
			elements, query := slices.Clone(f.mix[0]), f.params.New(f.mix[1])
			for i := range elements {
				elements[i] *= size
			}
			shared, copied := f.params.distance(query, f.share(elements)), f.params.distance(query, f.params.New(elements))
			if !(math.Abs(float64(shared-copied)) <= 1e-6*max(1, math.Abs(float64(copied)))) {
				t.Errorf("%s, size %v: %v and %v", MetricNames[metric], size, shared, copied)
			}
		}
	}
}

func TestRewrittenDocumentFreesItsOldValue(t *testing.T) {
	f := newFixture(Cosine, 64)
	first, second := f.share(f.mix[0]), f.share(f.mix[0])
	f.Set(f.gen, 1, []*Vector{first})
	f.Set(f.gen, 1, []*Vector{second})
	if kept := f.byDoc.Get(1)[0]; kept != first || !kept.shared || kept.exact.Load() != second.exact.Load() {
		t.Error("the vector was replaced, or still refers to the old value")
	}
}

// restart returns a field with new copies of the vectors, under other numbers, of which none is linked.
func (f *fixture) restart(saved []byte) *fixture {
	next := *f
	next.Field, next.saved = NewField(f.params), saved
	for doc := range f.docs.All {
		var vectors []*Vector
		for _, v := range f.byDoc.Get(doc) {
			vectors = append(vectors, f.share(f.params.elements(v)))
		}
		next.Set(next.gen, doc^1, vectors)
	}
	return &next
}

func (f *fixture) save(t *testing.T) []byte {
	var b bytes.Buffer
	testenv.Must(t, f.Graph().Save(&b))
	return b.Bytes()
}

// load runs the first job, and change while that runs.
func (f *fixture) load(change func()) {
	j := f.nextJob()
	change()
	j.Run(func() {})
	j.Finish(f.gen)
}

func TestSavedGraphIsUsedAsFarAsItFits(t *testing.T) {
	const docs = 1500
	f := newFixture(Cosine, 64)
	f.fill(docs)
	twin := f.params.elements(f.draw())
	for doc := range uint32(200) { // dead nodes, twins, and documents with two vectors
		vectors := []*Vector{f.draw()}
		if doc%20 == 0 {
			vectors = append(vectors, f.share(twin))
		}
		f.Set(f.gen, doc, vectors)
	}
	f.link()
	saved, waiting := f.save(t), f.unlinked.Len()

	same := f.restart(saved)
	same.load(func() {})
	if same.unlinked.Len() > waiting {
		t.Errorf("%d documents are not linked, and %d were not", same.unlinked.Len(), waiting)
	}
	same.checkRecall(t, same.Field, acceptAll)

	later := f.restart(saved)
	change := func() {
		for range docs / 10 {
			later.Set(later.gen, later.rnd.Uint32N(docs+50), []*Vector{later.draw(), later.draw()}[:later.rnd.IntN(3)])
		}
	}
	change()
	later.load(change)
	if n := later.unlinked.Len(); n > waiting+docs/5 {
		t.Errorf("%d documents are not linked", n)
	}
	later.checkRecall(t, later.Field, acceptAll)
	later.link()
	later.checkRecall(t, later.Field, acceptAll)
	for doc := range uint32(docs + 50) {
		later.Set(later.gen, doc, nil)
	}
	later.link()
	if left := later.Memory(0).Bytes; left != 0 {
		t.Errorf("an empty field takes %d bytes", left)
	}
}

func TestDamagedGraphIsIgnored(t *testing.T) {
	f := newFixture(L2, 12)
	f.fill(200)
	saved := f.save(t)
	for round := range 150 {
		damaged, at := slices.Clone(saved), f.rnd.IntN(len(saved))
		damaged[at] ^= 1 << f.rnd.IntN(8)
		resealed := round%3 == 2
		if body := damaged[:len(damaged)-4]; resealed { // Even a wrong graph with a right checksum must do no harm.
			damaged = binary.LittleEndian.AppendUint32(body, crc32.Checksum(body, castagnoli))
		} else if round%3 == 1 {
			damaged = saved[:at]
		}
		next := f.restart(damaged)
		next.load(func() {})
		if !resealed && next.graph.size != 0 {
			t.Fatalf("round %d: damage at byte %d went unnoticed", round, at)
		}
		if hits := next.fromGraph(searchFor(f.draw(), acceptAll, new(int)), 10, 10); next.graph.size > 0 && len(hits) == 0 {
			t.Fatalf("round %d: the graph finds nothing", round)
		}
	}
}

func TestDecode(t *testing.T) {
	for typ, blob := range map[Type][]byte{
		Float32:  {0, 0, 0x80, 0x3f, 0, 0, 0, 0xc0},
		Float64:  binary.LittleEndian.AppendUint64([]byte{0, 0, 0, 0, 0, 0, 0xf0, 0x3f}, math.Float64bits(-2)),
		Float16:  {0, 0x3c, 0, 0xc0},
		BFloat16: {0x80, 0x3f, 0, 0xc0},
		Int8:     {1, 0xfe},
	} {
		p := Params{Type: typ, Dim: 2}
		if got := p.Decode(nil, blob); p.BlobBytes() != len(blob) || !slices.Equal(got, []float32{1, -2}) {
			t.Errorf("%s: %v", TypeNames[typ], got)
		}
	}
	if CheckFinite([]float32{fromFloat16(0x7e00)}) == nil || CheckFinite([]float32{Narrow(1e300)}) == nil {
		t.Error("NaN or an infinity passed")
	}
}

func TestNodeIsSmall(t *testing.T) {
	if size := unsafe.Sizeof(node{}); size >= 64 {
		t.Errorf("a node takes %d bytes; see its comment", size)
	}
}
