package compat

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// emulateMove defines LMOVEM and BLMOVEM. The elements pass through a spare list, because all are popped before any is
// pushed. A list that is moved onto itself keeps its TTL, although it may be empty in between.
const emulateMove = `
if table.remove(ARGV, 1) == 'BLMOVEM' then table.remove(ARGV, 5) end
local src, dst, from, to, how, count, order = unpack(ARGV)
local size = redis.pcall('LLEN', src)
if type(size) == 'table' then return size end
local n = math.min(size, tonumber(count or 1))
if n == 0 or how == 'EXACTLY' and n < tonumber(count) then return nil end
local checked = redis.pcall('LLEN', dst)
if type(checked) == 'table' then return checked end
local deadline = redis.call('PEXPIRETIME', dst)
local opposite = {LEFT = 'RIGHT', RIGHT = 'LEFT'}
for _ = 1, n do redis.call('LMOVE', src, 'spare', from, opposite[from]) end
for _ = 1, n do redis.call('LMOVE', 'spare', dst, order == 'BULK' and opposite[to] or from, to) end
if deadline > 0 then redis.call('PEXPIREAT', dst, deadline) end
if to == 'LEFT' then return redis.call('LRANGE', dst, 0, n - 1) end
return redis.call('LRANGE', dst, -n, -1)`

// emulateCount defines SUNIONCARD and SDIFFCARD.
const emulateCount = `
local members = redis.pcall(ARGV[1]:sub(1, -5), unpack(ARGV, 3, 2 + ARGV[2]))
if members.err then return members end
local limit = ARGV[#ARGV - 1] == 'LIMIT' and tonumber(ARGV[#ARGV]) or 0
return limit > 0 and math.min(limit, #members) or #members`

var (
	emulations = map[string]string{
		"LMOVEM": emulateMove, "BLMOVEM": emulateMove, "SUNIONCARD": emulateCount, "SDIFFCARD": emulateCount,
	}
	// emulatedForms are like typeForms, and a|b stands for one of the two. The scripts cover bad arguments.
	emulatedForms = strings.Split(strings.TrimSpace(`
RPUSH list elem elem elem
SADD set elem elem int
SREM set elem int
DEL list|set
PEXPIREAT list 33177117420000
LMOVEM list list|list|set side side
LMOVEM list|list|set list side side COUNT|EXACTLY 1|2|3|5|9223372036854775807 OBO|BULK
BLMOVEM list|list|set list side side 0
BLMOVEM list list|list|set side side 0 COUNT|EXACTLY 1|2|3|5|100 OBO|BULK
SUNIONCARD|SDIFFCARD 1 set|list
SUNIONCARD|SDIFFCARD 3 set set set|set|list
SUNIONCARD|SDIFFCARD 2 set set LIMIT 0|1|3|100
SUNIONCARD 2 set set APPROX LIMIT 0|1|3|100
`), "\n")
)

// TestRandomEmulated compares the commands of Redis 8.10 with their definitions in older commands, which Redis runs.
// The calls are in transactions, so that none blocks. Odd seeds use RESP3.
func TestRandomEmulated(t *testing.T) {
	t.Parallel()
	a, b := talk.Dial(t, oracle.StartRedis(t)), talk.Dial(t, testnode.Start(t))
	for seed := range randomSeedsOf(typeSeeds) {
		g := &typeGenerator{rng: rand.New(rand.NewPCG(seed, 8))}
		for _, c := range []*respclient.Conn{a, b} {
			talk.Pipeline(t, c, [][]string{{"FLUSHALL"}, {"HELLO", fmt.Sprint(2 + seed%2)}})
		}
		for range typeBatches {
			var batch [][]string
			for range typeBatch {
				var args []string
				for w := range strings.FieldsSeq(emulatedForms[g.rng.IntN(len(emulatedForms))]) {
					choices := strings.Split(w, "|")
					args = append(args, g.word(choices[g.rng.IntN(len(choices))])...)
				}
				list := g.word("list")[0]
				batch = append(batch, args, []string{"LRANGE", list, "0", "-1"}, []string{"PEXPIRETIME", list})
			}
			batch = append(batch, g.state()...)
			if diff := firstDifference(batch, runEmulated(t, a, batch, seed%2 == 1), runTxn(t, b, batch)); diff != "" {
				t.Fatalf("seed %d: %s", seed, diff)
			}
		}
	}
}

// runEmulated is runTxn for a server that lacks the emulated commands.
func runEmulated(t *testing.T, c *respclient.Conn, batch [][]string, resp3 bool) []respclient.Value {
	t.Helper()
	calls := slices.Clone(batch)
	for i, args := range batch {
		if script := emulations[args[0]]; script != "" {
			calls[i] = append([]string{"EVAL", script, "0"}, args...)
		}
	}
	replies := runTxn(t, c, calls)
	for i, v := range replies {
		if !resp3 && calls[i][0] == "EVAL" && v.Kind == respclient.Null { // Lua cannot return a null array.
			replies[i].Kind = respclient.NullArray
		}
	}
	return replies
}
