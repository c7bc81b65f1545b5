package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/search/live"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/geohash"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// scanned is a document as plain commands show it.
type scanned struct {
	key  string
	Text string
	Tags []string
	N    []float64
	At   string
	V    []float32
}

func (d *scanned) has(word string) bool { return slices.Contains(strings.Fields(d.Text), word) }

func (d *scanned) distance(x, y float32) float32 {
	return (d.V[0]-x)*(d.V[0]-x) + (d.V[1]-y)*(d.V[1]-y)
}

func blobOf(v ...float32) string {
	blob, _ := binary.Append(nil, binary.LittleEndian, v)
	return string(blob)
}

// searchModel writes at random, and compares searches with a scan of the keys.
type searchModel struct {
	*testing.T
	m   *machine
	rnd *rand.Rand
	now int64
	job *live.Job
}

const modelVector = " VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"

var (
	modelIndexes = []string{
		"FT._CREATEIFNX h PREFIX 1 d SCHEMA text TEXT NOSTEM tags TAG INDEXMISSING n NUMERIC at GEO v" + modelVector,
		"FT._CREATEIFNX j ON JSON PREFIX 1 d SCHEMA $.Text AS text TEXT NOSTEM $.Tags AS tags TAG INDEXMISSING " +
			"$.N[*] AS n NUMERIC $.At AS at GEO $.V AS v" + modelVector,
	}
	modelWords = strings.Fields("ant anchor bee beetle cat catfish dog")
)

func (s *searchModel) do(args ...string) {
	applyNext(s, s.m, entryOf(s.now, 0, args))
}

func (s *searchModel) view(args ...string) respclient.Value {
	rec := &replytest.Recorder{}
	s.m.View([]command.Call{callOf(args...)}, command.ReadOptions{Clock: s.now}, rec)
	vs, _ := rec.Take()
	return vs[0]
}

func (s *searchModel) words(most int) (all []string) {
	for range 1 + s.rnd.IntN(most) {
		all = append(all, modelWords[s.rnd.IntN(len(modelWords))])
	}
	return all
}

func (s *searchModel) key() string {
	return string("dddx"[s.rnd.IntN(4)]) + strconv.Itoa(s.rnd.IntN(40))
}

func (s *searchModel) point() geohash.Point {
	center := []geohash.Point{{Lon: 10, Lat: 50}, {Lon: 179}, {Lon: -179}, {Lat: 84}}[s.rnd.IntN(4)]
	return geohash.Point{Lon: center.Lon + 2*s.rnd.Float64() - 1, Lat: center.Lat + 2*s.rnd.Float64() - 1}
}

func (s *searchModel) write() {
	key, r, p := s.key(), s.rnd, s.point()
	d := scanned{
		Text: strings.Join(s.words(5), " "), Tags: s.words(3), N: []float64{float64(r.IntN(20)), float64(r.IntN(20))},
		At: fmt.Sprint(p.Lon, ",", p.Lat), V: []float32{float32(r.IntN(100)), float32(r.IntN(100))},
	}
	fields := []string{
		"text", d.Text, "tags", strings.Join(d.Tags, ","), "n", fmt.Sprint(d.N[0]), "at", d.At, "v", blobOf(d.V...),
	}
	at, millis := 2*r.IntN(5), strconv.Itoa(1+r.IntN(60))
	switch n := r.IntN(200); {
	case n < 40:
		s.do("DEL", key)
		s.do(append([]string{"HSET", key}, fields...)...)
	case n < 80:
		s.do("DEL", key)
		s.do("JSON.SET", key, "$", string(toJSON(s, d)))
	case n < 195:
		all := [][]string{
			{"HSET", key, fields[at], fields[at+1]}, {"HSET", key, "long", strings.Repeat("x", 100)},
			{"HSET", key, "n", "bad"},
			{"HDEL", key, fields[at]}, {"HINCRBY", key, "n", "1"}, {"HPEXPIRE", key, millis, "FIELDS", "1", fields[at]},
			{"HPEXPIRE", key, millis, "FIELDS", "1", "n"}, {"HPERSIST", key, "FIELDS", "1", fields[at]},
			{"PEXPIRE", key, millis}, {"PERSIST", key}, {"SET", key, "string"}, {"RENAME", key, s.key()},
			{"COPY", key, s.key(), "REPLACE"}, {"MOVE", key, "1"}, {"JSON.DEL", key, "$.Tags"},
			{"JSON.NUMINCRBY", key, "$.N[0]", "1"}, {"JSON.ARRPOP", key, "$.N"},
			{"RESTORE", key, "0", s.view("DUMP", s.key()).Str, "REPLACE"},
		}
		s.do(all[r.IntN(len(all))]...)
	case n == 195:
		s.do("SWAPDB", "0", "1")
	case n == 196: // It is rolled back.
		s.do("EVAL", "redis.call('DEL',KEYS[1]) redis.pcall('HSET',KEYS[2],'n',7) "+
			"redis.call('FT._DROPINDEXIFX','h','DD') if ARGV[1]=='0' then redis.call('FLUSHALL') end "+
			"string.rep('x',1e10)", "2", key, s.key(), fmt.Sprint(at))
	case n == 197:
		testenv.Must(s, s.m.Restore(bytes.NewReader(snapshotOf(s, s.m))))
	case n == 198:
		applyNext(s, s.m, rawEntry(EntryExpire, s.now, []byte{100, 0, 0, 0}))
	case at == 0:
		s.do([][]string{{"FLUSHDB"}, {"FT.DROPINDEX", "h"}, {"FT.DROPINDEX", "j", "DD"}}[r.IntN(3)]...)
	default:
		policy, _ := PolicyByName("allkeys-random")
		s.m.SetEviction(Eviction{Limit: s.m.Memory() - 500, Policy: policy, Samples: 5})
		applyNext(s, s.m, rawEntry(EntryEvict, s.now, s.m.EvictionCandidates(s.now, r.Uint64())))
		s.m.SetEviction(Eviction{})
	}
}

// stepJobs takes half a step of building, so that writes come between a job's start and its end.
func (s *searchModel) stepJobs() {
	if s.job == nil {
		s.job = s.m.search.NextJob(&s.m.core)
		return
	}
	s.job.Run()
	s.m.search.Finish(s.job, &s.m.core)
	s.job = nil
}

func (s *searchModel) scan(index string) (docs []*scanned) {
	for _, key := range s.view("KEYS", "d*").Strings() {
		d := &scanned{key: key}
		if index == "j" {
			if v := s.view("JSON.GET", key); !v.IsError() {
				testenv.Must(s, json.Unmarshal([]byte(v.Str), d))
				docs = append(docs, d)
			}
			continue
		}
		v := s.view("HGETALL", key)
		f := v.Fields()
		if v.IsError() || f["n"] == "bad" {
			continue
		}
		d.Text, d.At = f["text"], f["at"]
		if f["tags"] != "" {
			d.Tags = strings.Split(f["tags"], ",")
		}
		if n, err := strconv.ParseFloat(f["n"], 64); err == nil {
			d.N = []float64{n}
		}
		if f["v"] != "" {
			d.V = make([]float32, 2)
			_, _ = binary.Decode([]byte(f["v"]), binary.LittleEndian, d.V)
		}
		docs = append(docs, d)
	}
	return docs
}

// condition returns a query and what it means.
func (s *searchModel) condition(depth int) (string, func(*scanned) bool) {
	w, other, from := s.words(1)[0], s.words(1)[0], float64(s.rnd.IntN(20))
	if depth > 0 {
		a, isA := s.condition(s.rnd.IntN(depth))
		b, isB := s.condition(s.rnd.IntN(depth))
		switch s.rnd.IntN(4) {
		case 0:
			return "(" + a + " | " + b + ")", func(d *scanned) bool { return isA(d) || isB(d) }
		case 1:
			return "-(" + a + ")", func(d *scanned) bool { return !isA(d) }
		}
		return "(" + a + " " + b + ")", func(d *scanned) bool { return isA(d) && isB(d) }
	}
	switch s.rnd.IntN(10) {
	case 0:
		return w, func(d *scanned) bool { return d.has(w) }
	case 1:
		return "@text:" + w[:2] + "*", func(d *scanned) bool { return strings.Contains(" "+d.Text, " "+w[:2]) }
	case 2:
		return "*" + w[1:3] + "*", func(d *scanned) bool { return strings.Contains(d.Text, w[1:3]) }
	case 3:
		phrase := w + " " + other
		return `"` + phrase + `"`, func(d *scanned) bool { return strings.Contains(" "+d.Text+" ", " "+phrase+" ") }
	case 4:
		return "@tags:{" + w + "|*" + other[1:] + "}", func(d *scanned) bool {
			return slices.ContainsFunc(d.Tags, func(t string) bool { return t == w || strings.HasSuffix(t, other[1:]) })
		}
	case 5:
		return "ismissing(@tags)", func(d *scanned) bool { return d.Tags == nil }
	case 6:
		center, km := s.point(), []float64{40, 150, 3000}[s.rnd.IntN(3)]
		return fmt.Sprintf("@at:[%v %v %v km]", center.Lon, center.Lat, km), func(d *scanned) bool {
			var p geohash.Point
			_, err := fmt.Sscanf(d.At, "%g,%g", &p.Lon, &p.Lat)
			return err == nil && geohash.Distance(center, geohash.Decode(geohash.Encode(p))) <= 1000*km
		}
	case 7:
		return "@v:[VECTOR_RANGE 900 $q]", func(d *scanned) bool { return d.V != nil && d.distance(50, 40) <= 900 }
	}
	return fmt.Sprintf("@n:[%v (%v]", from, from+5), func(d *scanned) bool {
		return slices.ContainsFunc(d.N, func(n float64) bool { return n >= from && n < from+5 })
	}
}

// check reports whether the index was complete.
func (s *searchModel) check(index string) bool {
	q, matches := s.condition(s.rnd.IntN(4))
	options := []string{"PARAMS", "2", "q", blobOf(50, 40), "DIALECT", fmt.Sprint(2 + s.rnd.IntN(3))}
	search := func(name, q, more string) respclient.Value {
		return s.view(slices.Concat([]string{name, index, q}, options, strings.Fields(more))...)
	}
	got := search("FT.SEARCH", q, "NOCONTENT LIMIT 0 1000")
	if strings.HasPrefix(got.Str, "LOADING") || s.m.core.Indexes.Named(index) == nil {
		return false
	}
	docs := slices.DeleteFunc(s.scan(index), func(d *scanned) bool { return !matches(d) })
	var keys, distances []string
	for _, d := range docs {
		keys = append(keys, d.key)
	}
	slices.Sort(keys)
	if got.IsError() || !slices.Equal(slices.Sorted(slices.Values(got.Strings()[1:])), keys) {
		s.Fatalf("index %d, %s %s: got %s, want %s", s.m.Index(), index, q, replytest.Render(got), keys)
	}
	want := fmt.Sprintf(`[1, ["n", "%d"]]`, len(docs))
	got = search("FT.AGGREGATE", q, "GROUPBY 0 REDUCE COUNT 0 AS n")
	if got := replytest.Render(got); len(docs) > 0 && got != want {
		s.Fatalf("%s %s: got %s, want %s", index, q, got, want)
	}
	s.checkPage(docs, search("FT.AGGREGATE", q, "FILTER @n>=5 APPLY @n*2 AS twice LIMIT 1 2 SORTBY 2 @n DESC"))
	docs = slices.DeleteFunc(docs, func(d *scanned) bool { return d.V == nil })
	slices.SortFunc(docs, func(a, b *scanned) int { return cmp.Compare(a.distance(50, 40), b.distance(50, 40)) })
	for _, d := range docs[:min(3, len(docs))] {
		distances = append(distances, fmt.Sprint(math.Round(float64(d.distance(50, 40)))))
	}
	var nearest []string
	for _, row := range search("FT.AGGREGATE", "("+q+")=>[KNN 3 @v $q AS d]", "").Elems[1:] {
		nearest = append(nearest, row.Fields()["d"])
	}
	if !slices.Equal(nearest, distances) {
		s.Fatalf("%s %s: the nearest are at %s, want %s", index, q, nearest, distances)
	}
	return true
}

// checkPage takes the second and third of the documents whose first number is at least 5, from the greatest down.
func (s *searchModel) checkPage(docs []*scanned, got respclient.Value) {
	var want, page []float64
	for _, d := range docs {
		if len(d.N) > 0 && d.N[0] >= 5 {
			want = append(want, 2*d.N[0])
		}
	}
	slices.Sort(want)
	slices.Reverse(want)
	for _, row := range got.Elems[1:] {
		twice, _ := strconv.ParseFloat(row.Fields()["twice"], 64)
		page = append(page, twice)
	}
	if got.Elems[0].Int != int64(len(want)) || !slices.Equal(page, want[min(1, len(want)):min(3, len(want))]) {
		s.Fatalf("got %s, want a page of %v", replytest.Render(got), want)
	}
}

func TestIndexesEqualAScan(t *testing.T) {
	for seed := range uint64(testenv.Size(2, 40)) {
		s := &searchModel{T: t, m: withRoom(t, 0), rnd: rand.New(rand.NewPCG(seed, 1)), now: testTime}
		if seed%2 == 0 {
			s.m.OnIndexWork(nil)
			s.m.search.StepsMax = 1300 // About every second document is queued.
		}
		complete, building := 0, 0
		for range 1500 {
			for _, line := range modelIndexes {
				s.do(strings.Fields(line)...)
			}
			if s.rnd.IntN(50) == 0 && seed%2 == 0 { // This size makes a build take several jobs.
				s.do("SETBIT", "sparse", "200000000", "1")
				s.do("FT.DROPINDEX", "h")
				s.do(strings.Fields(modelIndexes[0])...)
			} else if s.rnd.IntN(10) == 0 {
				s.do("DEL", "sparse")
			}
			s.now += s.rnd.Int64N(3)
			s.write()
			s.stepJobs()
			if s.check([]string{"h", "j"}[s.rnd.IntN(2)]) {
				complete++
			} else {
				building++
			}
		}
		if panicked := s.m.TakePanic(); panicked != "" || complete < 500 || seed%2 == 0 && building == 0 {
			t.Fatalf("%d searches, %d during builds; %s", complete, building, panicked)
		}
	}
}
