package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// linkCommands are what a program is made of. # stands for the name of its client, and ; joins a transaction.
var linkCommands = []string{
	"INCR #n", "APPEND #s x", "GETDEL #s", "SET #k v NX", "DEL #k", "RPUSH #l a b", "LRANGE #l 0 1", "LTRIM #l 2 -1",
	"ZINCRBY #z 0.1 m", "ZRANGE #z 0 -1 WITHSCORES", "HINCRBY #h f 1", "HGETALL #h", "LPUSH #n wrong", "SADD #t m",
	"SMEMBERS #t", "BF.ADD #b x", "BF.INFO #b CAPACITY", "INCR #n;LPOP #l;GET #s", "INCR #n;LPUSH #n wrong",
	"EVAL return{redis.call('incr',KEYS[1]),true} 1 #n", "BLPOP #q 0", "BLMOVE #q #l LEFT RIGHT 0",
}

// linkWorld has replicas, and entries on their way to the log that are dropped, repeated and delayed.
type linkWorld struct {
	t        *testing.T
	random   *rand.Rand
	replicas [3]*machine
	// loadedAt is the index at which each replica last loaded a snapshot.
	loadedAt [3]uint64
	now      int64
	term     uint64
	flying   []linkEntry
	met      map[string]int // how often each interesting thing has happened
}

// linkEntry is a proposal. answered gets the replies that the replica at makes.
type linkEntry struct {
	body      []byte
	units, at int
	proto     int
	answered  func(replies []respclient.Value)
}

// linkClient runs a program as a proxy does.
type linkClient struct {
	name          string
	proto         int
	program, want []string
	link, batch   uint64
	// done commands have been answered. The batch in flight has the next size of them, and began after index since.
	done, size, answered int
	since                uint64
	fed                  int // jobs in its queue so far
}

const linkProgramLength = 40

func newLinkWorld(t *testing.T, seed uint64, met map[string]int) *linkWorld {
	w := &linkWorld{t: t, random: rand.New(rand.NewPCG(seed, 0)), now: testTime, met: met}
	for i := range w.replicas {
		w.replicas[i] = newMachine()
	}
	w.log(EntryInit, genesis(t, 1), 0, nil)
	return w
}

func (w *linkWorld) log(kind EntryKind, body []byte, at int, targets []Target) {
	w.now += w.random.Int64N(5)
	data := append(AppendEntryHeader(nil, EntryHeader{Kind: kind, Time: w.now, Seed: w.random.Uint64()}), body...)
	for i, m := range w.replicas {
		var own []Target
		if i == at {
			own = targets
		}
		testenv.Must(w.t, m.Apply(m.Index()+1, data, own))
	}
}

func (w *linkWorld) commit(e linkEntry) {
	rec := &replytest.Recorder{Proto: e.proto}
	w.log(EntryCalls, e.body, e.at, []Target{{Units: e.units, Reply: rec}})
	if replies, _ := rec.Take(); e.answered != nil {
		e.answered(replies)
	}
}

// newClient makes a program, and runs it on a machine without faults to learn its replies.
func (w *linkWorld) newClient(name string, plain *machine) *linkClient {
	c := &linkClient{name: name, proto: 2 + w.random.IntN(2)}
	for i := range linkProgramLength {
		call(w.t, plain, "RPUSH", name+"q", fmt.Sprint(i))
	}
	for range linkProgramLength {
		line := strings.ReplaceAll(linkCommands[w.random.IntN(len(linkCommands))], "#", name)
		rec := &replytest.Recorder{Proto: c.proto}
		data := rawEntry(EntryCalls, testTime, appendLine(nil, line))
		testenv.Must(w.t, plain.Apply(plain.Index()+1, data, []Target{{Units: 1, Reply: rec}}))
		replies, _ := rec.Take()
		c.program = append(c.program, line)
		c.want = append(c.want, replytest.Render(replies[0]))
	}
	w.commit(linkEntry{body: command.AppendCall(nil, 0, link.OpenCall(name)), units: 1, answered: func(r []respclient.Value) {
		c.link = uint64(r[0].Int)
	}})
	return c
}

// send numbers the next commands, and spreads them over several entries, as a node may.
func (w *linkWorld) send(c *linkClient) {
	c.batch += 1 + w.random.Uint64N(2)
	c.size = min(1+w.random.IntN(6), len(c.program)-c.done)
	c.answered = 0
	c.since = w.replicas[0].Index()
	step := link.Step{Link: c.link, Batch: c.batch, User: []byte(c.name)}
	if c.proto == 3 {
		step.Flags = link.RESP3
	}
	blocks := func(position int) bool { return strings.HasPrefix(c.program[c.done+position], "BL") }
	for position := 0; position < c.size; {
		e := linkEntry{at: w.random.IntN(len(w.replicas)), proto: c.proto}
		first, done := position, c.done
		for more := true; more; {
			step.Position = uint64(position)
			e.body = appendLine(step.Append(e.body), c.program[done+position])
			e.units++
			position++
			more = position < c.size && !blocks(position-1) && !blocks(position) && w.random.IntN(3) > 0
		}
		e.answered = func(replies []respclient.Value) { w.checkDirect(c, step.Batch, done+first, replies) }
		w.flying = append(w.flying, e)
	}
}

// checkDirect checks the replies to numbered commands, the first of which is at that place of the program.
func (w *linkWorld) checkDirect(c *linkClient, batch uint64, place int, replies []respclient.Value) {
	for i, reply := range replies {
		if reply.Str == link.ErrSkipped {
			w.met["a command is skipped"]++
			continue
		}
		if batch != c.batch || c.size == 0 {
			w.t.Fatalf("%s has run after its batch was over", c.program[place+i])
		}
		w.expect(c, place+i, reply)
		if c.answered++; c.answered == c.size {
			w.met["a batch needs no SETTLE"]++
			c.done += c.size
			c.size = 0
		}
	}
}

func (w *linkWorld) expect(c *linkClient, place int, reply respclient.Value) {
	if got := replytest.Render(reply); got != c.want[place] {
		w.t.Fatalf("command %d of %s, %s: got %s, want %s", place, c.name, c.program[place], got, c.want[place])
	}
}

func (w *linkWorld) settle(c *linkClient) {
	batch, at := c.batch, w.random.IntN(len(w.replicas))
	body := command.AppendCall(nil, 0, link.SettleCall(c.name, c.link, batch))
	w.flying = append(w.flying, linkEntry{body: body, units: 1, at: at, proto: c.proto, answered: func(r []respclient.Value) {
		if batch != c.batch || c.size == 0 {
			return
		}
		if r[0].IsError() || len(r[0].Elems) < c.answered {
			w.t.Fatalf("SETTLE after %d replies: %s", c.answered, replytest.Render(r[0]))
		}
		for i, reply := range r[0].Elems {
			if reply.Str == link.ErrReplyLost && w.loadedAt[at] > c.since {
				w.met["a reply is lost with a snapshot"]++
				continue
			}
			w.expect(c, c.done+i, reply)
			w.met["SETTLE has a reply"]++
		}
		c.done += len(r[0].Elems)
		c.size = 0
	}})
}

func (w *linkWorld) feed(c *linkClient) {
	if c.fed < linkProgramLength {
		waited := w.replicas[0].BlockedCount()
		w.commit(linkEntry{body: appendLine(nil, fmt.Sprint("RPUSH ", c.name, "q ", c.fed)), units: 1})
		w.met["a wait is served"] += waited - w.replicas[0].BlockedCount()
		c.fed++
	}
}

// deliver lets one of the entries in flight arrive, perhaps not for the last time, or loses it.
func (w *linkWorld) deliver() {
	if len(w.flying) == 0 {
		return
	}
	i := 0
	if w.random.IntN(3) == 0 {
		i = w.random.IntN(len(w.flying))
	}
	e := w.flying[i]
	w.flying = slices.Delete(w.flying, i, i+1)
	switch w.random.IntN(10) {
	case 0:
		return
	case 1, 2:
		w.flying = append(w.flying, e)
	case 3:
		e.answered = nil // Its node dies before it replies.
	}
	w.commit(e)
}

func (w *linkWorld) disturb() {
	switch i := w.random.IntN(len(w.replicas)); w.random.IntN(3) {
	case 0:
		w.term++
		w.met["a new term ends a wait"] += w.replicas[0].BlockedCount()
		w.log(EntryTermStart, toJSON(w.t, TermStart{Term: w.term, NodeID: "n"}), 0, nil)
	case 1:
		w.log(EntryUnblock, AppendUnblock(nil, w.replicas[0].core.Blocked.Last, command.UnblockGone), 0, nil)
	default:
		w.replicas[i] = restored(w.t, snapshotOf(w.t, w.replicas[(i+1)%len(w.replicas)]))
		w.loadedAt[i] = w.replicas[i].Index()
	}
}

// Whatever happens to the entries, data and replies are those of one execution without faults.
func TestLinksRunEachCommandOnce(t *testing.T) {
	seeds := uint64(1000)
	if testing.Short() {
		seeds = 30
	}
	met := map[string]int{}
	for seed := range seeds {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { newLinkWorld(t, seed, met).play() }) {
			return
		}
	}
	for _, what := range []string{
		"a command is skipped", "a batch needs no SETTLE", "SETTLE has a reply", "a reply is lost with a snapshot",
		"a wait is served", "a new term ends a wait",
	} {
		if met[what] == 0 {
			t.Errorf("never met: %s", what)
		}
	}
}

func (w *linkWorld) play() {
	plain := newMachine()
	applyNext(w.t, plain, rawEntry(EntryInit, testTime, genesis(w.t, 1)))
	clients := []*linkClient{w.newClient("a", plain), w.newClient("b", plain), w.newClient("c", plain)}
	for slices.ContainsFunc(clients, func(c *linkClient) bool { return c.done < len(c.program) }) {
		switch c, roll := clients[w.random.IntN(len(clients))], w.random.IntN(40); {
		case c.size == 0 && c.done < len(c.program):
			w.send(c)
		case roll < 4 && c.size > 0:
			w.settle(c)
		case roll == 4:
			w.feed(c)
		case roll == 5:
			w.disturb()
		default:
			w.deliver()
		}
	}
	for len(w.flying) > 0 {
		w.deliver()
	}
	for _, c := range clients {
		for range linkProgramLength {
			w.feed(c)
		}
		for suffix := range strings.SplitSeq("nsklzhtbq", "") {
			w.expectKey(plain, c.name+suffix)
		}
	}
	for i, m := range w.replicas {
		if m.Digest() != w.replicas[0].Digest() {
			w.t.Errorf("replica %d differs", i)
		}
	}
}

func (w *linkWorld) expectKey(plain *machine, key string) {
	read := []string{"DUMP", key}
	if viewCall(plain, "TYPE", key).Str == "list" { // Its encoding depends on its history.
		read = []string{"LRANGE", key, "0", "-1"}
	}
	if got, want := viewCall(w.replicas[0], read...), viewCall(plain, read...); !equalValues(got, want) {
		w.t.Errorf("%s is %s, want %s", key, replytest.Render(got), replytest.Render(want))
	}
}
