package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

// INKEYS makes a search visit every match.
func TestSortedPagesEqualThoseOfAVisitToAllMatches(t *testing.T) {
	const docs = 300
	random := rand.New(rand.NewPCG(1, 2))
	inKeys := strings.Fields(fmt.Sprint("INKEYS ", docs))
	for i := range docs {
		inKeys = append(inKeys, fmt.Sprint("d", i))
	}
	for _, shape := range []struct {
		values  int
		several bool
	}{{4, false}, {500, false}, {40, true}} {
		m := withRoom(t, 0, "FT.CREATE i ON JSON SCHEMA $.n[*] AS n NUMERIC SORTABLE $.k AS k NUMERIC $.g AS g TAG "+
			"$.t AS t TEXT")
		number, now := func() int { return random.IntN(shape.values) - 2 }, int64(testTime)
		for round := range 500 {
			var writes [][]string
			for range 1 + docs/(1+20*round) {
				key, n := fmt.Sprint("d", random.IntN(docs)), fmt.Sprint(number())
				if dice := random.IntN(8); dice == 0 {
					n = ""
				} else if dice < 3 && shape.several {
					n += fmt.Sprint(",", number())
				}
				doc := fmt.Sprintf(`{"n":[%s],"k":%d,"g":"g%d","t":"w%d"}`, n, number(), number()&1, number()&1)
				writes = append(writes, []string{"JSON.SET", key, "$", doc}, [][]string{
					{"PEXPIRE", key, fmt.Sprint(1 + random.IntN(300))}, {"PERSIST", key}, {"PERSIST", key},
					{"DEL", fmt.Sprint("d", random.IntN(docs))},
				}[random.IntN(4)])
			}
			now++
			applyNext(t, m, entryOf(now, 0, writes...))
			queries := []string{
				"*", "@g:{g1}", "-@g:{g1}", "@g:{g0|g1}", "w1", "@t:w0", "~w1", "@g:{g0} w1", "@g:{none}",
				fmt.Sprintf("@n:[%d +inf]", number()), fmt.Sprintf("@n:[(%d %d]", number(), number()),
				fmt.Sprintf("-@n:[-inf %d]", number()), fmt.Sprintf("@k:[%d +inf]", number()),
			}
			limit := []string{"0 0", "0 1", "0 5", "7 3", "60 10", "0 150"}[random.IntN(6)]
			filter := []string{"", "", fmt.Sprintf("FILTER n %d +inf", number())}[random.IntN(3)]
			args := slices.Concat([]string{"FT.SEARCH", "i", queries[random.IntN(len(queries))]}, strings.Fields(fmt.Sprint(
				"NOCONTENT WITHSORTKEYS SORTBY n ", []string{"ASC", "DESC"}[random.IntN(2)], " LIMIT ", limit, " ", filter)))
			o := command.ReadOptions{Clock: now + random.Int64N(100), LeaderClock: random.IntN(4) == 0}
			got, valid := viewWith(m, o, args...)
			want, wantValid := viewWith(m, o, slices.Concat(args, inKeys)...)
			if valid != wantValid || want.IsError() || !equalValues(got, want) {
				t.Fatalf("%q: got %s (%v), want %s (%v)", args, replytest.Render(got), valid, replytest.Render(want), wantValid)
			}
		}
	}
}

func TestFirstPageByANumberIsShortHoweverManyMatch(t *testing.T) {
	m := searched(t, 9000, nil)
	execute(t, m, "PEXPIRE d8999 100000")
	for query, want := range map[string]string{
		"* SORTBY n DESC LIMIT 0 1":            `[9000, "d8999"]`,
		"* FILTER n 5 8000 SORTBY n LIMIT 1 1": `[7996, "d6"]`,
		"@n>=100 SORTBY n LIMIT 0 1 DIALECT 2": `[8900, "d100"]`,
		"-@g:{g0} SORTBY n LIMIT 0 1":          `[6000, "d1"]`,
		"@g:{g0} SORTBY n DESC LIMIT 0 1":      `[3000, "d8997"]`,
		"all LIMIT 0 0":                        `[9000]`,
	} {
		var l limiter
		got, _ := viewAll(m, slices.Repeat(callsOf("FT.SEARCH i "+query+" NOCONTENT"), 10), supervised(&l))
		if replytest.Render(got[0]) != want || len(l.asked) > 0 {
			t.Errorf("%s: got %s, want %s; asked for %v", query, replytest.Render(got[0]), want, l.asked)
		}
	}
}
