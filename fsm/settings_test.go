package fsm

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// founded returns a machine whose cluster was created with the wish to keep a limit of memory.
func founded(t *testing.T, level Level, limit int64) *machine {
	values := config.New().Own()
	values[keptsettings.Password] = keptsettings.Value{}
	if level < release.LevelOneConfiguration {
		values = values.Only(keptsettings.Level18Names...)
	}
	values[keptsettings.MaxMemory] = keptsettings.Value{Text: "limit", Number: limit}
	genesis, err := json.Marshal(Genesis{
		ClusterID: "c", Databases: 1, Level: level, Settings: &keptsettings.Change{Op: keptsettings.OpFound, Values: values},
	})
	testenv.Must(t, err)
	m := New().hidden.(*machine)
	applyNext(t, m, rawEntry(EntryInit, testTime, genesis))
	return m
}

func keptLimit(state *keptsettings.State) int64 {
	if state == nil {
		return -1
	}
	return state.Values[keptsettings.MaxMemory].Number
}

func TestKeptSettingsNeedTheirLevel(t *testing.T) {
	if got := keptLimit(founded(t, release.LevelKeptSettings-1, 7).KeptSettings()); got != -1 {
		t.Errorf("the limit is %d", got)
	}
}

func TestOnlySnapshotsReplaceKeptSettings(t *testing.T) {
	source, target := founded(t, LevelNewest, 7), founded(t, LevelNewest, 9)
	var heard int64
	target.OnKeptSettings(func(state *keptsettings.State) { heard = keptLimit(state) })

	file := backupOf(t, source)
	for _, step := range []RestoreStep{{Op: RestoreBegin, Bytes: int64(len(file))}, {Op: RestorePart}, {Op: RestoreEnd}} {
		body, err := AppendRestore(nil, step)
		testenv.Must(t, err)
		if step.Op == RestorePart {
			body = append(body, file...)
		}
		applyNext(t, target, rawEntry(EntryRestore, testTime, body))
	}
	applyNext(t, target, rawEntry(EntryRecover, testTime, []byte(`{"cluster_id":"recovered"}`)))
	if _, restored := target.Restoring(); restored == nil || heard != 9 || keptLimit(target.KeptSettings()) != 9 {
		t.Errorf("after a restore (%+v) and a recovery the limit is %d", restored, heard)
	}

	var snapshot bytes.Buffer
	_, err := source.Snapshot().WriteTo(&snapshot)
	testenv.Must(t, err)
	testenv.Must(t, target.Restore(&snapshot))
	if heard != 7 || keptLimit(target.KeptSettings()) != 7 {
		t.Errorf("after a snapshot the limit is %d", heard)
	}
}

func TestRecoveryCancelsWaitingEdits(t *testing.T) {
	for _, level := range []Level{release.LevelKeptSettings, LevelNewest} {
		m := founded(t, level, 7)
		log := func(change string) { logCall(t, m, keptsettings.Call, change) }
		applyNext(t, m, rawEntry(EntryMember, testTime, []byte(`{"id":"n3","instance":"i"}`)))
		log(`{"op":"report","instance":"i"}`)
		log(`{"op":"report","instance":"i","values":{"maxmemory":{"text":"1","number":1}}}`)
		if !m.KeptSettings().HasEdits() {
			t.Fatalf("%+v", m.KeptSettings())
		}
		applyNext(t, m, rawEntry(EntryRecover, testTime, []byte(`{"cluster_id":"recovered"}`)))
		log(`{"op":"edit","voters":["i"]}`)
		if got := keptLimit(m.KeptSettings()); got != 7 {
			t.Errorf("the limit is %d", got)
		}
	}
}

// The leader has chosen all keys, and a CONFIG SET enters the log before its choice does.
func TestKeptSettingsSpareVictims(t *testing.T) {
	for _, c := range []struct {
		level              Level
		policy, rule, left string
	}{
		{LevelNewest, "noeviction", "", "cache lock ttl"},
		{LevelNewest, "noeviction", "cache", "lock ttl"},
		{LevelNewest, "volatile-lru", "", "cache lock"},
		{LevelNewest, "allkeys-lru", "", ""},
		{release.LevelKeptSettings, "noeviction", "", ""},
	} {
		m := founded(t, c.level, 1)
		logCall(t, m, "MSET", "cache:1", "1", "lock:1", "1")
		logCall(t, m, "SET", "ttl:1", "1", "EX", "100")
		m.SetEviction(Eviction{Limit: 1, Policy: engine.EvictRandom, Samples: 5})
		victims := m.EvictionCandidates(testTime, 1)
		values := keptsettings.Values{keptsettings.Policy: {Text: c.policy}, keptsettings.EvictKeys: {}}
		if c.rule != "" {
			values[keptsettings.EvictKeys] = keptsettings.Value{Text: c.rule + ":*"}
		}
		change, err := json.Marshal(keptsettings.Change{Op: keptsettings.OpSet, Values: values})
		testenv.Must(t, err)
		logCall(t, m, keptsettings.Call, string(change))
		applyNext(t, m, rawEntry(EntryEvict, testTime, victims))
		left := slices.DeleteFunc([]string{"cache", "lock", "ttl"}, func(prefix string) bool { return countKeys(m, prefix) == 0 })
		if got := strings.Join(left, " "); got != c.left {
			t.Errorf("%+v: %q are left", c, got)
		}
	}
}

func logCall(t *testing.T, m *machine, args ...string) {
	applyNext(t, m, rawEntry(EntryCalls, testTime, command.AppendCall(nil, 0, words(args...))))
}

func TestPasswordAndUsersAreOneThing(t *testing.T) {
	m := founded(t, LevelNewest, 7)
	change := func(op keptsettings.Op, password string) {
		c := keptsettings.Change{Op: op, Values: keptsettings.Values{keptsettings.Password: {Text: acl.HashOrNone(password)}}}
		logCall(t, m, keptsettings.Call, string(c.Call()[1]))
	}
	setUser := func(rules ...string) {
		applyNext(t, m, rawEntry(EntryCalls, testTime, command.AppendCall(nil, 0, acl.SetCall(acl.DefaultName, acl.Defaults{}, rules))))
	}
	want := func(why, accepted, retired string) {
		t.Helper()
		var got [2]string
		for _, password := range strings.Split("abcde", "") {
			if slices.Contains(m.passwordsOf(m.AppliedUsers().Get(acl.DefaultName)), acl.Hash(password)) {
				got[0] += password
			}
			if m.KeptSettings().Access.HasRetired(acl.Hash(password)) {
				got[1] += password
			}
		}
		if got != [2]string{accepted, retired} {
			t.Errorf("%s: %q", why, got)
		}
	}
	change(keptsettings.OpSet, "a")
	setUser(">b")
	want("a rule adds to requirepass", "ab", "")
	change(keptsettings.OpPass, "b")
	want("an edit in a rotation leaves the old password", "ab", "")
	change(keptsettings.OpSet, "b")
	want("CONFIG SET replaces all", "b", "a")
	setUser("<a", ">c")
	want("removing it again is no error", "bc", "a")
	change(keptsettings.OpPass, "a")
	want("no file brings it back", "bc", "a")
	change(keptsettings.OpPass, "d")
	want("an edit to a new password replaces all", "d", "abc")
	setUser("resetpass", ">a")
	want("a command may bring it back", "a", "bcd")
}

func TestSettingsOps(t *testing.T) {
	report := command.AppendCall(nil, 0, keptsettings.Change{Op: keptsettings.OpReport}.Call())
	if ops := SettingsOps(rawEntry(EntryForwarded, testTime, append(AppendForwarded(nil, 1, false), report...))); len(ops) != 1 {
		t.Errorf("a report: %q", ops)
	}
	if ops := SettingsOps(rawEntry(EntryCalls, testTime, command.AppendCall(report, 0, words("del", "k")))); ops != nil {
		t.Errorf("with a write: %q", ops)
	}
}

func TestMalformedChangeOfSettingsChangesNothing(t *testing.T) {
	m := founded(t, LevelNewest, 7)
	before := m.KeptSettings()
	for _, change := range []string{"", "null", `{"op":"set","values":{"port":{}}}`, `{"op":"release"}`} {
		applyNext(t, m, rawEntry(EntryCalls, testTime, command.AppendCall(nil, 0, words(keptsettings.Call, change))))
		if m.KeptSettings() != before {
			t.Errorf("%q has changed them", change)
		}
	}
}
