package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/receipt"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// appendLine appends a call, or a transaction if the line has several that are joined by semicolons.
func appendLine(body []byte, line string) []byte {
	if !strings.Contains(line, ";") {
		return command.AppendCall(body, 0, splitWords(line))
	}
	var calls []command.Call
	for one := range strings.SplitSeq(line, ";") {
		calls = append(calls, command.Call{Args: splitWords(one)})
	}
	return command.AppendTxn(body, nil, calls)
}

// testLink is a link on a machine that has no client for its numbered commands, unless a test says so.
type testLink struct {
	t    *testing.T
	m    *machine
	user string
	id   uint64
}

func newLinkMachine(t *testing.T) *machine {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, genesis(t, 1)))
	return m
}

func openLink(t *testing.T, m *machine, user string) testLink {
	reply := applyUnit(t, m, command.AppendCall(nil, 0, link.OpenCall(user)))
	if reply.IsError() {
		t.Fatal(reply.Str)
	}
	return testLink{t, m, user, uint64(reply.Int)}
}

func (l testLink) stamp(body []byte, batch uint64, position int) []byte {
	step := link.Step{Link: l.id, Batch: batch, Position: uint64(position), User: []byte(l.user)}
	return step.Append(body)
}

func (l testLink) units(batch uint64, lines ...string) (body []byte) {
	for i, line := range lines {
		body = appendLine(l.stamp(body, batch, i), line)
	}
	return body
}

func (l testLink) run(batch uint64, lines ...string) {
	applyNext(l.t, l.m, rawEntry(EntryCalls, testTime, l.units(batch, lines...)))
}

func (l testLink) settle(batch uint64) respclient.Value {
	return applyUnit(l.t, l.m, command.AppendCall(nil, 0, link.SettleCall(l.user, l.id, batch)))
}

// expectSettled compares the texts of the replies. Those of an array are joined by blanks.
func (l testLink) expectSettled(batch uint64, want ...string) {
	l.t.Helper()
	reply := l.settle(batch)
	var got []string
	for _, v := range reply.Elems {
		got = append(got, flatText(v))
	}
	if reply.IsError() || fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		l.t.Errorf("batch %d is settled with %.200s, want %.200q", batch, replytest.Render(reply), want)
	}
}

func flatText(v respclient.Value) string {
	if len(v.Elems) == 0 {
		return v.Text()
	}
	var texts []string
	for _, e := range v.Elems {
		texts = append(texts, flatText(e))
	}
	return strings.Join(texts, " ")
}

func (l testLink) exists() bool { return l.settle(1<<40).Str != link.ErrNoLink }

func expectText(t *testing.T, m *machine, line, want string) {
	t.Helper()
	if got := flatText(call(t, m, strings.Fields(line)...)); got != want {
		t.Errorf("%s: got %q, want %q", line, got, want)
	}
}

func TestLinkBelongsToItsUser(t *testing.T) {
	own := openLink(t, newLinkMachine(t), "alice")
	own.run(1, "INCR n")
	other := own
	other.user = "bob"
	if got := applyUnit(t, own.m, other.units(2, "INCR n")); got.Str != link.ErrNoLink || other.exists() {
		t.Errorf("another user's command got %s, or it can settle", replytest.Render(got))
	}
	own.expectSettled(1, "1")
}

func TestLinksNeedTheirLevel(t *testing.T) {
	m := newMachine()
	applyNext(t, m, rawEntry(EntryInit, testTime, toJSON(t, Genesis{ClusterID: "c", Databases: 1, Level: release.LevelLinks - 1})))
	if got := applyUnit(t, m, command.AppendCall(nil, 0, link.OpenCall("u"))); got.Str != link.ErrLevel {
		t.Error(replytest.Render(got))
	}
}

func TestWhatEndsALink(t *testing.T) {
	logged := func(kind EntryKind, after int64, body string) func(testLink) {
		return func(l testLink) { applyNext(l.t, l.m, rawEntry(kind, testTime+after, body)) }
	}
	waits := func(then ...func(testLink)) func(testLink) {
		return func(l testLink) {
			l.run(1, "BLPOP q 0")
			for _, f := range then {
				f(l)
			}
		}
	}
	passes := func(millis int64) func(testLink) { return func(l testLink) { passTime(l.t, l.m, millis) } }
	newTerm := logged(EntryTermStart, 600_000, `{"term":2,"node_id":"n"}`)
	for name, tc := range map[string]struct {
		then func(testLink)
		ends bool
	}{
		"a minute":                     {passes(60_000), false},
		"more than a minute":           {passes(61_000), true},
		"ten minutes without a leader": {newTerm, false},
		"a long wait":                  {waits(passes(600_000)), false},
		"a minute after a wait":        {waits(newTerm, passes(60_000)), false},
		"more than that":               {waits(newTerm, passes(61_000)), true},
		"a recovery":                   {logged(EntryRecover, 0, `{"cluster_id":"other"}`), true},
		"a recovery during a wait":     {waits(logged(EntryRecover, 0, `{"cluster_id":"other"}`)), true},
		"the stand-in for an entry":    {logged(EntryVoid, 0, ""), true},
		"the verdict on an entry":      {logged(EntryVoid, 0, "{}"), false},
		"FLUSHALL":                     {func(l testLink) { l.run(1, "FLUSHALL") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			l := openLink(t, newLinkMachine(t), "u")
			tc.then(l)
			testenv.Must(t, l.m.Reload())
			if l.exists() == tc.ends {
				t.Errorf("the link exists: %v", tc.ends)
			}
		})
	}
}

func TestRestoreLeavesLinksAlone(t *testing.T) {
	l := openLink(t, newLinkMachine(t), "u")
	file := backupOf(t, l.m)
	l.run(1, "INCR n", "BLPOP q 0")
	for _, step := range []RestoreStep{{Op: RestoreBegin, Bytes: int64(len(file))}, {Op: RestorePart}, {Op: RestoreEnd}} {
		body, err := AppendRestore(nil, step)
		testenv.Must(t, err)
		if step.Op == RestorePart {
			body = append(body, file...)
		}
		applyNext(t, l.m, rawEntry(EntryRestore, testTime, body))
	}
	expectText(t, l.m, "EXISTS n", "0")
	testenv.Must(t, l.m.Reload())
	l.expectSettled(1, "1")
}

func TestRefusedFeedKeepsTheStepsOfItsProposal(t *testing.T) {
	l := openLink(t, newLinkMachine(t), "u")
	body := l.units(1, "INCR n", "FEED CREATE large MAXBYTES 4mb")
	got, _ := l.m.FeedDirectory().Admit(body, 0, nil)
	if want := l.units(1, "INCR n", "FEED _OOM"); !bytes.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestOnlySnapshotsHaveLinks(t *testing.T) {
	m := openLink(t, newLinkMachine(t), "someone").m
	var backup, export bytes.Buffer
	testenv.Must(t, m.Snapshot().WriteBackup(&backup, BackupMeta{}))
	visible, err := m.Snapshot().Visible()
	testenv.Must(t, err)
	export.Write(snapshotBytes(t, visible))
	has := func(file []byte) bool { return bytes.Contains(file, []byte("redoubt-links")) }
	if !has(snapshotOf(t, m)) || has(backup.Bytes()) || has(export.Bytes()) {
		t.Error("links are in the wrong files")
	}
}

// A proxy that restarts in a loop pushes out only idle links, and none of a user who has few.
func TestLinksAreLimited(t *testing.T) {
	const perUser, all = 1 << 15, 1 << 16
	m := newLinkMachine(t)
	flood := func(user string, n int) {
		body := bytes.Repeat(command.AppendCall(nil, 0, link.OpenCall(user)), n)
		applyNext(t, m, append(AppendEntryHeader(nil, EntryHeader{Kind: EntryCalls, Time: testTime, Seed: m.Index()}), body...))
	}
	modest, oldest, waiting := openLink(t, m, "modest"), openLink(t, m, "a"), openLink(t, m, "a")
	waiting.run(1, "BLPOP q 0")
	flood("a", perUser+10)
	if open := m.LinkStats().Open; open != perUser+1 {
		t.Errorf("%d links after one user's flood", open)
	}
	flood("b", perUser)
	flood("c", 100)
	if stats := m.LinkStats(); stats.Open != all || stats.Evicted != 12+1+100 {
		t.Errorf("%+v", stats)
	}
	if !modest.exists() || oldest.exists() || !waiting.exists() {
		t.Error("the wrong links have made room")
	}
}

func TestKeptRepliesAreBounded(t *testing.T) {
	const memoryLimit, bound = 512 << 20, 28 << 20
	m := newMachine()
	m.SetResources(Resources{MemoryLimit: memoryLimit})
	applyNext(t, m, rawEntry(EntryInit, testTime, genesis(t, 1)))
	half := strings.Repeat("x", 500<<10)
	call(t, m, "MSET", "half", half, "large", half+half+half)
	first := openLink(t, m, "u")
	first.run(1, "INCR n", "GET large", "INCR n;GET half;GET half;GET half", "GET half", "INCR n")
	first.expectSettled(1, "1", link.ErrReplyLost, "2"+strings.Repeat(" "+half, 3), half, "3")

	greedy := openLink(t, m, "u")
	greedy.run(1, strings.Split(strings.Repeat("GET half,", 40)+"INCR n", ",")...)
	if replies := greedy.settle(1).Elems; replies[39].Str != link.ErrReplyLost || replies[40].Int != 4 {
		t.Error("one batch has no bound, or loses its small replies")
	}
	first.expectSettled(1, "1", link.ErrReplyLost, "2"+strings.Repeat(" "+half, 3), half, "3")

	var last testLink
	for range 60 {
		last = openLink(t, m, "u")
		last.run(1, "GET half")
	}
	if kept := m.LinkStats().ReplyBytes; kept > bound || kept < bound/2 {
		t.Errorf("%d bytes are kept", kept)
	}
	last.expectSettled(1, half)
	first.expectSettled(1, "1", link.ErrReplyLost, "2"+strings.Repeat(" "+half, 3), link.ErrReplyLost, "3")
	passTime(t, m, 61_000)
	if stats := m.LinkStats(); stats.Open != 0 || stats.ReplyBytes != 0 {
		t.Errorf("after all links have ended: %+v", stats)
	}
}

func TestKeptRepliesAreNoCallsOfThisNode(t *testing.T) {
	l := openLink(t, newLinkMachine(t), "u")
	l.run(1, "GET k", "INCR k;;GET k", "EVAL return(redis.call('get','k')) 0", "PUBLISH c m")
	l.expectSettled(1, "", "1 "+link.ErrLocalReplyLost+" 1", "1", "0")
	if c := l.m.Counters(); c.Hits+c.Misses != 0 {
		t.Errorf("%+v", c)
	}
}

func TestScriptThatLacksAnAnswerKeepsItsPosition(t *testing.T) {
	l := openLink(t, newLinkMachine(t), "u")
	script := words("EVAL", "redis.call('incr','n') return redis.call('publish','c','m')", "0")
	attempt := func(a command.Answers) {
		body := command.AppendCall(l.stamp(nil, 1, 0), 0, command.WithAnswers(a.Encode(), script))
		applyNext(t, l.m, rawEntry(EntryCalls, testTime, appendLine(l.stamp(body, 1, 1), "INCR n")))
	}
	attempt(command.Answers{Retry: true, Following: 1})
	attempt(command.Answers{Retry: true, Following: 1, Complete: true})
	l.expectSettled(1, "0", "2")
}

func TestStagedWriteKeepsItsStep(t *testing.T) {
	l := openLink(t, newLinkMachine(t), "u")
	body := l.units(1, "INCR n")
	for _, id := range []string{"first", "again"} {
		applyUnit(t, l.m, command.AppendCall(nil, 0, StageCall(id, body, 0, len(body))))
		applyUnit(t, l.m, command.AppendCall(nil, 0, StagedCall(id)))
	}
	l.expectSettled(1, "1")
	expectText(t, l.m, "GET n", "1")
}

func TestNumberedMessageNeverBypassesTheLog(t *testing.T) {
	l := testLink{id: 0x070300} // The step looks like the beginning of a PUBLISH.
	if OnlyPublishes(&command.Proposal{Body: l.units(1, "PUBLISH c m")}) {
		t.Error("it counts as a plain message")
	}
}

// An element reaches the application through SETTLE, or goes back into its list, but never both.
func TestPutBackAndSettleExcludeEachOther(t *testing.T) {
	pop := func(t *testing.T, lines ...string) (testLink, []receipt.Receipt) {
		l := openLink(t, newLinkMachine(t), "u")
		execute(t, l.m, "RPUSH q a b")
		return l, receiptsOf(t, l.m, l.units(1, lines...))
	}
	t.Run("SETTLE first", func(t *testing.T) {
		l, p := pop(t, "INCR n", "BLPOP q 0")
		l.expectSettled(1, "1", "q a")
		if goesBack(t, l.m, p[0]) {
			t.Error("the node has put back what the proxy may have delivered")
		}
	})
	t.Run("put-back first", func(t *testing.T) {
		l, p := pop(t, "INCR n", "LPOP q", "LPOP q")
		goesBack(t, l.m, p[1])
		l.m = restored(t, snapshotOf(t, l.m))
		goesBack(t, l.m, p[0])
		l.run(1, "INCR n", "LPOP q", "LPOP q") // a late copy
		l.expectSettled(1, link.ErrReplyLost)
		expectText(t, l.m, "LRANGE q 0 -1", "a b")
	})
	t.Run("SETTLE between two put-backs", func(t *testing.T) {
		l, p := pop(t, "LPOP q", "LPOP q")
		goesBack(t, l.m, p[1])
		l.expectSettled(1, "a")
		if goesBack(t, l.m, p[0]) {
			t.Error("the node has put back what the proxy may have delivered")
		}
	})
	t.Run("a later command", func(t *testing.T) {
		l, p := pop(t, "LPOP q", "INCR n")
		goesBack(t, l.m, p[0])
		l.expectSettled(1, "a", "1")
		expectText(t, l.m, "LRANGE q 0 -1", "b")
	})
	t.Run("a later batch", func(t *testing.T) {
		l, p := pop(t, "LPOP q")
		l.run(2, "INCR n")
		if goesBack(t, l.m, p[0]) {
			t.Error("the node has put back what the proxy may have delivered")
		}
	})
	t.Run("the proxy returns what it has not passed on", func(t *testing.T) {
		l, _ := pop(t, "LPOP q", "LPOP q", "INCR n")
		l.settle(1)
		pops, ran, _ := l.m.SettledPops(link.Step{Link: l.id, Batch: 1, Position: 1, User: []byte(l.user)})
		if len(pops) != 1 || ran != 3 || !goesBack(t, l.m, pops[0]) {
			t.Fatalf("%d units, with the pops %+v", ran, pops)
		}
		expectText(t, l.m, "LRANGE q 0 -1", "b")
	})
}

func TestLaterBatchEndsAWait(t *testing.T) {
	l := openLink(t, newLinkMachine(t), "u")
	l.run(1, "BLPOP q 0")
	l.run(2, "RPUSH q job", "LLEN q")
	l.expectSettled(2, "1", "1")
	if got := l.settle(1); got.Str != link.ErrNoLink {
		t.Errorf("the earlier batch is settled with %s", replytest.Render(got))
	}
}

func recordLinks(rec *logRecorder) {
	rec.begin(release.LevelLinks)
	open := command.AppendCall(nil, 0, link.OpenCall("u"))
	probe := restored(rec.t, snapshotOf(rec.t, rec.m))
	data := rec.entry(EntryCalls, open)
	replies := &replytest.Recorder{}
	testenv.Must(rec.t, probe.Apply(probe.Index()+1, data, []Target{{Units: 1, Reply: replies}}))
	opened, _ := replies.Take()
	rec.add(release.LevelLinks, data)
	l := testLink{user: "u", id: uint64(opened[0].Int)}
	for _, body := range [][]byte{
		l.units(1, "INCR n", "INCR n;GET n", "BLPOP q 0"), l.units(1, "INCR n"), appendLine(nil, "RPUSH q job"),
		command.AppendCall(nil, 0, link.SettleCall(l.user, l.id, 2)), l.units(2, "INCR n"), l.units(3, "INCR n"),
	} {
		rec.log(release.LevelLinks, EntryCalls, body)
		rec.compare()
	}
	rec.now += 61_000
	rec.log(release.LevelLinks, EntryCalls, l.units(4, "INCR n"))
	rec.compare()
}
