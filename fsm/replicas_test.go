package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// replicas are three machines that apply the same log in different ways. Replica 0 simply applies it. Replica 1 holds a
// snapshot across every entry, so that each change has to copy. Replica 2 is restored from replica 0 every few entries.
// Any disagreement between them fails the test.
type replicas struct {
	t            testing.TB
	m            [3]*machine
	index        uint64
	now          int64
	proto        int              // RESP version of the replies to entries
	fewSnapshots bool             // take and restore snapshots only every tenth entry
	waiter       uint64           // id of the last call that blocked
	held         *machineSnapshot // held by replica 1
	heldBytes    []byte           // its encoding at the time it was taken
}

const restoreEvery = 5 // entries

func newReplicas(t testing.TB) *replicas {
	r := &replicas{t: t, m: [3]*machine{newMachine(), newMachine(), newMachine()}, now: testTime, proto: 3}
	r.apply(EntryInit, genesis(t, DatabasesDefault))
	return r
}

// apply applies an entry on all replicas and returns the replies. units has the size of each waiting proposal.
func (r *replicas) apply(k EntryKind, body []byte, units ...int) (first []respclient.Value) {
	r.t.Helper()
	r.index++
	data := append(AppendEntryHeader(nil, EntryHeader{Kind: k, Time: r.now, Seed: r.index * 7919}), body...)
	if !r.fewSnapshots || r.index%10 == 0 {
		r.hold()
	}
	for i, m := range r.m {
		rec := &replytest.Recorder{Proto: r.proto}
		var targets []Target
		for _, n := range units {
			targets = append(targets, Target{Units: n, Reply: rec, OnBlocked: func(id uint64) { r.waiter = id }})
		}
		m.SetBlockedClients(oneClient{rec})
		testenv.Must(r.t, m.Apply(r.index, bytes.Clone(data), targets))
		got, ok := rec.Take()
		if i == 0 {
			first = got
		}
		if !ok || !slices.EqualFunc(first, got, equalValues) {
			r.t.Fatalf("%.200q: replica %d replies %.300q (complete: %t), replica 0 %.300q",
				body, i, rendered(got), ok, rendered(first))
		}
	}
	if r.index%restoreEvery == 0 && (!r.fewSnapshots || r.index%10 == 5) {
		r.m[2] = restored(r.t, snapshotOf(r.t, r.m[0]))
	}
	return first
}

// oneClient sends the replies of all blocked calls to one Reply.
type oneClient struct{ to command.Reply }

func (c oneClient) OnRemoteBlocked(_, _ uint64) {}
func (c oneClient) Reply(uint64) command.Reply  { return c.to }
func (c oneClient) Orphaned(uint64) bool        { return false }
func (c oneClient) Served(uint64)               {}

// hold checks that the held snapshot has not changed since it was taken, and takes the next one.
func (r *replicas) hold() {
	r.t.Helper()
	if r.held != nil && !bytes.Equal(snapshotBytes(r.t, r.held), r.heldBytes) {
		r.t.Fatalf("a snapshot changed after it was taken, before entry %d", r.index)
	}
	r.held = r.m[1].Snapshot()
	r.heldBytes = snapshotBytes(r.t, r.held)
}

// agree checks that the digests are equal and that no executor has panicked.
func (r *replicas) agree() {
	r.t.Helper()
	want := r.m[0].Digest()
	for i, m := range r.m {
		if i > 0 && m.Digest() != want {
			r.t.Fatalf("replica %d differs from replica 0 at index %d", i, r.index)
		}
		if p := m.TakePanic(); p != "" {
			r.t.Fatalf("replica %d: an executor panicked: %s", i, p)
		}
	}
}

// run runs a command in database 0 with RESP2.
func (r *replicas) run(args ...string) respclient.Value {
	r.t.Helper()
	return r.do(0, 2, args)
}

// do handles a command as a server does: it validates it, and sends it through the log or runs it in a View.
func (r *replicas) do(db, proto int, args []string) respclient.Value {
	r.t.Helper()
	call := callOf(args...)
	call.DB = db
	refuse := func(text string) respclient.Value { return respclient.Value{Kind: respclient.Error, Str: text} }
	switch {
	case call.Spec == nil:
		return refuse(command.ErrUnknownCommand(call.Args))
	case !call.Spec.ArityOK(len(args)):
		return refuse(command.ErrWrongArgs(call.Spec))
	case !call.Spec.InFSM():
		return refuse(command.ErrUnknownSubcommand(call.Spec, call.Args[1]))
	}
	r.now++
	if !call.Spec.Is(command.Write) && !call.Spec.MayLog() {
		return r.view(call, proto)
	}
	r.proto = proto
	got := r.apply(EntryCalls, command.AppendCall(nil, db, call.Args), 1)
	if len(got) == 0 && call.Spec.Is(command.Blocking) { // time it out at once
		got = r.apply(EntryUnblock, AppendUnblock(nil, r.waiter, command.UnblockTimeout))
	}
	if len(got) != 1 {
		r.t.Fatalf("%.200q: %d replies", args, len(got))
	}
	return got[0]
}

// view reads from replica 0 as a leader does: if the read needs log time to advance, it ticks and retries.
func (r *replicas) view(call command.Call, proto int) respclient.Value {
	r.t.Helper()
	calls, o := []command.Call{call}, command.ReadOptions{Clock: r.now, LeaderClock: true, Seed: uint64(r.now)}
	rec := &replytest.Recorder{Proto: proto}
	if !r.m[0].View(calls, o, rec) {
		r.apply(EntryTick, nil)
		if rec = (&replytest.Recorder{Proto: proto}); !r.m[0].View(calls, o, rec) {
			r.t.Fatalf("%.200q: the read is still abandoned after a tick", call.Args)
		}
	}
	got, ok := rec.Take()
	if !ok || len(got) != 1 {
		r.t.Fatalf("%.200q: %d replies", call.Args, len(got))
	}
	return got[0]
}

// applyLines applies command lines as one entry and returns the replies.
func (r *replicas) applyLines(kind EntryKind, calls ...string) (replies []string) {
	r.t.Helper()
	b, units := encodeCalls(calls...)
	for _, v := range r.apply(kind, b, units) {
		replies = append(replies, strings.Trim(fmt.Sprint(v.Text()), "\""))
	}
	return replies
}

// replyOf runs a command line with optional extra arguments and returns the rendered reply.
func (r *replicas) replyOf(line string, more ...string) string {
	r.t.Helper()
	return replytest.Render(r.run(append(strings.Fields(line), more...)...))
}

// expect checks that the reply to a command line contains want.
func (r *replicas) expect(line, want string, more ...string) {
	r.t.Helper()
	if got := r.replyOf(line, more...); !strings.Contains(got, want) {
		r.t.Errorf("%s: %s, want %s", line, got, want)
	}
}
