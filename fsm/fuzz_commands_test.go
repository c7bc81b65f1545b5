package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/memory/evict"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The operations of a program.
const (
	opCall        = iota // one logged call
	opCall2              // the same, to make calls more likely
	opEntry              // an entry of several calls and transactions
	opView               // a read, or a transaction of reads, on all replicas
	opClock              // time passes, or a leader with a slower clock takes over
	opExpire             // the leader removes what is due
	opWatch              // WATCH, for the next transaction
	opSnapshot           // a snapshot is held, the follower is restored from one, or one is kept for the end
	opCluster            // an entry about the cluster
	opKinds              // the number of operations
	programOpsMax = 60
)

// FuzzCommands runs a program on three replicas: a leader, one that holds a snapshot while it writes, and a follower
// that discards replies and is restored from snapshots. Their replies and digests must agree, as must those of two
// machines that replay the log, one from the start and one from a snapshot.
func FuzzCommands(f *testing.F) {
	v := newVocabulary(f)
	for _, p := range testenv.Size(nil, scriptPrograms(v)) { // TestPropagateRandomPrograms always runs these
		f.Add(p)
	}
	for seed := range uint64(8) {
		f.Add(randomProgram(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		defer watchdog()()
		runProgram(t, v, data)
	})
}

// scriptPrograms converts the behaviour scripts into programs of at most programOpsMax calls.
func scriptPrograms(v *vocabulary) [][]byte {
	var out [][]byte
	for calls := range slices.Chunk(v.script, programOpsMax) {
		var p []byte
		for _, c := range calls {
			p = v.appendCall(p, c)
		}
		out = append(out, p)
	}
	return out
}

func randomProgram(seed uint64) []byte {
	rng := rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16)})
	p := make([]byte, 800)
	_, _ = rng.Read(p)
	return p
}

// groupProgram returns runs of consecutive script calls from one command group, interleaved with snapshots.
func groupProgram(v *vocabulary, group string, seed uint64) []byte {
	const inARow = 12
	rng := rand.New(rand.NewPCG(seed, 1))
	calls := slices.DeleteFunc(slices.Clone(v.script), func(c scriptCall) bool { return testTable().Get(c.name).Group != group })
	var p []byte
	for range programOpsMax / inARow {
		from := rng.IntN(max(1, len(calls)-inARow))
		for _, c := range calls[from:min(from+inARow, len(calls))] {
			p = v.appendCall(p, c)
			if rng.IntN(4) == 0 {
				p = append(p, opSnapshot, byte(rng.IntN(3)))
			}
		}
	}
	return p
}

// Programs must get a successful reply from every command. Each program uses one command group, so that its
// commands find values of the right type.
func TestProgramsReachEveryCommand(t *testing.T) {
	testenv.FullOnly(t, "FuzzCommands")
	all := newVocabulary(t)
	answered := map[string]bool{}
	for i, name := range all.names {
		group := testTable().Get(name).Group
		v := all.only(group)
		for seed := uint64(i) << 8; !answered[name] && seed < uint64(i)<<8+200; seed++ {
			maps.Copy(answered, runProgram(t, v, randomProgram(seed)).answered)
			if !answered[name] { // it may depend on an earlier command
				maps.Copy(answered, runProgram(t, all, groupProgram(all, group, seed)).answered)
			}
		}
	}
	// A few commands need more set-up than chance provides, so they get the calls that precede them in a script.
	for i, c := range all.script {
		if !answered[c.name] {
			var p []byte
			for _, c := range all.script[max(0, i+1-programOpsMax) : i+1] {
				p = all.appendCall(p, c)
			}
			maps.Copy(answered, runProgram(t, all, p).answered)
		}
	}
	if none := unanswered(answered); len(none) > 0 {
		t.Errorf("no program has a good answer from %q", none)
	}
}

func runProgram(t testing.TB, v *vocabulary, data []byte) *fleet {
	fl := newFleet(t, v)
	p := &program{rest: data}
	for n := 0; len(p.rest) > 0 && n < programOpsMax; n++ {
		fl.step(p)
	}
	fl.finish()
	return fl
}

// fleet holds the replicas and the log of one program.
type fleet struct {
	t      testing.TB
	v      *vocabulary
	leader *machine
	holder *machine
	// follower gets no targets: it writes its replies to command.Discard.
	follower *machine
	// shared makes follower take a snapshot before each entry, so that it copies whatever the others change in place.
	shared    bool
	log       [][]byte
	now       int64
	watches   []command.Watch
	held      *machineSnapshot // taken from holder
	heldBytes []byte           // its encoding at the time it was taken
	base      []byte           // a snapshot of the leader after baseLen entries
	baseLen   int
	trace     []string // printed on failure
	answered  map[string]bool
	clients   [2]*fuzzClients         // for leader and holder
	rename    func(key []byte) []byte // if not nil, it changes the keys of each call
	applied   func()                  // if not nil, it is called after each entry
	noFeeds   bool                    // keeps programs from creating feeds
}

func newFleet(t testing.TB, v *vocabulary) *fleet {
	fl := &fleet{t: t, v: v, leader: newMachine(), holder: newMachine(), follower: newMachine(), shared: true, now: testTime, answered: map[string]bool{}}
	for i, m := range fl.replicas()[:2] {
		fl.clients[i] = &fuzzClients{blocked: map[uint64]*replytest.Recorder{}}
		m.SetBlockedClients(fl.clients[i])
	}
	fl.apply(EntryInit, genesis(t, fuzzDBs))
	return fl
}

func (fl *fleet) note(format string, a ...any) {
	fl.trace = append(fl.trace, fmt.Sprintf(format, a...))
}

func (fl *fleet) fatal(format string, a ...any) {
	fl.t.Helper()
	from := max(0, len(fl.trace)-traceMax)
	fl.t.Fatalf("%s\nafter %d more:\n%s", fmt.Sprintf(format, a...), from, strings.Join(fl.trace[from:], "\n"))
}

// traceMax is how many operations the report of a failure lists.
const traceMax = 200

func quotedCall(c *command.Call) string {
	words := make([]string, 0, len(c.Args)+1)
	words = append(words, fmt.Sprintf("[%d]", c.DB))
	for _, a := range c.Args {
		if len(a) > vocabularyWordMax {
			words = append(words, fmt.Sprintf("<%d bytes %.20q...>", len(a), a))
			continue
		}
		words = append(words, splitargs.Quote(string(a)))
	}
	return strings.Join(words, " ")
}

func (fl *fleet) step(p *program) {
	switch p.below(opKinds) {
	case opCall, opCall2:
		fl.logCalls(p, 1)
	case opEntry:
		fl.logCalls(p, 1+p.below(6))
	case opView:
		fl.view(p)
	case opClock:
		fl.clock(p)
		fl.apply(EntryTick, nil)
	case opExpire:
		fl.evict()
		fl.apply(EntryExpire, binary.LittleEndian.AppendUint32(nil, uint32(p.below(4))))
	case opWatch:
		fl.watch(p)
	case opSnapshot:
		fl.snapshot(p)
	case opCluster:
		fl.clusterEntry(p)
	}
}

// logCalls appends an entry of n units.
func (fl *fleet) logCalls(p *program, n int) {
	fl.now++
	prop := command.NewProposal(nil)
	var units []int    // the size of each proposal
	var names []string // each unit's command, or "" for a transaction
	for range n {
		if n > 1 && p.below(2) == 1 {
			calls := fl.txn(p, func(*command.Spec) bool { return true })
			fl.note("  EXEC, %d watches", len(fl.watches))
			prop.AddTxn(fl.watches, calls)
			names = append(names, "")
			fl.watches = nil
		} else if c := fl.call(p); c.Spec != nil && !nodeLocal[c.Spec.Name] {
			fl.note("  %s", quotedCall(&c))
			if more := prop.Units - sum(units); more > 0 && c.Spec.Is(command.Blocking) {
				units = append(units, more) // a blocking call needs its own proposal
			}
			prop.AddCall(c.DB, c.Args)
			names = append(names, c.Spec.Name)
			if c.Spec.Is(command.Blocking) {
				units = append(units, 1)
			}
		}
		if more := prop.Units - sum(units); more > 0 && p.below(2) == 0 {
			units = append(units, more) // a proposal ends here
		}
	}
	if more := prop.Units - sum(units); more > 0 {
		units = append(units, more)
	}
	if prop.Units == 0 {
		return
	}
	kind := EntryCalls
	if len(fl.log)%fullEvery == 0 {
		kind = EntryCallsOOM
	}
	for i, v := range fl.apply(kind, prop.Body, units...) {
		if !v.IsError() && v.Kind != waits {
			fl.answered[names[i]] = true
		}
	}
}

// fullEvery is the interval between entries of kind EntryCallsOOM.
const fullEvery = 37

// evict applies an EntryEvict with one key per database. Half the time the versions are stale.
func (fl *fleet) evict() {
	var body []byte
	for db, ks := range fl.leader.core.DBs {
		if it := ks.RandomKey(uint64(len(fl.log))*0x9e3779b97f4a7c15, func(*store.Item) bool { return true }); it != nil {
			body = evict.Append(body, db, it.Version-uint64(len(fl.log)%2), it.Key())
		}
	}
	fl.apply(EntryEvict, body)
}

// call chooses a call, skipping any LCS that would take seconds.
func (fl *fleet) call(p *program) command.Call {
	c := p.call(fl.v, fl.now)
	if c.Spec != nil && fl.noFeeds && c.Spec.Group == "feed" {
		return command.Call{}
	}
	if c.Spec != nil && fl.rename != nil {
		refs, _ := c.Spec.FindKeys(c.Args)
		for _, ref := range refs {
			c.Args[ref.Pos] = fl.rename(c.Args[ref.Pos])
		}
	}
	if c.Spec == nil || c.Spec.Name != "lcs" || c.DB >= len(fl.leader.core.DBs) {
		return c
	}
	cells := 1
	for _, key := range c.Args[1:3] {
		if it := fl.leader.core.DBs[c.DB].Get(fl.leader.core.Hash.Sum(key), key); it != nil {
			cells *= it.Value().Len()
		}
	}
	if cells > StringBytesMax/400 && cells <= StringBytesMax/4 {
		return command.Call{}
	}
	return c
}

func sum(ns []int) (n int) {
	for _, x := range ns {
		n += x
	}
	return n
}

// txn chooses the calls of a transaction, including empty slots for connection commands.
func (fl *fleet) txn(p *program, allowed func(*command.Spec) bool) []command.Call {
	var calls []command.Call
	for range p.below(6) {
		c := fl.call(p)
		if c.Spec != nil && !nodeLocal[c.Spec.Name] && allowed(c.Spec) {
			fl.note("    %s", quotedCall(&c))
			calls = append(calls, c)
		} else if p.below(4) == 0 {
			calls = append(calls, command.Call{})
		}
	}
	return calls
}

// nodeLocal lists the commands whose replies depend on access times, which are not replicated.
var nodeLocal = map[string]bool{"object|idletime": true, "object|freq": true}

// apply applies an entry on all replicas, checks that leader and holder reply alike, and returns the replies.
func (fl *fleet) apply(k EntryKind, body []byte, units ...int) []respclient.Value {
	fl.t.Helper()
	fl.note("entry %d: kind %d, time %d", len(fl.log)+1, k, fl.now)
	data := AppendEntryHeader(nil, EntryHeader{Kind: k, Time: fl.now, Seed: uint64(len(fl.log)+1) * 7919})
	data = append(data, body...)
	fl.log = append(fl.log, data)
	index := uint64(len(fl.log))
	if fl.shared {
		fl.follower.Snapshot()
	}
	var first []respclient.Value
	for i, m := range fl.replicas() {
		rec := &replytest.Recorder{Proto: 2 + int(index%2)}
		var targets []Target
		var waiting []int // units
		unit := 0
		for _, n := range units {
			if at := unit; m != fl.follower {
				targets = append(targets, Target{Units: n, Reply: rec, OnBlocked: func(id uint64) {
					waiting = append(waiting, at)
					fl.clients[i].blocked[id] = &replytest.Recorder{Proto: rec.Proto}
				}})
			}
			unit += n
		}
		if err := m.Apply(index, bytes.Clone(data), targets); err != nil {
			fl.fatal("replica %d: %v", i, err)
		}
		if what := m.TakePanic(); what != "" {
			fl.fatal("replica %d: an executor panicked: %s", i, what)
		}
		got, ok := rec.Take()
		for _, at := range waiting {
			got = slices.Insert(got, min(at, len(got)), respclient.Value{Kind: waits})
		}
		if !ok || m != fl.follower && len(got) != sum(units) {
			fl.fatal("replica %d: %d replies to %d units, complete: %t", i, len(got), sum(units), ok)
		}
		switch {
		case i == 0:
			first = got
		case m == fl.holder && !slices.EqualFunc(first, got, equalValues):
			fl.fatal("replica %d replies %.2000q, the leader %.2000q", i, rendered(got), rendered(first))
		}
	}
	fl.checkServed()
	if fl.applied != nil {
		fl.applied()
	}
	return first
}

// waits is a placeholder for the reply of a blocked call.
const waits respclient.Kind = 0xff
