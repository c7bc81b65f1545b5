package fsm

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// noOpForms has calls of each command with a NoOp. K stands for a random key, and W for a random word.
var noOpForms = []string{
	"lpop K", "lpop K W", "rpop K", "rpop K W W", "lmove K K W W", "lmove K K left right", "rpoplpush K K",
	"lmovem K K left right", "lmovem K K left right W 2 obo", "lmpop 2 K K left", "lmpop W K W W W", "spop K", "spop K W",
	"smove K K W", "zpopmin K", "zpopmax K W", "zmpop 2 K K min count W", "zmpop W K W",
	"setnx K W", "set K W nx", "set K W nx get", "set K W nx px W", "set K W W", "set K W W W", "set K W W W W",
}

// A no-op runs under the read lock of one node. If it changed anything, that node would differ from the others.
func TestNoOpEqualsItsEntry(t *testing.T) {
	keys := []string{"none", "nothing", "string", "list", "set", "zset", "hash", "expiring"}
	fillers := []string{"0", "1", "2", "-1", "a", "nx", "xx", "get", "ifeq", "ifne", "px", "keepttl", "left", "min", "count"}
	random := rand.New(rand.NewPCG(1, 2))
	served := map[string]bool{}
	m := atLevel(t, LevelNewest)
	for range 4000 {
		for _, line := range []string{
			"flushall", "set string nx", "rpush list a", "sadd set a", "zadd zset 1 a", "hset hash a 1", "set expiring a px 5000",
		} {
			execute(t, m, line)
		}
		args := strings.Fields(noOpForms[random.IntN(len(noOpForms))])
		for i, arg := range args {
			if from := map[string][]string{"K": keys, "W": fillers}[arg]; from != nil {
				args[i] = from[random.IntN(len(from))]
			}
		}
		before, w := m.Digest(), wire.NewWriter()
		o := command.ReadOptions{Clock: m.core.Now, LeaderClock: true}
		if !m.ViewNoOps([]command.Call{callOf(args...)}, link.Step{}, o, w) {
			continue
		}
		served[args[0]] = true
		logged, changes := wire.NewWriter(), m.core.Seq
		body, units := encodeCalls(strings.Join(args, " "))
		if err := m.Apply(m.Index()+1, rawEntry(EntryCalls, m.core.Now, body), []Target{{Units: units, Reply: logged}}); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(w.Bytes(), logged.Bytes()) || m.Digest() != before || m.core.Seq != changes {
			t.Fatalf("%q has changed the data, or its reply %q is %q in the log", args, w.Bytes(), logged.Bytes())
		}
	}
	for _, spec := range engine.Table.All() {
		if spec.InFSM() && engine.CommandOf(spec).NoOp.Keys != nil && !served[spec.Name] {
			t.Errorf("no call of %s was a no-op; it needs a line in noOpForms", spec.Name)
		}
	}
}

func TestExpiredLockIsNoNoOp(t *testing.T) {
	m := atLevel(t, LevelNewest)
	execute(t, m, "set lock a px 100")
	claim := []command.Call{callOf("set", "lock", "b", "nx")}
	for after, want := range map[int64]bool{99: true, 100: false} {
		if got := m.AreNoOps(claim, link.Step{}, command.ReadOptions{Clock: m.core.Now + after}); got != want {
			t.Errorf("%d ms after the claim, AreNoOps is %v", after, got)
		}
	}
}
