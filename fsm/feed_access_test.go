package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// grant gives the user u these rules and no others.
func (f *fed) grant(rules ...string) {
	f.t.Helper()
	set := acl.SetCall("u", acl.Defaults{}, append([]string{"reset", "on"}, rules...))
	if v := applyUnit(f.t, f.m, command.AppendCall(nil, 0, set)); v.IsError() {
		f.t.Fatal(v.Str)
	}
}

// asUser runs a command as the user u, in the log only if it must.
func (f *fed) asUser(line string) string {
	c := callOf(strings.Fields(line)...)
	if !c.Spec.Is(command.ReadOnly) {
		return replytest.Render(applyUnit(f.t, f.m, command.AppendCall(nil, 0, acl.As("u", c.Args))))
	}
	rec := &replytest.Recorder{}
	f.m.View([]command.Call{c}, command.ReadOptions{User: "u"}, rec)
	got, _ := rec.Take()
	return rendered(got)[0]
}

func (f *fed) expectShown(line string, shown bool) {
	f.t.Helper()
	got := f.asUser(line)
	if strings.Contains(got, "secret") != shown || strings.Contains(got, "NOPERM") == shown {
		f.t.Errorf("%s: got %.200s, want the value shown: %t", line, got, shown)
	}
}

func TestFeedShowsOnlyWhatCommandsDo(t *testing.T) {
	f := newFed(t, "PREFIX 2 a b")
	f.do("SET a secret", "HSET b f v", "XGROUP CREATE "+fedStream+" g 0")
	const reader = "~__feed__:f +@stream +feed|read +feed|get +eval"
	for _, c := range []struct {
		rules []string
		shown bool
	}{
		{[]string{"~*"}, false},
		{[]string{"~*", "+get"}, false},
		{[]string{"~*", "+get", "+hkeys", "+hvals"}, false},
		{[]string{"+get", "+hgetall", "(~* +exists)"}, false},
		{[]string{"%W~*", "+@read"}, false},
		{[]string{"(~* +get +hgetall db=1)", "(~* +exists)"}, false},
		{[]string{"%R~a*", "%R~b*", "+get", "+hgetall"}, true},
		{[]string{"(%R~a* +dump)", "(~* +mget)", "(~b* +hscan)"}, true},
		{[]string{"~*", "+@read"}, true},
	} {
		f.grant(append(strings.Fields(reader), c.rules...)...)
		f.m = restored(t, snapshotOf(t, f.m))
		f.do("XGROUP SETID "+fedStream+" g 0", "XREADGROUP GROUP g other STREAMS "+fedStream+" >", "XGROUP SETID "+fedStream+" g 0")
		for _, line := range []string{
			"XREAD STREAMS # 0", "XRANGE # - +", "XREVRANGE # + -", "XINFO STREAM #", "XINFO STREAM # FULL", "XAUTOCLAIM # g c 0 0",
			"XREADGROUP GROUP g c STREAMS # >", "FEED READ # 0", "FEED READ # $/scan", "FEED GET f a",
			"EVAL return(redis.call('XRANGE','#','-','+')) 0",
		} {
			line = strings.Replace(line, "#", fedStream, 1)
			f.expectShown(line, c.shown)
			asked := callOf(strings.Fields(line)...)
			denial := f.m.FeedDirectory().Denial(f.m.users.PermissionsOf("u"), f.m.core.Level, &asked)
			if isAllowed := denial.Reason == acl.Allowed; isAllowed != c.shown && !asked.Spec.RunsScript() {
				t.Errorf("%q: a dry run of %s gives %v", c.rules, line, denial)
			}
		}
		got := f.asUser("EVAL return(tostring(redis.acl_check_cmd('XRANGE','" + fedStream + "','-','+'))) 0")
		if strings.Contains(got, "true") != c.shown {
			t.Errorf("%q: redis.acl_check_cmd gives %s", c.rules, got)
		}
	}
}

func TestFeedAsksForTheTypesThatItHolds(t *testing.T) {
	const read = "XRANGE " + fedStream + " - +"
	f := newFed(t, "MAXAGE 1")
	age := func() {
		f.step(f.m.core.Now+5000, FeedStep{})
		f.do("SET s secret")
	}
	denied := func() []string { return f.m.FeedStatus(0)[0].Denied }
	f.grant("~*", "+@stream", "+get", "+feed|read", "+feed|get")
	f.do("SET s secret")
	f.expectShown(read, true)

	f.do("HSET h f v")
	f.expectShown(read, false)
	if got := denied(); !slices.Equal(got, []string{"u"}) {
		t.Errorf("the status names %q", got)
	}
	age()
	if got := denied(); len(got) > 0 {
		t.Errorf("the status still names %q", got)
	}
	f.expectShown(read, true)
	f.expectShown("FEED READ "+fedStream+" $/scan", false) // The hash has no record, but is there.
	f.expectShown("FEED GET f h", false)

	f.do("FEED ALTER f OLD", "SET h text")
	f.expectShown(read, false)
	f.m = restored(t, snapshotOf(t, f.m))
	f.expectShown(read, false)
	f.m.setLevel(release.LevelFeeds)
	f.expectShown(read, true)
}

func TestFeedGivesARevokedReaderNothing(t *testing.T) {
	for _, rules := range []string{"~* +@stream", "~* +get", "~__feed__:f +@all", "~k* +@all"} {
		f := newFed(t, "PREFIX 1 k")
		clients := &fuzzClients{blocked: map[uint64]*replytest.Recorder{}}
		f.m.SetBlockedClients(clients)
		f.do("XGROUP CREATE " + fedStream + " g $")
		f.grant("~*", "&*", "+@all")

		read, rec := callOf("XREAD", "BLOCK", "0", "STREAMS", fedStream, "$"), &replytest.Recorder{}
		f.m.ViewBlocking(&read, command.ReadOptions{User: "u"}, rec)
		groupRec := &replytest.Recorder{}
		target := Target{Units: 1, Reply: groupRec, OnBlocked: func(id uint64) { clients.blocked[id] = groupRec }}
		entry := entryOf(testTime, 0, strings.Fields("as u XREADGROUP GROUP g c BLOCK 0 STREAMS "+fedStream+" >"))
		testenv.Must(t, f.m.Apply(f.m.Index()+1, entry, []Target{target}))

		f.grant(strings.Fields(rules)...)
		f.do("SET k secret")
		got, _ := rec.Take()
		testenv.Contains(t, strings.Join(rendered(got), ""), "NOPERM")
		testenv.Contains(t, strings.Join(clients.served, ""), "UNBLOCKED")
		if n := viewCall(f.m, "XPENDING", fedStream, "g").Elems[0].Int; n != 0 {
			t.Errorf("%s: %d records were delivered", rules, n)
		}
	}
}
