package shardadmin

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/base/contract/definitions"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// migrating has two shards. The first has released slots that the second does not own yet.
func migrating() *slots.Status {
	return &slots.Status{Cluster: "aa11", Self: "aa11", Shards: []slots.ShardStatus{
		{ShardInfo: slots.ShardInfo{Shard: "aa11", Owned: slots.Range(0, 15999), Nodes: []slots.Node{{RespAddr: "h1:6379", Leader: true}}}},
		{ShardInfo: slots.ShardInfo{Shard: "aa22"}, Busy: true, Memory: 900, MaxMemory: 1000, Migrations: []slots.Migration{
			{ID: "m1", Source: "aa11", Target: "aa22", Slots: slots.Range(16000, 16383), Phase: slots.CatchingUp},
		}},
	}}
}

func TestPlanContinuesRunningMigration(t *testing.T) {
	v := newSurvey(migrating(), slots.All())
	v.usage[16000].Bytes = 900
	moves := v.moves(v.layout.evenSlots())
	if len(moves) != 2 || moves[0].Migration != "m1" || moves[1].Slots.String() != "8192-15999" {
		t.Errorf("%+v", moves)
	}
	if err := errors.Join(v.checkOwners(slots.All()), v.checkMemory(moves)); err != nil {
		t.Error(err)
	}
	v.usage[9000].Bytes = 101
	if v.checkMemory(v.moves(v.layout.evenSlots())) == nil {
		t.Error("the plan exceeds maxmemory but was accepted")
	}
}

func TestFind(t *testing.T) {
	for name, want := range map[string]string{"aa2": "aa22", "h1": "aa11", "h1:6379": "aa11", "aa": "", "": "", "h1:1": ""} {
		if s, err := Find(migrating(), name); (err != nil) != (want == "") || err == nil && s.Shard != want {
			t.Errorf("%q: %v, %v", name, s, err)
		}
	}
}

func TestProblems(t *testing.T) {
	for want, change := range map[string]func(*slots.ShardStatus){
		"no shard owns slots 16000-16383":  func(s *slots.ShardStatus) { s.Busy = false },
		"until it hears from aa11":         func(s *slots.ShardStatus) { s.Fenced, s.WaitingFor = true, []string{"aa11"} },
		"slots 1-2 without their keys":     func(s *slots.ShardStatus) { s.Lost = slots.Range(1, 2) },
		"aa22 is 1m0s ahead of shard aa11": func(s *slots.ShardStatus) { s.Time, s.TimeOffset = 1, 60_000 },
		"aa11 is 1.5s ahead of shard aa22": func(s *slots.ShardStatus) { s.Time, s.TimeOffset = 1, -1500 },
		`unavailable: \x1b[2J`:             func(s *slots.ShardStatus) { s.Error, s.Busy = "\x1b[2J", false },
	} {
		st, out := migrating(), new(strings.Builder)
		st.Shards[0].Time = 1
		change(&st.Shards[1])
		l := Listing{st, Problems(st)}
		if err := l.Print(out); err != nil || len(l.Problems) != 1 || !strings.Contains(out.String(), want) {
			t.Errorf("want only %q, got %v\n%s", want, err, out)
		}
	}
}

func TestCopyLocksNobodyOut(t *testing.T) {
	have := &profile{users: map[string]definitions.User{"default": definitions.ParseUser("on #1 ~* +@all"), "same": definitions.ParseUser("off sanitize-payload -@all")}}
	want := &profile{requirepass: "#1", users: map[string]definitions.User{
		"default": definitions.ParseUser("off #1 -@all"), "ops": definitions.ParseUser("on #2 ~* +@all"), "same": definitions.ParseUser("off -@all"),
	}}
	const commands = "[[ACL SETUSER ops resetpass #2 resetkeys resetchannels clearselectors on ~* +@all] " +
		"[ACL SETUSER default resetkeys resetchannels clearselectors off -@all]]"
	if got := fmt.Sprint(have.copyCommands(want, "default", nil)); got != commands || have.checkFits(want) != nil {
		t.Error(got, have.checkFits(want))
	}
	have.users["default"] = definitions.ParseUser("on nopass ~* +@all")
	if have.checkFits(want) == nil {
		t.Error("a shard without the cluster's requirepass was accepted")
	}
}

func TestFullCacheTakesSlotsInSmallSteps(t *testing.T) {
	st := migrating()
	st.Shards[1].Migrations, st.Shards[1].Busy, st.Shards[1].EvictsAnyKey = nil, false, true
	v := newSurvey(st, slots.All())
	for slot := range 100 {
		v.usage[slot].Bytes = 10
	}
	moves := v.moves(v.layout.without(0))
	if err := v.checkMemory(moves); err != nil || len(v.overflowing(moves)) != 1 || len(v.migrations(moves)) < cacheShareParts {
		t.Errorf("%d migrations, %v", len(v.migrations(moves)), err)
	}
}

func TestOnlyTheKeysOutsideNamedCachesMustFit(t *testing.T) {
	for sourceCache, fits := range map[int64]bool{0: false, 400: false, 600: true} {
		st := migrating()
		target := &st.Shards[1]
		target.Migrations, target.Busy, target.Memory, target.MaxMemory = nil, false, 1000, 1000
		v := newSurvey(st, slots.All())
		v.caches = map[string]int64{st.Shards[0].Shard: sourceCache, target.Shard: 500}
		for slot := range 100 {
			v.usage[slot].Bytes = 10
		}
		if err := v.checkMemory(v.moves(v.layout.without(0))); (err == nil) != fits {
			t.Errorf("with %d bytes of cache in the source: %v", sourceCache, err)
		}
	}
}

func TestSlotMustFitWhole(t *testing.T) {
	for name, c := range map[string]struct {
		anyKey              bool
		queue, tagged, jobs int64 // the source has the first two, each in one slot, and the target the third
		fits                bool
	}{
		"a tagged cache beside many jobs": {tagged: 900, jobs: 700},
		"a tagged cache beside few jobs":  {tagged: 900, jobs: 50, fits: true},
		"a queue goes before the cache":   {queue: 400, jobs: 300, fits: true},
		"allkeys, above maxmemory":        {anyKey: true, tagged: 1100},
		"allkeys, below maxmemory":        {anyKey: true, tagged: 900, fits: true},
	} {
		st := migrating()
		target := &st.Shards[1]
		target.Migrations, target.Busy, target.Memory, target.MaxMemory, target.EvictsAnyKey = nil, false, 1000, 1000, c.anyKey
		v := newSurvey(st, slots.All())
		for slot := range 60 {
			v.usage[slot].Bytes = 10
		}
		v.usage[70].Bytes, v.usage[80].Bytes = c.queue, c.tagged
		if !c.anyKey {
			v.caches = map[string]int64{st.Shards[0].Shard: 600 + c.tagged, target.Shard: 1000 - c.jobs}
		}
		moves := v.moves(v.layout.without(0))
		err := errors.Join(v.checkMemory(moves), v.checkMigrations(v.migrations(moves)))
		if (err == nil) != c.fits || err != nil && !strings.Contains(err.Error(), "slot 80 needs") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestClientWarnings(t *testing.T) {
	use := slots.ClientUse{CrossSlot: map[string]int64{"brpop": 1, "mset": 500}, Using: []string{"b", "a", "b"}, Asking: []string{"a"}}
	c, databases := &clients{ClientUse: use}, map[string]string{"db0": "", "db3": ""}
	c.Unshardable = map[string][]string{}
	testenv.Must(t, c.add(`{"standalone_hosts":["a"],"http_hosts":["a"],"proxies":[{"host":"a"}],"unshardable":{"MONITOR":["a"]}}`))
	testenv.Contains(t, strings.Join(c.brokenByShards(databases), "\n"), "MSET (500), BRPOP (1)\n", "at b\n", "Keys in db3,",
		"a login, at a\n", "only proxies, at a\n", "of a proxy, at a\n", "use MONITOR, which is refused with shards, behind the proxies at a\n")

	c = &clients{ClientUse: slots.ClientUse{Using: use.Asking, Asking: use.Asking}}
	c.Proxies = []clientuse.Proxy{{Host: "c", Routes: true}}
	if got := c.brokenByShards(databases); len(got) > 0 {
		t.Errorf("a cluster client and a proxy cause %q", got)
	}
}

func TestStrandedProxies(t *testing.T) {
	c := new(clients)
	c.Proxies = []clientuse.Proxy{
		{Host: "safe"}, {Host: "safe", Seeds: []string{"leaves", "stays"}}, {Host: "silent"},
		{Host: "two", Seeds: []string{"stays"}}, {Host: "two", Seeds: []string{"leaves", "gone"}},
	}
	if got := hostList(c.stranded([]string{"stays"})); got != "silent, two" {
		t.Error(got)
	}
}

func TestSettingsAreComparedByTheirMeaning(t *testing.T) {
	have := map[string]string{
		"port": "1", "archive-retention": "7d", "archive-recipient": "age1a age1b", "masterauth": "x", "standalone-port": "0",
	}
	want := map[string]string{
		"port": "2", "archive-retention": "168h", "archive-recipient": "age1b age1a", "masterauth": "y", "standalone-port": "3",
		"databases": "16",
	}
	got := differingSettings(have, want)
	if len(got) != 2 || got[0].Text != "it has another masterauth" || got[1].Text != `standalone-port is "0" instead of "3"` {
		t.Error(got)
	}
}

func TestPlanChecksEveryRemoval(t *testing.T) {
	st := new(slots.Status)
	for i, id := range []string{"a", "b", "c"} {
		s := slots.ShardStatus{Memory: 100, MaxMemory: 290, Time: 1}
		s.Shard, s.Owned = id, slots.Range(10*i, 10*i+9)
		st.Shards = append(st.Shards, s)
	}
	v := newSurvey(st, slots.All())
	for slot := range 30 {
		v.usage[slot].Bytes = 10
	}
	check := func(ids ...string) string {
		_, err := v.checkRemovals(ids)
		return fmt.Sprint(err)
	}
	testenv.Contains(t, check("c"), "<nil>")
	testenv.Contains(t, check("c", "b"), "shard a would need 300")
	testenv.Contains(t, check("c", "b", "a"), "last shard")
	for _, st.Shards[0].TimeOffset = range []int64{60_000, -60_000} {
		testenv.Contains(t, check("c"), "set the clocks right")
	}
}
