package batch_test

import (
	"cmp"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/resp/internal/commands/linkcmd"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// fakeNode gives every read the same cost.
type fakeNode struct {
	cost                      pipelined.Cost
	locked, feedsFull, paused bool
}

func (n fakeNode) Estimate(*command.Call) (pipelined.Cost, bool) { return n.cost, !n.locked }
func (n fakeNode) FeedsAdmit(int, *command.Call) bool            { return !n.feedsFull }
func (n fakeNode) MayLog(*batch.Item) bool                       { return !n.paused }

func callOf(words ...string) (c command.Call) {
	for _, word := range words {
		c.Args = append(c.Args, []byte(word))
	}
	c.Spec = resptest.Table().Lookup(c.Args)
	return c
}

func txnOf(calls ...command.Call) *batch.Txn { return &batch.Txn{Plan: transaction.Plan{Calls: calls}} }

var (
	get, set, eval, exec = callOf("GET", "k"), callOf("SET", "k", "v"), callOf("EVAL", "", "0"), callOf("EXEC")

	samples = map[string]batch.Item{
		"set":        {Call: set},
		"set-200k":   {Call: callOf("SET", "k", strings.Repeat("v", 200_000))},
		"rename":     {Call: callOf("RENAME", "a", "k")},
		"load":       {Call: callOf("SCRIPT", "LOAD", "")},
		"asking":     {Call: eval, Asks: true},
		"txn":        {Call: exec, Txn: txnOf(set)},
		"asking-txn": {Call: exec, Txn: txnOf(eval), Asks: true},
		"get":        {Call: get, Kind: batch.Read, Sharing: batch.Beside},
		"smembers":   {Call: callOf("SMEMBERS", "k"), Kind: batch.Read, Sharing: batch.Beside},
		"scan":       {Call: callOf("SCAN", "0"), Kind: batch.Read, Sharing: batch.Beside},
		"two-gets":   {Call: exec, Txn: txnOf(get, get), Kind: batch.Read, Sharing: batch.Beside},
		"tentative":  {Call: eval, Kind: batch.Read, Sharing: batch.InLog},
		"keys":       {Call: callOf("KEYS", "*"), Kind: batch.Read},
		"relay":      {Call: callOf("PUBLISH", "c", "m"), Kind: batch.Relay},
		"ok":         {Kind: batch.Answered},
		"failed":     {Call: set, Kind: batch.Failed},
	}
)

// batchOf makes a Batch from a list of names of samples. "get*3" stands for three times the sample "get". If the list
// begins with "#", the items are numbered as a proxy's are.
func batchOf(list string) *batch.Batch {
	b := new(batch.Batch)
	list, numbered := strings.CutPrefix(list, "#")
	for word := range strings.FieldsSeq(list) {
		name, count, _ := strings.Cut(word, "*")
		times, _ := strconv.Atoi(cmp.Or(count, "1"))
		for range times {
			it := b.Add(batch.Write, command.Call{})
			*it = samples[name]
			if numbered {
				it.Number = linkcmd.Number(b.Len())
				it.Sharing = batch.InLog
			}
		}
	}
	return b
}

func TestNextStep(t *testing.T) {
	bytes := func(n int) fakeNode { return fakeNode{cost: pipelined.Cost{Bytes: n}} }
	long := fakeNode{cost: pipelined.Cost{Steps: 200_000, Long: true}}
	for _, c := range []struct {
		items, want string
		node        fakeNode
		limits      batch.Limits
	}{
		{items: "get ok txn two-gets tentative set get ok", want: "write 8"},
		{items: "get keys ok tentative", node: fakeNode{locked: true}, want: "read 4"},
		{items: "set get", node: fakeNode{locked: true}, want: "wait"},
		{items: "get set", node: fakeNode{locked: true}, want: "wait"},
		{items: "set keys set", want: "write 1"},
		{items: "get keys ok get set", want: "read 3"},
		{items: "set failed set", want: "write 1"},
		{items: "relay relay get", want: "relay 2"},
		{items: "set relay", want: "write 1"},
		{items: "set-200k*6", want: "write 5"},
		{items: "set set", limits: batch.Limits{EntryBytesMax: 1}, want: "write 1"},
		{items: "txn set", node: fakeNode{feedsFull: true}, want: "write 1"},
		{items: "asking set*99", want: "write 64"},
		{items: "load asking-txn", want: "write 1"},
		{items: "set get*2000", want: "write 1025"},
		{items: "set two-gets*2000", want: "write 513"},
		{items: "set get*3", node: bytes(900_000), want: "write 3"},
		{items: "get set", node: bytes(3_000_000), want: "read 1"},
		{items: "set get*3", node: fakeNode{cost: pipelined.Cost{Steps: 100_000}}, want: "write 3"},
		{items: "set-200k get*99", want: "write 10"},
		{items: "rename get*99", want: "write 31"},
		{items: "set smembers*3", node: long, want: "write 3"},
		{items: "smembers set", node: long, want: "read 1"},
		{items: "set scan", node: long, want: "write 1"},
		{items: "set tentative", want: "write 1"},
		{items: "set tentative*300 set", want: "write 257"},
		{items: "tentative set", node: fakeNode{paused: true}, want: "read 1"},
		{items: "# get", want: "read 1"},
		{items: "# get", limits: batch.Limits{MoreNumbered: true}, want: "write 1"},
		{items: "# get*3 set", node: bytes(900_000), want: "write 2"},
		{items: "# set smembers set", node: long, want: "write 1"},
		{items: "# rename get smembers set", want: "write 4"},
		{items: "# rename smembers set", node: fakeNode{locked: true}, want: "wait"},
		{items: "# get set", node: bytes(link.ReplyBytesMax), want: "read 1"},
		{items: "# set get*3 set", node: bytes(50), limits: batch.Limits{KeptBytesMax: 100}, want: "write 3"},
		{items: "# tentative set", limits: batch.Limits{KeptBytesMax: 100}, want: "read 1"},
	} {
		c.limits.EntryBytesMax = cmp.Or(c.limits.EntryBytesMax, 8<<20)
		c.limits.KeptBytesMax = cmp.Or(c.limits.KeptBytesMax, 8<<20)
		got := "wait"
		if step, ok := batchOf(c.items).NextStep(c.node, c.limits); ok {
			kinds := [...]string{batch.Write: "write ", batch.Relay: "relay ", batch.Read: "read "}
			got = kinds[step.Kind] + strconv.Itoa(step.Items)
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// sizedNode has a large value under the key big, and small ones under all others.
type sizedNode struct{ fakeNode }

func (sizedNode) Estimate(c *command.Call) (cost pipelined.Cost, ok bool) {
	for _, arg := range c.Args {
		if c.Spec.Writes(c.Args) && (string(arg) == "big" || c.Spec.Name == "swapdb") {
			cost.Bytes += 20 << 20
		}
	}
	return cost, true
}

func TestNumberedReadWaitsBehindAWriteThatMakesALargeValue(t *testing.T) {
	for commands, waits := range map[string]bool{
		"SETBIT k 160000000 1, BITCOUNT k":                       true,
		"SETBIT k 160000000 1, GET k":                            true,
		"SETBIT k 160000000 1, GETBIT k 7":                       false,
		"SETBIT k 160000000 1, BITCOUNT other":                   false,
		"SETBIT k 7 1, BITCOUNT k":                               false,
		"SETBIT big 160000000 1, BITCOUNT big 0 9":               false,
		"SETRANGE k 20000000 x, BITPOS k 1":                      true,
		"BITFIELD k GET u8 0 SET u8 #2000000 1, BITCOUNT k":      true,
		"BITFIELD k INCRBY u8 160000000 1, BITCOUNT k":           true,
		"BITFIELD k SET u8 8 160000000, BITCOUNT k":              false,
		"BITOP NOT k big, BITCOUNT k":                            true,
		"SUNIONSTORE k big, SINTERCARD 2 other k":                true,
		"SUNIONSTORE k big, SCARD k":                             false,
		"SUNIONSTORE k big, SISMEMBER big m, SMEMBERS other":     false,
		"SUNIONSTORE k a b, SMEMBERS k":                          false,
		"ZRANGESTORE k big 0 -1, ZRANGE k 0 -1":                  true,
		"SORT big STORE k, LRANGE k 0 -1":                        true,
		"GEORADIUS big 0 0 9 km STORE k, ZRANGE k 0 -1":          true,
		"SETBIT a 160000000 1, RENAME a b, COPY b k, BITCOUNT k": true,
		"MOVE big 1, BITCOUNT big":                               true,
		"SWAPDB 0 1, SMEMBERS k":                                 true,
		"CMS.INITBYDIM k 9000000 9, DUMP k":                      true,
	} {
		b := new(batch.Batch)
		for line := range strings.SplitSeq(commands+", DEL k", ", ") {
			it := b.Add(batch.Write, callOf(strings.Fields(line)...))
			it.Number = linkcmd.Number(b.Len())
			if !it.Spec.Is(command.Write) {
				it.Kind, it.Sharing = batch.Read, batch.InLog
			}
		}
		want := b.Len()
		if waits {
			want -= 2
		}
		if step, _ := b.NextStep(sizedNode{}, batch.Limits{EntryBytesMax: 8 << 20, KeptBytesMax: 8 << 20}); step.Items != want {
			t.Errorf("%s: the step has %d items, want %d", commands, step.Items, want)
		}
	}
}

// A node proposes the first packet of a long pipeline at once. All commands that arrive during that commit must fit
// into the next proposal, or the pipeline would take a third commit.
func TestRestOfALongPipelineIsOneStep(t *testing.T) {
	const commands = 7700 // So many commands fill a read buffer of 256 KiB.
	b := new(batch.Batch)
	for b.Len() < commands && !b.Full() {
		b.Add(batch.Write, callOf("SET", "p1234", "1234"))
	}
	if step, _ := b.NextStep(fakeNode{}, batch.Limits{EntryBytesMax: 8 << 20}); step.Units != commands {
		t.Errorf("the step has %d of %d commands", step.Units, commands)
	}
}
