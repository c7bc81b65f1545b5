package fsm

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestShardRefusesKeysOfOtherSlots(t *testing.T) {
	r, p := foundedReplicas(t)
	r.run("SET", "a", "1")
	r.run("RPUSH", "b", "1")
	watchA := r.m[0].Watch(0, words("a"), 0)
	p.release(slotsOfKeys("a"))
	seq := r.m[0].core.Seq
	for _, c := range [][2]string{
		{"SET a 2", "TRYAGAIN"}, {"GET a", "TRYAGAIN"}, {"SPUBLISH a m", "TRYAGAIN"}, {"PUBLISH a m", "(integer) 0"},
		{"EVAL return 1 a", "TRYAGAIN"}, {"MSET b 1 c 2", "CROSSSLOT"}, {"MGET b c", "CROSSSLOT"},
		{"SORT b STORE a", "CROSSSLOT"}, {"SORT b BY w*", "BY option"}, {"SORT_RO b GET w*", "GET option"},
		{"SORT b BY nosort GET #", `["1"]`}, {"SWAPDB 0 1", "cluster mode"}, {"FLUSHDB", "TRYAGAIN"}, {"FLUSHALL", "TRYAGAIN"},
		{"EVAL redis.call('flushall') 0", "(error) ERR the shard"},
	} {
		r.answers(c[0], c[1])
	}
	replyHas(t, r.transact(nil, "", "SET a 2"), "TRYAGAIN")
	replyHas(t, r.transact(nil, "SET c 1", "SET b 2"), "CROSSSLOT")
	replyHas(t, r.transact(nil, "SET c 1", "as default EVAL return 1 a"), "CROSSSLOT")
	replyHas(t, r.transact(nil, "SET c 1", "FLUSHALL"), "TRYAGAIN")
	replyHas(t, r.transact(watchA, "SET a 1"), "TRYAGAIN")
	replyHas(t, r.transact(watchA, "SET c 1"), "(nil")
	replyHas(t, r.transact(r.m[0].Watch(0, words("a"), 0), "SET c 1"), "(nil")
	if r.m[0].core.Seq != seq {
		t.Error("a refused unit changed a key")
	}
	r.answers("COPY b {b}2 DB 2", "(integer) 1")
	r.answers("MOVE b 1", "(integer) 1")

	r.m[0].SetRouter(func(int) string { return "peer:1" })
	rec := &replytest.Recorder{}
	r.m[0].ViewTxn(nil, []command.Call{{}, callOf("GET", "a")}, command.ReadOptions{}, rec)
	if got, _ := rec.Take(); !slices.Equal(rendered(got), []string{"(error) MOVED 15495 peer:1"}) {
		t.Errorf("a transaction of reads gets %q", rendered(got))
	}
}

func TestScriptsFollowClusterRules(t *testing.T) {
	r, p := foundedReplicas(t)
	p.release(slotsOfKeys("a"))
	r.m[0].SetRouter(func(int) string { return "known-to-one-node:1" })
	const setBoth = "redis.call('set', 'b', 1) return redis.call('set', 'c', 1)"
	for _, c := range [][3]string{
		{"return redis.pcall('get', 'a')", "0", "non local key"},
		{"return redis.call('spublish', 'a', 'm')", "0", "non local key"},
		{"return redis.call('mget', 'b', 'c')", "0", "non local key"},
		{setBoth, "1 b", "OK"},
		{"#!lua\n" + setBoth, "0", "same slot"},
		{"#!lua\nreturn redis.call('get', 'c')", "1 b", "same slot"},
		{"#!lua\nreturn redis.call('set', '{b}2', 1)", "1 b", "OK"},
		{"#!lua flags=allow-cross-slot-keys\n" + setBoth, "1 b", "OK"},
		{"#!lua flags=allow-cross-slot-keys\n" + setBoth, "2 b c", "CROSSSLOT"},
		{"#!lua flags=no-writes,no-cluster\nreturn 1", "0", "'no-cluster' flag"},
	} {
		replyHas(t, r.run(append([]string{"EVAL", c[0]}, strings.Fields(c[1])...)...), c[2])
	}
	r.run("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return redis.call('get', 'c') end)")
	r.answers("FCALL f 1 b", "same slot")
	r.answers("FCALL f 1 c", `"1"`)
}

func TestBlockedClientsFollowTheirSlots(t *testing.T) {
	r := newReplicas(t)
	body, _ := encodeCalls("BLMOVE b c LEFT LEFT 0", "BLPOP a 0", "BLPOP b b 0")
	r.apply(EntryCalls, body)
	reads := &replytest.Recorder{}
	for _, streams := range []string{"b c 0 0", "a 0", "c 0"} {
		r.m[0].ViewBlocking(new(callOf(strings.Fields("XREAD BLOCK 0 STREAMS "+streams)...)), command.ReadOptions{}, reads)
	}
	p := peerOf(r)
	unblocks := func(step slots.Step, want string) {
		t.Helper()
		calls := p.step(step)
		read, _ := reads.Take()
		if len(calls) != 1 || len(read) != 1 {
			t.Fatalf("%s answers the calls %q and the reads %q", step.Op, rendered(calls), rendered(read))
		}
		replyHas(t, calls[0], want)
		replyHas(t, read[0], want)
	}
	unblocks(slots.Step{Op: slots.OpFound}, "CROSSSLOT")
	p.observe(nil)
	for _, m := range r.m {
		addr := "" // The router must have heard of the release before it is asked.
		m.OnSlots(func() { addr = "peer:1" })
		m.SetRouter(func(int) string { return addr })
	}
	unblocks(p.releaseStep(slotsOfKeys("a")), "MOVED 15495 peer:1")
	body, _ = encodeCalls("RPUSH b x")
	replyHas(t, r.apply(EntryCalls, body)[0], `"x"`)
	r.agree()
}

func TestWatchFailsOnceItsSlotHasLeft(t *testing.T) {
	r, p := foundedReplicas(t)
	r.run("SET", "a", "1")
	r.run("SET", "b", "1")
	for _, set := range []slots.Set{slotsOfKeys("a"), slotsOfKeys("a"), slots.All()} {
		moved, others := r.m[0].Watch(0, words("a", "{a}absent"), 0), r.m[0].Watch(0, words("b", "c"), 0)
		p.release(set)
		moved = append(moved, r.m[0].Watch(0, words("a", "{a}absent"), 0)...)
		p.observe(nil)
		for i := range moved {
			replyHas(t, r.transact(moved[i:i+1], "GET a"), "(nil")
		}
		replyHas(t, r.transact(r.m[0].Watch(0, words("a", "{a}absent"), 0), "GET a"), `["1"]`)
		if set != slots.All() {
			replyHas(t, r.transact(others, "GET b"), `["1"]`)
		}
	}
}

// Two shards own one slot. In one of them, every word of the test scripts is a hidden key. No call may tell them apart
// or change those keys, and a call must be refused if any one of its keys is elsewhere.
//
//test:checkptr
func TestNoCommandReachesHiddenKeys(t *testing.T) {
	v, hidden := newVocabulary(t), slots.All().Minus(slotsOfKeys("own"))
	full, p := foundedMachine(t)
	bare, q := foundedMachine(t)
	p.beginReturn(hidden)
	q.beginReturn(hidden)
	for i, word := range slices.Concat(v.words, fuzzKeys) {
		if hidden.Has(slots.Of([]byte(word))) {
			plant(full, word, int64(i%2))
		}
	}
	planted := full.core.DBs[0].Hidden
	try := func(args [][]byte) string {
		unit := command.AppendTxn(nil, nil, []command.Call{{Args: args}}) // In a transaction nothing blocks.
		got, want := applyUnit(t, full, unit), applyUnit(t, bare, unit)
		line := strings.ToLower(string(bytes.Join(args, []byte(" "))))
		varies := strings.HasPrefix(line, "scan") || strings.Contains(line, "randomkey")
		if !varies && !equalValues(got, want) || full.core.DBs[0].Hidden != planted || bare.core.DBs[0].Total.Hidden.Keys > 0 {
			t.Fatalf("%.200q gets %.200s with hidden keys and %.200s without", line, replytest.Render(got), replytest.Render(want))
		}
		return got.Str
	}
	for _, c := range tableCalls(t, v) {
		refs, _ := c.Spec.FindKeys(c.Args)
		for _, ref := range refs {
			c.Args[ref.Pos] = append([]byte("{own}"), c.Args[ref.Pos]...)
		}
		try(c.Args)
		for _, ref := range refs {
			args := slices.Clone(c.Args)
			args[ref.Pos] = []byte("a")
			text := try(args)
			feedIsFull := strings.Contains(text, "FEEDFULL") // An earlier call may have created one that refuses writes.
			if text != command.ErrCrossSlot && !strings.HasPrefix(text, "TRYAGAIN") && !feedIsFull {
				t.Fatalf("%.40q is not refused, but gets %q", args, text)
			}
		}
	}
	for _, it := range full.core.DBs[0].InSlots(&hidden) {
		if it.Version != 0 || it.Access.Load() != 0 {
			t.Errorf("the hidden key %q was touched", it.Key())
		}
	}
}

// tableCalls returns calls of every command: those of the test scripts, and mutations of them.
func tableCalls(t *testing.T, v *vocabulary) (calls []command.Call) {
	for _, c := range v.script {
		calls = append(calls, callOf(v.calls[c.name][c.n]...))
		tame(&calls[len(calls)-1])
	}
	for seed := range uint64(testenv.Size(20, 1000)) {
		for p := (&program{rest: randomProgram(seed)}); len(p.rest) > 0; {
			if c := p.call(v, testTime); c.Spec != nil && c.Spec.Name != "lcs" { // LCS of long values takes seconds.
				calls = append(calls, c)
			}
		}
	}
	t.Logf("%d calls of %d commands", len(calls), len(v.names))
	return calls
}

// Replicas, snapshots and replays must agree while random programs run and slots come and go.
func TestProgramsAgreeOnAShard(t *testing.T) {
	for seed := range uint64(testenv.Size(6, 300)) {
		fl, prog := newFleet(t, newVocabulary(t)), &program{rest: randomProgram(seed)}
		p := &mockPeer{t: t, shard: fl.leader, log: fl.apply}
		for _, event := range []func(){
			func() { p.found() },
			func() { p.release(slotsOfKeys("a", "b")) },
			func() { p.observe(nil) },
			func() { p.take(slotsOfKeys("b", "c")) },
			func() { p.beginReturn(slotsOfKeys("d")) },
			p.endReturn,
			fl.finish,
		} {
			for range programOpsMax / 6 {
				fl.step(prog)
			}
			event()
		}
	}
}
