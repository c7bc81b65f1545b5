package rdb

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestChecksum(t *testing.T) {
	for _, s := range []string{"123456789", "", "1234567", "12345678", strings.Repeat("ab", 1000)} {
		slow := uint64(0)
		for i := range len(s) {
			slow = crcTables[0][byte(slow)^s[i]] ^ slow>>8
		}
		if got := CRC64(0, []byte(s)); got != slow {
			t.Errorf("%.20q: %x, one by one %x", s, got, slow)
		}
	}
	if got := CRC64(0, []byte("123456789")); got != 0xe9c6d914c4b8d9ca { // the check value of CRC-64/REDIS
		t.Errorf("%x", got)
	}
}

// texts returns strings of many lengths, from highly repetitive to random.
func texts(rng *rand.Rand) []string {
	out := []string{"", "a", strings.Repeat("a", 21), strings.Repeat("\x00", 300000)}
	for _, letters := range []int{1, 2, 4, 256} {
		for n := 1; n < 300000; n = n*3 + rng.IntN(5) {
			b := make([]byte, n)
			for i := range b {
				b[i] = byte(rng.IntN(letters))
			}
			out = append(out, string(b), string(b)+string(b[:n/2]))
		}
	}
	return out
}

func TestLZFRoundTrip(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	p, packed := new(compressor), 0
	p.base = math.MaxUint32 - 100000 // Make the base wrap around during the test.
	for _, s := range texts(rng) {
		b, ok := p.compress(s)
		if !ok {
			continue
		}
		packed++
		u := decompressor{src: b}
		u.run(len(s))
		if u.bad || string(u.out) != s || len(b) > len(s)-4 {
			t.Fatalf("a text of %d bytes comes back as one of %d, bad: %t", len(s), len(u.out), u.bad)
		}
	}
	if packed < 30 {
		t.Errorf("only %d texts were packed", packed)
	}
}

// TestStringRoundTrip round-trips short and long strings through readers that split the input in different ways.
func TestStringRoundTrip(t *testing.T) {
	all := texts(rand.New(rand.NewPCG(3, 4)))
	for _, compress := range []bool{false, true} {
		var b bytes.Buffer
		w := NewWriter(&b)
		w.compress = compress
		for _, s := range all {
			w.Key(s[:min(len(s), 100)], String, 0)
			w.String(s)
		}
		if _, err := w.Close(); err != nil {
			t.Fatal(err)
		}
		for name, src := range map[string]io.Reader{
			"whole": bytes.NewReader(b.Bytes()), "halves": iotest.HalfReader(bytes.NewReader(b.Bytes())),
			"with the end": iotest.DataErrReader(bytes.NewReader(b.Bytes())),
		} {
			r, err := NewReader(src)
			testenv.Must(t, err)
			for _, s := range all {
				rec, err := r.Next()
				if err != nil || rec.Op != Key || string(rec.Name) != s[:min(len(s), 100)] {
					t.Fatalf("%s: %+v %v", name, rec, err)
				}
				got, size, pieces := r.String()
				if pieces != nil {
					for piece := range pieces {
						got = append(got, piece...)
					}
				}
				if string(got) != s || size != len(s) {
					t.Fatalf("%s: a text of %d bytes comes as %d of %d", name, len(s), len(got), size)
				}
			}
			if rec, err := r.Next(); err != nil || rec.Op != End || !rec.HasChecksum || !r.AtEnd() {
				t.Fatalf("%s: the end is %+v %v", name, rec, err)
			}
		}
	}
}

func TestSparse(t *testing.T) {
	for _, parts := range [][]int{{300000, 1}, {1, 3}, {2, 0, 5, 7}, {3, 40, 9, 1, 264, 32, 265, 33, 266, 1, 267, 1, 268, 70000, 12, 0}, {0, 5}} {
		var want []byte
		for i, n := range parts {
			want = append(want, bytes.Repeat([]byte{byte(i % 2)}, n)...)
		}
		w := NewPayload()
		w.Type(String)
		w.Sparse(len(want), func(yield func(int, []byte) bool) {
			for i := 0; i < len(parts) && yield(parts[i], bytes.Repeat([]byte{1}, parts[i+1])); i += 2 {
			}
		})
		r, ok := OpenPayload(w.Payload())
		if !ok {
			t.Fatal("the payload is refused")
		}
		_, err := r.Value()
		if got := r.text(); err != nil || r.Err() != nil || !bytes.Equal(got, want) || !r.AtEnd() {
			t.Errorf("%v: %v %v, %d bytes, want %d", parts, err, r.Err(), len(got), len(want))
		}
	}
}

func TestListpackElements(t *testing.T) {
	var all []string
	for _, n := range []int64{0, 12, 13, 127, 128, -1, -4096, 4095, 4096, -4097, 32767, -32768, 32768, 1<<23 - 1, 1 << 23, -1 << 23, -1<<23 - 1, math.MaxInt32, math.MinInt32, 1 << 31, math.MaxInt64, math.MinInt64} {
		all = append(all, fmt.Sprint(n))
	}
	for _, n := range []int{0, 1, 63, 64, 126, 127, 4095, 4096, 16380, 16381, 20000, 1<<21 - 10, 1 << 21} {
		all = append(all, strings.Repeat("x", n))
	}
	b := appendPackHead(nil)
	for _, s := range all {
		from := len(b)
		b = appendPackText(b, s)
		if got := packTextBytes([]byte(s)); got != len(b)-from {
			t.Errorf("%.20q of %d bytes: it takes %d, and %d are said", s, len(s), len(b)-from, got)
		}
	}
	p := new(pack).openListpack(endPack(b, len(all)))
	for _, s := range all {
		if !p.more() || string(p.next()) != s {
			t.Fatalf("%.20q of %d bytes comes back as something else", s, len(s))
		}
	}
	if p.more() || p.bad {
		t.Error("there is no end")
	}
}

func TestClaimedLengthsDoNotAllocate(t *testing.T) {
	big := []byte{0x81, 0, 0, 0, 0, 0x1f, 0, 0, 0}
	for _, typ := range []Type{String, List, Set, Zset, Hash, HashListpack, ListListpacks, Stream, HashFields} {
		file := append([]byte("REDIS0010"), byte(typ), 1, 'k')
		for range 8 {
			file = append(file, big...)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r, err := NewReader(bytes.NewReader(file))
		testenv.Must(t, err)
		_, err = r.Next()
		if err == nil {
			readAll(r)
			err = r.Err()
		}
		runtime.ReadMemStats(&after)
		if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "at offset ") {
			t.Errorf("type %d: %v", typ, err)
		}
		if n := after.TotalAlloc - before.TotalAlloc; n > 1<<20 {
			t.Errorf("type %d: %d bytes of memory for %d", typ, n, len(file))
		}
	}
}

// readAll reads and discards the next value.
func readAll(r *Reader) (n int) {
	switch r.Type().Kind() {
	case KindString:
		whole, _, pieces := r.String()
		if pieces == nil {
			return len(whole)
		}
		for piece := range pieces {
			n += len(piece)
		}
	case KindList, KindSet:
		for elem := range r.Elements() {
			n += len(elem)
		}
	case KindHash:
		for f := range r.Fields() {
			n += len(f.Name) + len(f.Value)
		}
	case KindZset:
		for member := range r.Scores() {
			n += len(member)
		}
	case KindStream:
		s := r.Stream()
		for node := range s.Nodes {
			for e := range node.Entries {
				n += len(e.Fields)
			}
		}
		s.Tail()
		for g := range s.Groups {
			for c := range g.Consumers {
				n += len(slices.Collect(c.Pending))
			}
		}
	}
	return n
}

func TestUnknown(t *testing.T) {
	for file, want := range map[string]string{
		"REDIS0017\x40\x01k\x00":              "a value of a type, which a newer server has written (REDIS, version 17)",
		"VALKEY081\x18\x01k\x00":              "(VALKEY, version 81)",
		"VALKEY080\x17\x01k\x00":              "(VALKEY, version 80)",
		"VALKEY081\xf2*1":                     "writes between its keys",
		"VALKEY081\xf1\x00":                   "opcode 241",
		"VALKEY080\xf3\x00":                   "slots were on their way",
		"REDIS0015\x21\x01k":                  "a value of a type",
		"REDIS0014\x1d\x01k":                  "a value of a type",
		"VALKEY080\xf2\x00":                   "opcode 242",
		"VCS\x01\x01\x00\x01\x04\x22\x4d\x18": "set rdbcompression to yes",
		"REDIS0010\xf6\x00":                   "opcode 246",
		"REDIS0010\x07\x01k\x81\x39\x2c\x8a\xff\xff\xff\xf4\x00": "a value of the module type ",
	} {
		r, err := NewReader(strings.NewReader(file))
		if err == nil {
			_, err = r.Next()
		}
		if !errors.Is(err, ErrUnknown) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", file, err)
		}
	}
}

func TestModuleDataIsSkipped(t *testing.T) {
	file := "REDIS0004\xf7\x81\x00\x00\x00\x00\x00\x00\x00\x01\x02\x01\x01\x05\x03\x00\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00\x00\x05\x02ab\x00" +
		"\xf8\x07\xf9\x63\xfd\x10\x00\x00\x00\x00\x01k\x01v\xff"
	r, err := NewReader(strings.NewReader(file))
	testenv.Must(t, err)
	got, err := r.Next()
	want := Record{Op: Key, Name: []byte("k"), Deadline: 16000, Idle: 7, Frequency: 99}
	if !reflect.DeepEqual(got, want) || err != nil {
		t.Errorf("%+v %v", got, err)
	}
	if n := readAll(r); n != 1 {
		t.Errorf("a value of %d bytes", n)
	}
	if end, err := r.Next(); err != nil || end.Op != End || end.HasChecksum || !r.AtEnd() {
		t.Errorf("%+v %v", end, err)
	}
}

func BenchmarkCodec(b *testing.B) {
	value := strings.Repeat("x1y2z", 20)
	fields, elements := make([]string, 100000), make([][]byte, 100000)
	for i := range fields {
		fields[i] = fmt.Sprintf("field:%06d", i)
		elements[i] = []byte(fields[i])
	}
	pairs := func(yield func(string, string) bool) {
		for i, f := range fields {
			if !yield(f, fields[len(fields)-1-i]) {
				return
			}
		}
	}
	scores := func(yield func(string, float64) bool) {
		for i, f := range fields {
			if !yield(f, float64(i)) {
				return
			}
		}
	}
	for name, write := range map[string]func(w *Writer){
		"strings": func(w *Writer) {
			for _, f := range fields {
				w.Key(f, String, 1<<40)
				w.String(value)
			}
		},
		"hash": func(w *Writer) { w.Key("k", Hash, 0); w.Hash(len(fields), pairs) },
		"list": func(w *Writer) {
			w.Key("k", ListListpacks, 0)
			w.List(slices.Values(elements))
		},
		"zset": func(w *Writer) { w.Key("k", Zset, 0); w.Zset(len(fields), scores) },
		"small hashes": func(w *Writer) {
			for i := 0; i+20 < len(fields); i += 20 {
				w.Key(fields[i], HashListpack, 0)
				w.HashPack(func(yield func(string, string) bool) {
					for j := i; j < i+20 && yield(fields[j], fields[j+1]); j += 2 {
					}
				})
			}
		},
	} {
		var file bytes.Buffer
		w := NewWriter(&file)
		write(w)
		if _, err := w.Close(); err != nil {
			b.Fatal(err)
		}
		b.Run("write/"+name, func(b *testing.B) {
			b.SetBytes(int64(file.Len()))
			for b.Loop() {
				w := NewWriter(io.Discard)
				write(w)
				_, _ = w.Close()
			}
		})
		b.Run("read/"+name, func(b *testing.B) {
			b.SetBytes(int64(file.Len()))
			b.ReportAllocs()
			for b.Loop() {
				r, _ := NewReader(bytes.NewReader(file.Bytes()))
				for rec, err := r.Next(); rec.Op != End; rec, err = r.Next() {
					testenv.Must(b, err)
					readAll(r)
				}
			}
		})
	}
}
