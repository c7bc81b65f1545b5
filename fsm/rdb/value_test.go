package rdb_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
)

// read opens a payload and reads its value.
func read(payload []byte) (*rdbtest.Value, error) {
	r, ok := rdb.OpenPayload(payload)
	if !ok {
		return nil, errors.New("the payload is refused")
	}
	if _, err := r.Value(); err != nil {
		return nil, err
	}
	v := rdbtest.Read(r)
	return v, r.Err()
}

func write(v *rdbtest.Value) []byte {
	w := rdb.NewPayload()
	w.Type(v.Written())
	v.Write(w)
	return w.Payload()
}

func TestOldAndNewEncodings(t *testing.T) {
	long := strings.Repeat("abcdefghijklmnopqrstuvwxyz", 12)[:300]
	list := []string{"a", "7", "-3", "300", "-40000", "10000000", "10000000000", long, "z", ""}
	pairs := []string{"f", "v", "12", "13", "g", long}
	want := map[string]string{
		"a list of texts":                  fmt.Sprintf("%q", []string{"a", "5", ""}),
		"a set of texts":                   fmt.Sprintf("%q", []string{"a", "5"}),
		"a sorted set with scores as text": fmt.Sprintf("%q [1.5 +Inf -Inf 7]", []string{"a", "b", "c", "d"}),
		"a hash of texts":                  fmt.Sprintf("%q", []string{"f", "256"}),
		"a zipmap":                         fmt.Sprintf("%q", []string{"f", "vw", "gh", "x"}),
		"a ziplist":                        fmt.Sprintf("%q", list),
		"a sorted set in a ziplist":        fmt.Sprintf("%q [-1 1.5 300]", []string{"a", "b", "c"}),
		"a hash in a ziplist":              fmt.Sprintf("%q", pairs),
		"a list of ziplists":               fmt.Sprintf("%q", append(slices.Clone(list), pairs...)),
		"a stream of Redis 5": "[] 5-1[f 1] 5-2[f 7]x 5-3[g x] last {6 0} first {0 0} deleted {0 0} added 0 old true" +
			" group g {5 1} -1 bob 1103823438081 1103823438081 [{{5 1} 6618611909121 2}]",
		"a set in a listpack": fmt.Sprintf("%q", []string{"a", "7", ""}),
		"a stream of Redis 7.2": "[] last {6 0} first {0 0} deleted {0 0} added 3 old false" +
			" group g {5 1} -1 bob 1103823438081 2207646876162 [{{5 1} 6618611909121 2}]",
	}
	for _, all := range [][]rdbtest.Sample{rdbtest.OldPayloads(), rdbtest.NewPayloads()} {
		for _, o := range all {
			v, err := read([]byte(o.Payload()))
			if err != nil {
				t.Errorf("%s: %v", o.Name, err)
				continue
			}
			expected := want[o.Name]
			if expected == "" {
				expected = fmt.Sprintf("%q deadlines [1073741824 0]", []string{"f", "v", "g", "w"})
			}
			if got := format(v); got != expected {
				t.Errorf("%s: %s\nwant %s", o.Name, got, expected)
			}
		}
	}
}

// format formats v for comparison.
func format(v *rdbtest.Value) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%q", v.Texts)
	if len(v.Scores) > 0 {
		fmt.Fprint(&b, " ", v.Scores)
	}
	if slices.Max(append(v.Deadlines, 0)) > 0 {
		fmt.Fprint(&b, " deadlines ", v.Deadlines)
	}
	if v.Type.Kind() != rdb.KindStream {
		return b.String()
	}
	for _, n := range v.Nodes {
		for _, e := range n.Entries {
			fmt.Fprintf(&b, " %d-%d%s", e.ID.Ms, e.ID.Seq, e.Fields)
			if e.Deleted {
				b.WriteByte('x')
			}
		}
	}
	fmt.Fprintf(&b, " last %v first %v deleted %v added %d old %t", v.Tail.Last, v.Tail.First, v.Tail.MaxDeleted, v.Tail.Added, v.Tail.Old)
	for _, g := range v.Groups {
		fmt.Fprintf(&b, " group %s %v %d", g.Name, g.Last, g.Read)
		for _, c := range g.Consumers {
			fmt.Fprintf(&b, " %s %d %d %v", c.Name, c.Seen, c.Active, c.Pending)
		}
	}
	return b.String()
}

func seal(body []byte) []byte { return []byte(rdbtest.Seal(body, rdb.VersionMax)) }

// check requires that a possibly malformed value either fails with a sentinel error or survives a round trip.
func check(t *testing.T, body []byte) {
	t.Helper()
	defer time.AfterFunc(time.Minute, func() { panic("an input is at work for a minute") }).Stop()
	if r, ok := rdb.OpenPayload(seal(body)); ok { // Also try it as a FUNCTION DUMP payload.
		for err := error(nil); err == nil && !r.AtEnd(); {
			_, err = r.Function()
		}
	}
	checkNewer(t, body)
	v, err := read(seal(body))
	if err != nil {
		if !errors.Is(err, rdb.ErrCorrupt) && !errors.Is(err, rdb.ErrUnknown) {
			t.Fatal(err)
		}
		return
	}
	once := write(v)
	again, err := read(once)
	if err != nil {
		t.Fatalf("what was written is refused: %v", err)
	}
	if twice := write(again); !bytes.Equal(once, twice) && v.Written() != rdb.HashFields { // Its names may repeat.
		t.Fatalf("it is written as\n%q, and then as\n%q", once, twice)
	}
}

// checkNewer requires that the readers of Redis 8.8 and Valkey 9 fail only with a sentinel error.
func checkNewer(t *testing.T, body []byte) {
	for _, version := range []int{14, 80} {
		var r rdb.Reader
		r.OpenNewerPayload([]byte(rdbtest.Seal(body, version)))
		if _, err := r.Value(); err == nil {
			rdbtest.Read(&r)
			r.CheckProducers(0)
		}
		if err := r.Err(); err != nil && !errors.Is(err, rdb.ErrCorrupt) && !errors.Is(err, rdb.ErrUnknown) {
			t.Fatal(err)
		}
	}
}

func seeds() (all [][]byte) {
	for _, o := range append(rdbtest.OldPayloads(), rdbtest.NewPayloads()...) {
		payload := []byte(o.Payload())
		all = append(all, payload[:len(payload)-10])
		if v, err := read(payload); err == nil {
			b := write(v)
			all = append(all, b[:len(b)-10])
		}
	}
	w := rdb.NewPayload()
	w.Type(rdb.String)
	w.String(strings.Repeat("abc", 30))
	b := w.Payload()
	for _, n := range rdbtest.NewerValues() {
		all = append(all, append([]byte{n.Type}, n.Body...))
	}
	return append(all, b[:len(b)-10], []byte("\xf5\x01a\xf5\xc3\x03\x0c\x00a\xe0\x00\x00"))
}

// TestCorruptPayloads corrupts and truncates payloads while keeping their checksums valid.
func TestCorruptPayloads(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	for _, seed := range seeds() {
		for range 500 {
			bad := bytes.Clone(seed)
			bad[rng.IntN(len(bad))] = byte(rng.IntN(256))
			check(t, bad[:len(bad)-rng.IntN(2)*rng.IntN(len(bad))])
		}
	}
}

func FuzzValue(f *testing.F) {
	for _, seed := range seeds() {
		f.Add(seed)
	}
	f.Fuzz(check)
}

func FuzzFile(f *testing.F) {
	for i, seed := range seeds() {
		key := append([]byte{seed[0], 1, 'k'}, seed[1:]...)
		f.Add(append(append(fmt.Appendf(nil, []string{"REDIS%04d\xf4\x01\x02\x03", "VALKEY%03d"}[i%2]+"\xfa\x01a\x01b\xfe\x03\xfb\x01\x00\xf5\x01x\xfc12345678", 1+i%12), key...), "\xff\x00\x00\x00\x00\x00\x00\x00\x00"...))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		defer time.AfterFunc(time.Minute, func() { panic("an input is at work for a minute") }).Stop()
		r, err := rdb.NewReader(bytes.NewReader(data))
		if err == nil && len(data)%2 == 0 {
			r.OnUnsupported = func(*rdb.Record, string) {}
		}
		for rec := (rdb.Record{Op: rdb.Size}); err == nil && rec.Op != rdb.End; {
			if rec, err = r.Next(); err == nil && rec.Op == rdb.Key {
				rdbtest.Read(r)
			}
		}
		if err != nil && !errors.Is(err, rdb.ErrCorrupt) && !errors.Is(err, rdb.ErrUnknown) {
			t.Fatal(err)
		}
	})
}
