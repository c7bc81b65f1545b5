package fsm

import (
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// bulkCases are commands that go through many bytes or members. In a line, "{rN}" is a random number below N, "{vN}" is
// a text of N bytes, and a word such as "3*a,b" stands for "a b a b a b".
var bulkCases = []struct{ name, setup, call string }{
	{"APPEND", "", "APPEND k{r100} {v50}"},
	{"BITCOUNT", "SET b {v1000000}", "BITCOUNT b"},
	{"BITOP", "MSET b0 {v100000} b1 {v100000}", "BITOP AND d b0 b1"},
	{"PFADD", "PFADD p 20000*u{r999999999}", "PFADD p u{r999999999}"},
	{"PFCOUNT", strings.Repeat("PFADD p{r7} 1000*u{r999999999};", 70), "PFCOUNT p0 p1 p2 p3 p4 p5 p6"},
	{"SUNIONSTORE", "SADD s0 1000*m{r5000};SADD s1 1000*m{r5000}", "SUNIONSTORE d s0 s1"},
	{"ZUNIONSTORE", "ZADD z0 1000*{r1000},m{r5000};ZADD z1 1000*{r1000},m{r5000}", "ZUNIONSTORE d 2 z0 z1"},
	{"GEOSEARCH", "GEOADD g 50000*13.{r99999},52.{r99999},m{r999999999}",
		"GEOSEARCH g FROMLONLAT 13.{r99999} 52.{r99999} BYRADIUS 3 km ASC COUNT 20 WITHDIST"},
	{"SCAN", "MSET 50000*user:{r9999999},1", "SCAN 0 MATCH user:*77 COUNT 1000"},
}

var bulkHole = regexp.MustCompile(`\{[rv]\d+\}`)

// bulkArgs returns the arguments for a line of bulkCases.
func bulkArgs(random *rand.Rand, line string) (args []string) {
	fill := func(hole string) string {
		n, _ := strconv.Atoi(hole[2 : len(hole)-1])
		if hole[1] == 'v' {
			return benchValue(n)
		}
		return strconv.Itoa(random.IntN(n))
	}
	for word := range strings.FieldsSeq(line) {
		count, repeated, starred := strings.Cut(word, "*")
		times, err := strconv.Atoi(count)
		if !starred || err != nil {
			times, repeated = 1, word
		}
		for range times {
			args = append(args, strings.Split(bulkHole.ReplaceAllStringFunc(repeated, fill), ",")...)
		}
	}
	return args
}

func BenchmarkBulk(b *testing.B) {
	for _, c := range bulkCases {
		b.Run(c.name, func(b *testing.B) {
			random, m := rand.New(rand.NewPCG(1, 2)), newMachine()
			m.setLevel(LevelNewest)
			for line := range strings.FieldsFuncSeq(c.setup, func(r rune) bool { return r == ';' }) {
				mustApply(b, m, m.Index()+1, entryOf(testTime, 0, bulkArgs(random, line)))
			}
			runs := make([]func(), 1000)
			for i := range runs {
				args := bulkArgs(random, c.call)
				calls, entry := []command.Call{callOf(args...)}, entryOf(testTime, 0, args)
				runs[i] = func() { m.View(calls, command.ReadOptions{}, command.Discard) }
				if calls[0].Spec.Is(command.Write) {
					runs[i] = func() { mustApply(b, m, m.Index()+1, entry) }
				}
			}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				runs[i%len(runs)]()
			}
		})
	}
}
