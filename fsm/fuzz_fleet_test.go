package fsm

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
)

func (fl *fleet) replicas() []*machine { return []*machine{fl.leader, fl.holder, fl.follower} }

// view runs the same read on all replicas.
func (fl *fleet) view(p *program) {
	readOnly := func(s *command.Spec) bool { return !s.Is(command.Write) }
	o := command.ReadOptions{Clock: fl.now + int64(p.below(3)), LeaderClock: p.below(2) == 1, NoTouch: p.below(2) == 1, Seed: uint64(p.byte())}
	if p.below(4) == 0 {
		calls := fl.txn(p, readOnly)
		fl.note("  read EXEC, %d watches, %+v", len(fl.watches), o)
		fl.compareViews(false, func(m *machine, r command.Reply) bool { return m.ViewTxn(fl.watches, calls, o, r) })
		fl.watches = nil
		return
	}
	c := fl.call(p)
	if c.Spec == nil || !readOnly(c.Spec) {
		return
	}
	fl.note("  read %s, %+v", quotedCall(&c), o)
	local := nodeLocal[c.Spec.Name]
	got := fl.compareViews(local, func(m *machine, r command.Reply) bool { return m.View([]command.Call{c}, o, r) })
	if got != nil && !got.IsError() {
		fl.answered[c.Spec.Name] = true
	}
}

// compareViews checks that all replicas give the same reply and returns it, or nil if the read is abandoned. For a
// node-local command only the reply types must match.
func (fl *fleet) compareViews(local bool, view func(m *machine, r command.Reply) bool) (first *respclient.Value) {
	fl.t.Helper()
	for i, m := range fl.replicas() {
		rec := &replytest.Recorder{Proto: 3}
		held := view(m, rec)
		all, ok := rec.Take()
		if what := m.TakePanic(); what != "" {
			fl.fatal("replica %d: an executor panicked: %s", i, what)
		}
		var got *respclient.Value
		if held {
			if !ok || len(all) != 1 {
				fl.fatal("replica %d: %d replies, complete: %t", i, len(all), ok)
			}
			got = &all[0]
		}
		if i == 0 {
			first = got
			continue
		}
		if (got == nil) != (first == nil) || got != nil && !equalValues(*got, *first) && !(local && got.Kind == first.Kind) {
			fl.fatal("replica %d replies %.2000q, the leader %.2000q", i, printedView(got), printedView(first))
		}
	}
	return first
}

func printedView(v *respclient.Value) string {
	if v == nil {
		return "too late"
	}
	return replytest.Render(*v)
}

// clock advances time by a fixed step or to within a millisecond of the next deadline. It may also go backwards, like
// the clock of a new leader.
func (fl *fleet) clock(p *program) {
	steps := []int64{0, 1, 100, 1000, 60_000, 86_400_000, -1, -5000}
	n := p.below(2 * len(steps))
	if n < len(steps) {
		fl.now += steps[n]
		return
	}
	ks := fl.leader.core.DBs[n%len(fl.leader.core.DBs)]
	d, ok := ks.Deadlines.GetAt(0)
	if field, some := ks.Fields.GetAt(0); some && (!ok || field.At < d.At) {
		d, ok = field, true
	}
	if ok && d.At < fl.now+steps[5] {
		fl.now = d.At - 1 + int64(p.below(3))
	}
}

// watch watches a few keys and checks that all replicas record the same state.
func (fl *fleet) watch(p *program) {
	db, keys := p.below(3), make([][]byte, 1+p.below(3))
	for i := range keys {
		keys[i] = []byte(fuzzKeys[p.below(len(fuzzKeys))])
	}
	ws := fl.leader.Watch(db, keys, 0)
	for i, m := range fl.replicas() {
		if got := m.Watch(db, keys, 0); !reflect.DeepEqual(got, ws) {
			fl.fatal("replica %d watches %+v, the leader %+v", i, got, ws)
		}
		if holds, want := m.WatchesHold(fl.watches), fl.leader.WatchesHold(fl.watches); holds != want {
			fl.fatal("replica %d: the watches hold: %t, of the leader: %t", i, holds, want)
		}
	}
	fl.note("WATCH %q in %d", keys, db)
	fl.watches = append(fl.watches, ws...)
}

// snapshot performs one of three snapshot operations, none of which may affect the state.
func (fl *fleet) snapshot(p *program) {
	switch p.below(3) {
	case 0:
		fl.note("the second replica's snapshot")
		fl.checkHeld()
		fl.held = fl.holder.Snapshot()
		fl.heldBytes = snapshotBytes(fl.t, fl.held)
	case 1:
		fl.note("the follower is restored")
		b := snapshotBytes(fl.t, fl.holder.Snapshot())
		fl.follower, fl.shared = newMachine(), !fl.shared
		fl.restore(fl.follower, b)
	case 2:
		fl.note("a snapshot is kept for the end")
		fl.base, fl.baseLen = snapshotBytes(fl.t, fl.leader.Snapshot()), len(fl.log)
	}
}

func (fl *fleet) restore(m *machine, b []byte) {
	fl.t.Helper()
	if err := m.Restore(bytes.NewReader(b)); err != nil {
		fl.fatal("restore: %v", err)
	}
}

// checkHeld checks that the held snapshot has not changed.
func (fl *fleet) checkHeld() {
	fl.t.Helper()
	if fl.held != nil && !bytes.Equal(snapshotBytes(fl.t, fl.held), fl.heldBytes) {
		fl.fatal("a snapshot changed after it was taken")
	}
}

// fuzzClients records the replies to a replica's blocked calls.
type fuzzClients struct {
	blocked map[uint64]*replytest.Recorder
	served  []string
}

func (c *fuzzClients) OnRemoteBlocked(_, _ uint64) {}

func (c *fuzzClients) Reply(id uint64) command.Reply {
	if rec := c.blocked[id]; rec != nil {
		return rec
	}
	return nil
}

func (*fuzzClients) Orphaned(uint64) bool { return false }

func (c *fuzzClients) Served(id uint64) {
	if rec := c.blocked[id]; rec != nil {
		got, ok := rec.Take()
		c.served = append(c.served, fmt.Sprint(id, ok, rendered(got)))
		delete(c.blocked, id)
	}
}

// checkServed checks that both replying replicas gave the same replies to the same blocked calls.
func (fl *fleet) checkServed() {
	fl.t.Helper()
	a, b := fl.clients[0], fl.clients[1]
	if !slices.Equal(a.served, b.served) {
		fl.fatal("the second replica serves %q, the leader %q", b.served, a.served)
	}
	for _, what := range a.served {
		fl.note("    served: %s", what)
	}
	a.served, b.served = nil, nil
}

// clusterEntry applies a random entry that is not a client's command.
func (fl *fleet) clusterEntry(p *program) {
	id := string('a' + rune(p.below(3)))
	switch p.below(8) {
	case 0:
		fl.apply(EntryMember, toJSON(fl.t, Member{ID: id, RespAddr: p.bytes(3), Drained: p.below(2) == 1}))
	case 1:
		fl.apply(EntryForget, []byte(id))
	case 2:
		fl.apply(EntryTermStart, toJSON(fl.t, TermStart{Term: uint64(p.below(5)), NodeID: id}))
	case 3: // a second genesis must change nothing
		fl.apply(EntryInit, toJSON(fl.t, Genesis{ClusterID: id, Databases: 1 + p.below(20)}))
	case 4, 5: // small ids are likely to belong to calls that have blocked
		fl.apply(EntryUnblock, AppendUnblock(nil, uint64(p.below(10)), command.UnblockReason(1+p.below(3))))
	case 6:
		// In a shard, a break would give every reader a gap, and so end the comparison across a move.
		fl.apply(EntryFeeds, toJSON(fl.t, FeedStep{Keys: p.below(4), Break: p.below(8) == 1 && fl.leader.Slots() == nil}))
	case 7: // Chance alone would rarely create a feed and a group before it uses them.
		if !fl.noFeeds {
			fl.do(feedCalls[0])
			fl.do(feedCalls[1])
		}
	}
}

// finish compares the final state of the replicas and of machines that replay the log.
func (fl *fleet) finish() {
	fl.t.Helper()
	fl.checkHeld()
	replayed := newMachine()
	fl.replay(replayed, 0)
	remade := newMachine() // loading recomputes the memory accounting from scratch
	fl.restore(remade, snapshotOf(fl.t, fl.leader))
	all := append(fl.replicas(), replayed, remade)
	if fl.base != nil {
		later := newMachine()
		fl.restore(later, fl.base)
		fl.replay(later, fl.baseLen)
		all = append(all, later)
	}
	want := fl.leader.Digest()
	for i, m := range all {
		if got := m.Digest(); got != want || m.Index() != fl.leader.Index() || m.Now() != fl.leader.Now() {
			fl.fatal("machine %d has digest %s at %d, time %d, the leader %s at %d, time %d",
				i, got, m.Index(), m.Now(), want, fl.leader.Index(), fl.leader.Now())
		}
		if !reflect.DeepEqual(m.Cluster(), fl.leader.Cluster()) {
			fl.fatal("machine %d knows another cluster: %+v, the leader %+v", i, m.Cluster(), fl.leader.Cluster())
		}
		sum := store.Counts{}
		for _, ks := range m.core.DBs {
			sum = store.Counts{Bytes: sum.Bytes + ks.Bytes, Keys: sum.Keys + int64(ks.Keys), Volatile: sum.Volatile + int64(ks.Deadlines.Len())}
		}
		if all := *m.core.DBs[0].Total; all.Counts != sum || all != *fl.leader.core.DBs[0].Total {
			fl.fatal("machine %d holds %+v in all, its databases %+v, the leader's %+v", i, all, sum, *fl.leader.core.DBs[0].Total)
		}
		for db, ks := range m.core.DBs {
			if what := inconsistency(ks); what != "" {
				fl.fatal("machine %d, database %d: %s", i, db, what)
			}
		}
	}
}

func (fl *fleet) replay(m *machine, from int) {
	fl.t.Helper()
	for i, data := range fl.log[from:] {
		if err := m.Apply(uint64(from+i+1), bytes.Clone(data), nil); err != nil {
			fl.fatal("replay: %v", err)
		}
		if what := m.TakePanic(); what != "" {
			fl.fatal("replay: an executor panicked: %s", what)
		}
	}
}

// inconsistency describes a violated invariant of the keyspace, or returns "".
func inconsistency(ks *store.Keyspace) string {
	keys, deadlines, fields, bytes, what := 0, 0, 0, int64(0), ""
	ks.Items.Ascend(0, func(hash uint64, first *store.Item) bool {
		chain := store.AppendChain(nil, first)
		keys += len(chain)
		for i, it := range chain {
			bytes += it.Size()
			if at := it.ExpireAt(); at != 0 {
				deadlines++
				if !isIndexed(ks.Deadlines, store.Deadline{At: at, Hash: hash, Key: it.Key()}) {
					what = "the deadline of a key is not in order"
				}
			}
			if h := store.UnpackedHash(it); h != nil && h.FirstDeadline() != 0 {
				fields++
				if !isIndexed(ks.Fields, store.Deadline{At: h.FirstDeadline(), Hash: hash, Key: it.Key()}) ||
					len(slices.Collect(h.ExpiredFields(store.FieldDeadlineMax))) != h.Deadlines.Len() {
					what = "the deadline of a field is not in order"
				}
			}
			if i > 0 && chain[i-1].Key() == it.Key() {
				what = "a key is there twice"
			}
			if b, ok := it.Value().Obj.(*store.Blob); ok && (b.Size <= store.BlobBytesMin || len(b.Chunks) != (b.Size+store.ChunkBytes-1)/store.ChunkBytes) {
				what = "a blob of the wrong size"
			}
		}
		return true
	})
	switch {
	case what != "":
	case bytes != ks.Bytes:
		what = fmt.Sprintf("%d bytes are counted, its keys take %d", ks.Bytes, bytes)
	case keys != ks.Keys:
		what = "the keys are counted wrong"
	case deadlines != ks.Deadlines.Len():
		what = "a deadline has no key"
	case fields != ks.Fields.Len():
		what = "a deadline has no field"
	}
	return what
}

// neverSucceeds lists the commands that always fail here, and XGROUP DELCONSUMER, for which random programs never keep
// a group long enough. The stream scripts cover it. No script has a good call of the search commands here, whose
// replies are local to a node; search_test.go and search_hybrid_test.go cover those. Nor has any a call of FEED READ,
// whose positions the server makes up; feed_mirror_test.go runs it beside random programs.
var neverSucceeds = map[string]bool{
	"script|kill": true, "function|kill": true, "feed|_oom": true, "xgroup|delconsumer": true,
	"ft.info": true, "ft.hybrid": true, "ft.cursor|read": true, "ft.cursor|del": true, "feed|read": true,
}

// unanswered lists the commands that never succeeded.
func unanswered(answered map[string]bool) (none []string) {
	for _, s := range testTable().All() {
		for _, spec := range append(slices.Clone(s.Subcommands), s) {
			if spec.InFSM() && !answered[spec.Name] && !neverSucceeds[spec.Name] {
				none = append(none, spec.Name)
			}
		}
	}
	return none
}

func isIndexed(index *store.ExpiryIndex, d store.Deadline) (found bool) {
	index.Ascend(d, func(next store.Deadline) bool {
		found = next == d
		return false
	})
	return found
}
