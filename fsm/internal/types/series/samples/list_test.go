package samples

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/fsm/store"
)

func collect(l *List, span Span, order Order) (all []Sample) {
	for batch := range l.Batches(span, order) {
		all = append(all, batch...)
	}
	return all
}

func payloadOf(l *List) []byte {
	w := rdb.NewPayload()
	l.WriteRDB(w)
	return w.Payload()
}

func checkReload(t *testing.T, l *List) {
	t.Helper()
	payload, loaded, moved := payloadOf(l), List{Format: l.Format}, List{Format: l.Format}
	if r, _ := rdb.OpenPayload(payload); !loaded.ReadRDB(r) || r.Err() != nil {
		t.Fatalf("the list does not load: %v", r.Err())
	}
	for c := range l.Chunks(Always, Ascending) {
		moved.ReadChunk(&store.Decoder{Rest: c.AppendTo(nil)})
	}
	for _, again := range []*List{&loaded, &moved} {
		if !bytes.Equal(payloadOf(again), payload) || again.Bytes() != l.Bytes() {
			t.Fatal("a loaded list differs")
		}
	}
}

func TestListEqualsASlice(t *testing.T) {
	for seed := range uint64(24) {
		rng := rand.New(rand.NewPCG(seed, 1))
		l, scale := List{Format: Format{ChunkBytes: 48 << (seed % 4), Plain: seed%3 == 0}}, int64(1)<<(seed*2)
		var model, heldModel []Sample
		var held List
		for step := range int64(500) {
			span := Span{rng.Int64N((step + 1) * scale), rng.Int64N((step + 1) * scale)}
			times := []int64{span.From, step * scale, step * scale, l.Last().Time}
			s := Sample{times[rng.IntN(4)], []float64{1, float64(rng.IntN(9)), rng.NormFloat64()}[rng.IntN(3)]}
			switch rng.IntN(40) {
			case 0:
				l.Delete(span)
				model = slices.DeleteFunc(model, func(s Sample) bool { return span.Has(s.Time) })
			case 1:
				checkReload(t, &l)
				held, heldModel = l, slices.Clone(model)
				l = held.Clone()
			case 2, 3, 4, 5, 6, 7:
				l.Bookmark(span.From)
				if n, _ := l.KnownSince(span.From, l.Len()); n != len(collect(&l, Span{span.From, Always.To}, Ascending)) {
					t.Fatalf("seed %d, step %d: %d samples are known after the bookmark", seed, step, n)
				}
			default:
				l.Put(s)
				from, to := Span{s.Time, s.Time}.indexes(model)
				model = slices.Replace(model, from, to, s)
			}
			want := slices.DeleteFunc(slices.Clone(model), func(s Sample) bool { return !span.Has(s.Time) })
			expired, _ := search(model, span.From)
			if n, _ := l.KnownSince(span.From, l.Len()); n > len(model)-expired {
				t.Fatalf("seed %d, step %d: %d samples are known, of %d", seed, step, n, len(model)-expired)
			}
			backward := collect(&l, span, Descending)
			slices.Reverse(backward)
			if l.Len() != len(model) || !slices.Equal(collect(&l, span, Ascending), want) || !slices.Equal(backward, want) {
				t.Fatalf("seed %d, step %d: %v, want %v", seed, step, backward, want)
			}
			if !slices.Equal(collect(&held, Always, Ascending), heldModel) {
				t.Fatalf("seed %d, step %d: a clone has changed its original", seed, step)
			}
		}
	}
}

func TestALargeChunkOfRedisIsCut(t *testing.T) {
	want := []Sample{{}}
	c := Chunk{words: make([]uint64, 20_000), end: cursorAt(want[0]), count: 5000}
	for i := 1; i < c.count; i++ {
		var code code
		at := uint(c.end.at)
		want = append(want, Sample{int64(i * i), 1 / float64(i)})
		c.end.encode(want[i], &code)
		code.write(c.words, at)
	}
	var l List
	r, _ := rdb.OpenPayload(payloadOf(&List{tail: c}))
	if !l.ReadRDB(r) || l.ChunkCount() < 9 || !slices.Equal(collect(&l, Always, Ascending), want) {
		t.Errorf("%d samples in %d chunks", l.Len(), l.ChunkCount())
	}
}

// Whatever is accepted must take further samples, and load again.
func FuzzChunks(f *testing.F) {
	for _, plain := range []bool{false, true} {
		l := List{Format: Format{ChunkBytes: 48, Plain: plain}}
		for i := range int64(9) {
			l.Append(Sample{1 << (7 * i), 1 / float64(i)})
		}
		f.Add(payloadOf(&l), plain)
		f.Add(l.tail.AppendTo(nil), plain)
	}
	f.Fuzz(func(t *testing.T, data []byte, plain bool) {
		l := List{Format: Format{ChunkBytes: 48, Plain: plain}}
		if r, ok := rdb.OpenPayload([]byte(rdbtest.Seal(bytes.Clone(data), rdb.VersionWritten))); ok {
			l.ReadRDB(r)
		}
		l.ReadChunk(&store.Decoder{Rest: data})
		for _, s := range []Sample{{l.Last().Time, 3}, {math.MaxInt64, 0.1}, {5, 7}} {
			l.Put(s)
			checkReload(t, &l)
			if !slices.Contains(collect(&l, Always, Ascending), s) {
				t.Fatalf("%v is lost", s)
			}
		}
	})
}
