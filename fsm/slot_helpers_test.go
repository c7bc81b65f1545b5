package fsm

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// mockPeer takes a shard through the slot protocol by making up the reports of a second shard.
type mockPeer struct {
	t       testing.TB
	shard   *machine
	log     func(k EntryKind, body []byte, units ...int) []respclient.Value
	version uint64
	peers   map[string]slots.Peer // for its reports
}

// foundedReplicas returns replicas that own all slots, and their peer.
func foundedReplicas(t testing.TB) (*replicas, *mockPeer) {
	r := newReplicas(t)
	t.Cleanup(r.agree)
	return r, peerOf(r).found()
}

func peerOf(r *replicas) *mockPeer { return &mockPeer{t: r.t, shard: r.m[0], log: r.apply} }

// foundedMachine returns a single machine that owns all slots, and its peer.
func foundedMachine(t testing.TB) (*machine, *mockPeer) {
	m := newMachine()
	p := &mockPeer{t: t, shard: m, log: func(k EntryKind, body []byte, _ ...int) []respclient.Value {
		applyNext(t, m, rawEntry(k, testTime, body))
		return nil
	}}
	p.log(EntryInit, genesis(t, DatabasesDefault))
	return m, p.found()
}

func slotsOfKeys(keys ...string) (set slots.Set) {
	for _, key := range keys {
		set.Add(slots.Of([]byte(key)))
	}
	return set
}

func (p *mockPeer) logStep(step slots.Step) []respclient.Value {
	body, err := AppendSlots(nil, step)
	testenv.Must(p.t, err)
	return p.log(EntrySlots, body)
}

// step applies a step that must be allowed, and returns the replies to blocked calls.
func (p *mockPeer) step(step slots.Step) []respclient.Value {
	p.t.Helper()
	_, err := p.shard.CheckSlots(step)
	testenv.Must(p.t, err)
	return p.logStep(step)
}

// refuse checks that a step is refused for a reason, and has no effect if it is logged anyway.
func (p *mockPeer) refuse(step slots.Step, reason string) {
	p.t.Helper()
	was := p.shard.Slots()
	_, err := p.shard.CheckSlots(step)
	p.logStep(step)
	if err == nil || !strings.Contains(err.Error(), reason) || p.shard.Slots() != was {
		p.t.Fatalf("%s: error %v, want %q and no change", step.Op, err, reason)
	}
}

func (p *mockPeer) report(im *slots.Import, owned slots.Set) *slots.Report {
	p.version++
	return &slots.Report{
		Cluster: "test", Shard: "peer", Revision: slots.Revision{Version: p.version}, Import: im,
		Claims: slots.Claims{Owned: owned}, Peers: p.peers,
	}
}

// observe shows the shard the peer's import. Without one, the shard takes back what it has released.
func (p *mockPeer) observe(im *slots.Import) {
	p.step(slots.Step{Op: slots.OpObserve, Report: p.report(im, slots.Set{})})
}

func (p *mockPeer) found() *mockPeer {
	p.step(slots.Step{Op: slots.OpFound})
	p.observe(nil)
	return p
}

func (p *mockPeer) releaseStep(set slots.Set) slots.Step {
	return slots.Step{Op: slots.OpRelease, Move: &slots.Move{
		Source: "test", Target: "peer", SourceIncarnation: p.shard.Slots().Incarnation, StartRevision: slots.Revision{Version: p.version}, Slots: set,
	}}
}

func (p *mockPeer) release(set slots.Set) []respclient.Value { return p.step(p.releaseStep(set)) }

// take completes a move to the peer, which leaves garbage behind.
func (p *mockPeer) take(set slots.Set) {
	step := p.releaseStep(set)
	p.step(step)
	p.observe(&slots.Import{Move: *step.Move, Last: slots.Batch{Release: slots.ReleasePoint{Version: 1}}})
}

func (p *mockPeer) sweepAll() (sweeps int) {
	for ; p.shard.NeedsSweep(); sweeps++ {
		p.step(slots.Step{Op: slots.OpSweep})
	}
	return sweeps
}

// beginReturn takes slots and begins to move them back.
func (p *mockPeer) beginReturn(set slots.Set) {
	p.take(set)
	p.sweepAll()
	p.step(slots.Step{Op: slots.OpMigrate, Migration: "m", Shard: "peer", Slots: set})
	p.step(slots.Step{Op: slots.OpBegin, Migration: "m", Report: p.report(nil, set)})
}

func (p *mockPeer) endReturn() {
	p.peers = map[string]slots.Peer{"test": {Handover: 1}}
	last := slots.Batch{Seq: 1, Synced: true, Release: slots.ReleasePoint{Version: 1}}
	p.step(slots.Step{Op: slots.OpBatch, Move: &p.shard.Slots().Import.Move, Batch: last})
}

// plant stores a key in database 0 as the copy of a move would.
func plant(m *machine, key string, deadline int64) {
	m.core.DBs[0].Put(m.core.Hash.Sum([]byte(key)), store.NewItem(key, store.RawValue("planted"), deadline, m.core.Gen))
}

func replyHas(t testing.TB, got respclient.Value, want string) {
	t.Helper()
	if text := replytest.Render(got); !strings.Contains(text, want) {
		t.Errorf("got %.300s, want %s", text, want)
	}
}

// answers runs a command line and checks that the rendered reply contains want.
func (r *replicas) answers(line, want string) {
	r.t.Helper()
	replyHas(r.t, r.run(strings.Fields(line)...), want)
}

func (r *replicas) transact(watches []command.Watch, lines ...string) respclient.Value {
	var calls []command.Call
	for _, line := range lines {
		calls = append(calls, command.Call{Args: splitWords(line)})
	}
	return r.apply(EntryCalls, command.AppendTxn(nil, watches, calls), 1)[0]
}
