package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// seriesSteps runs a command that must succeed, and returns what a script would be charged for it.
func seriesSteps(t *testing.T, m *machine, line string) int {
	t.Helper()
	if got := execute(t, m, line); strings.Contains(got, "ERR") {
		t.Fatalf("%.60s: %.200s", line, got)
	}
	return engine.Spent(&m.writeTx, nil)
}

func loadSteady(t testing.TB, m *machine, key string, chunks int) {
	replyHas(t, call(t, m, "TS._LOADCHUNK", key, "0", strings.Join(steadyChunks(chunks, 16_000), "")), "OK")
}

func TestSeriesBatchesEqualSingleSamples(t *testing.T) {
	for seed := range testenv.Size(12, 240) {
		rng := rand.New(rand.NewPCG(uint64(seed), 2))
		policy := []string{"block", "last", "first", "min", "sum", "last IGNORE 3 2"}[seed%6]
		options := fmt.Sprintf(" CHUNK_SIZE 48 RETENTION %d DUPLICATE_POLICY %s LABELS a b", rng.IntN(3)*40, policy)
		setup := []string{"TS.CREATE s" + options, "TS.CREATE t" + options}
		for _, name := range []string{"sum", "first", "std.p"} {
			setup = append(setup, "TS.CREATE "+name+options, fmt.Sprint("TS.CREATERULE s ", name, " AGGREGATION ", name, " ", 1+rng.IntN(60)))
		}
		batched, single := newFed(t, fmt.Sprint("WHOLE ", rng.IntN(2)*200)), withRoom(t, 0, setup...)
		batched.do(setup...)
		mirror, now := newConsumer(t, "f"), 0
		for range 12 {
			args, want := []string{"TS.MADD"}, []string(nil)
			for range 1 + rng.IntN(80) {
				now += rng.IntN(4)
				key := []string{"s", "s", "s", "t", "sum"}[rng.IntN(4+seed/6%2)]
				sample := []string{key, fmt.Sprint(now - rng.IntN(2)*rng.IntN(70)), fmt.Sprint(float64(rng.IntN(99)) / 10)}
				args = append(args, sample...)
				want = append(want, strings.TrimPrefix(execute(t, single, "TS.ADD "+strings.Join(sample, " ")), "(integer) "))
			}
			if got := replytest.Render(call(t, batched.m, args...)); got != "["+strings.Join(want, ", ")+"]" {
				t.Fatalf("seed %d: %s: %s, want %s", seed, args, got, want)
			}
			const read = "TS.MRANGE - + LATEST FILTER a=b"
			if got, want := execute(t, batched.m, read), execute(t, single, read); got != want {
				t.Fatalf("seed %d: %s: %s, want %s", seed, args, got, want)
			}
			testenv.Must(t, mirror.check(batched.m))
		}
	}
}

func TestSeriesBackfillCostsItsChunksOnce(t *testing.T) {
	for _, n := range []int{1000, testenv.Size(4000, 100_000)} {
		m := withRoom(t, 0, "TS.CREATE s", "TS.CREATE t", "TS.CREATE fine", "TS.CREATE coarse",
			"TS.CREATERULE s fine AGGREGATION twa 20", "TS.CREATERULE s coarse AGGREGATION count 99999999",
			"TS.MADD s 0 1"+numbered(n, "s #0 1 t #0 1"))
		var late strings.Builder
		for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(n) {
			fmt.Fprintf(&late, " s %d %d t %[1]d 1", 10*i+5, i%3)
		}
		if steps := seriesSteps(t, m, "TS.MADD"+late.String()); steps < 50*n || steps > 250*n {
			t.Errorf("twice %d late samples take %d steps", n, steps)
		}
		expectText(t, m, "TS.GET coarse LATEST", fmt.Sprint("0 ", 2*n+1))
		expectText(t, m, "TS.RANGE t - + AGGREGATION count 99999999", fmt.Sprint("0 ", 2*n))
		if execute(t, m, "TS.RANGE fine - + LATEST") != execute(t, m, "TS.RANGE s - + AGGREGATION twa 20") {
			t.Error("the rule's results differ from a query's")
		}
	}
}

func TestSeriesBatchesAreRefusedWhole(t *testing.T) {
	large := withRoom(t, 0, append(manyRules(), "TS.CREATE t", "TS.ALTER s DUPLICATE_POLICY last")...)
	loadSteady(t, large, "s", 140)
	for _, c := range []struct {
		m             *machine
		samples, want string
	}{
		{large, " s 5 1", "too much work"},
		{large, numbered(25_000, "s #0000000 1"), "too much work"},
		{withRoom(t, 500_000, "TS.CREATE t", "TS.ADD s 9999 1"), numbered(5000, "s # 1"), "OOM"},
	} {
		before := dataOf(t, c.m)
		got := call(t, c.m, strings.Fields("TS.MADD t 1 1"+c.samples)...)
		if !got.IsError() || !strings.Contains(got.Str, c.want) || dataOf(t, c.m) != before {
			t.Errorf("%.30s: %.100s", c.samples, replytest.Render(got))
		}
	}
	expectText(t, large, "TS.MADD s 3000000 1 s 3000001 1", "3000000 3000001")
}

func TestSeriesRefusalsChangeNothing(t *testing.T) {
	m := withRoom(t, 0, ruled...)
	watches := m.Watch(0, words("s", "{s}d"), 0)
	testenv.Contains(t, execute(t, m, "TS.MADD s 1 5 s 2 5"), "BLOCK")
	if !m.WatchesHold(watches) {
		t.Error("refused samples have ended a watch")
	}
}

func TestSeriesRetentionHoldsInAnyOrder(t *testing.T) {
	for _, round := range []string{"TS.ADD s #9 1;TS.ADD s #5 1;", "TS.MADD s #9 1 s #5 1;"} {
		for _, level := range []Level{release.Level060, LevelNewest} {
			m := foundedAt(t, level)
			execute(t, m, "TS.CREATE s RETENTION 50 CHUNK_SIZE 48 UNCOMPRESSED") // Every late sample splits the last chunk.
			for line := range strings.SplitSeq(numbered(100, round)+"TS.ALTER s RETENTION 0", ";") {
				call(t, m, strings.Fields(line)...)
			}
			if kept := len(call(t, m, "TS.RANGE", "s", "-", "+").Elems); kept < 11 || (kept < 20) != (level == LevelNewest) {
				t.Errorf("%s at level %d keeps %d samples", round, level, kept)
			}
		}
	}
}

// The feed gives the first machine caches that the loaded one lacks.
func TestSeriesChargesDependOnTheChunksInUse(t *testing.T) {
	var charges [][]int
	for _, chunks := range []int{3, 30} {
		f, end := newFed(t, ""), chunks*16_000
		f.do("TS.CREATE s RETENTION 40000 DUPLICATE_POLICY last LABELS a b", "TS.CREATE d", "TS.CREATERULE s d AGGREGATION avg 100")
		loadSteady(t, f.m, "s", chunks)
		times := strings.NewReplacer("NEW", fmt.Sprint(end), "OLD", fmt.Sprint(end-20_000))
		var steps []int
		for _, line := range []string{
			"TS.ADD s NEW 1", "TS.INCRBY s 1 TIMESTAMP NEW", "TS.GET s", "TS.RANGE s - + COUNT 1", "TS.REVRANGE s - + COUNT 1",
			"TS.MGET FILTER a=b", "TS.QUERYINDEX a=b", "TS.MREVRANGE - + COUNT 1 FILTER a=b GROUPBY a REDUCE max",
			"TS.ADD s OLD 1", "TS.MADD s OLD 2 s NEW 2 s OLD 3", "TS.DEL s OLD OLD", "TS.DEL s OLD OLD", "TS.ALTER s RETENTION 0",
			"TS.INFO s", "TS.MREVRANGE - + COUNT 1 FILTER a=b GROUPBY a REDUCE max", "TS.DELETERULE s d",
		} {
			line = times.Replace(line)
			loaded := seriesSteps(t, restored(t, snapshotOf(t, f.m)), line)
			if live := seriesSteps(t, f.m, line); live != loaded {
				t.Errorf("%s takes %d steps, but %d after a snapshot", line, live, loaded)
			}
			steps = append(steps, loaded)
		}
		charges = append(charges, steps)
	}
	if !slices.Equal(charges[0], charges[1]) {
		t.Errorf("the charges grow with the series: %v", charges)
	}
}
