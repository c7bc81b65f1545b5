package fsm

import (
	"bytes"
	"errors"
	"maps"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// levelNext is a level that no build knows yet.
const levelNext = LevelNewest + 1

// withLevel gives a command a level until the test ends.
func withLevel(t *testing.T, name string, l Level) {
	spec := engine.Table.Get(name)
	was := spec.Level
	t.Cleanup(func() { spec.Level = was })
	spec.Level = uint32(l)
}

func machineAt(t *testing.T, known Level) *machine {
	m := newMachine()
	m.SetMaxLevel(known)
	applyNext(t, m, rawEntry(EntryInit, testTime, genesis(t, 1)))
	return m
}

func levelEntry(l Level) []byte { return rawEntry(EntryLevel, testTime, AppendLevel(nil, l)) }

// A new command becomes available at the entry that raises the level, including on a replica restored from a snapshot.
func TestLevelGatesCommands(t *testing.T) {
	withLevel(t, "append", levelNext)
	m, call := machineAt(t, levelNext), entryOf(testTime, 0, []string{"EVAL", "redis.pcall('APPEND', 'k', 'x')", "0"})
	length := func(m *machine) int64 { return m.usage.keys.Load() }
	mustApply(t, m, 2, call)
	if length(m) != 0 {
		t.Error("a script calls what the cluster's level does not have")
	}
	r := newMachine()
	r.SetMaxLevel(levelNext)
	testenv.Must(t, r.Restore(bytes.NewReader(snapshotOf(t, m))))
	for _, m := range []*machine{m, r} {
		mustApply(t, m, 3, levelEntry(levelNext))
		mustApply(t, m, 4, levelEntry(LevelNewest)) // a late entry from an earlier leader
		mustApply(t, m, 5, call)
		if length(m) != 1 || m.Level() != levelNext {
			t.Errorf("level %d, %d keys", m.Level(), length(m))
		}
	}
	if m.Digest() != r.Digest() {
		t.Error("the replicas differ")
	}
}

// An unsupported level is rejected in entries, snapshots and imports.
func TestLevelUnknown(t *testing.T) {
	if err := machineAt(t, LevelNewest).Apply(2, levelEntry(levelNext), nil); !errors.Is(err, ErrLevel) {
		t.Errorf("an entry: %v", err)
	}
	newer := machineAt(t, levelNext)
	mustApply(t, newer, 2, levelEntry(levelNext))
	old := machineAt(t, LevelNewest)
	if err := old.Restore(bytes.NewReader(snapshotOf(t, newer))); !errors.Is(err, ErrLevel) || old.Level() != LevelNewest {
		t.Errorf("a snapshot: %v", err)
	}
	withLevel(t, "append", levelNext)
	args := words("APPEND", "k", "x")
	if Importable(args, LevelNewest) || !Importable(args, levelNext) {
		t.Error("an import brings what the cluster's level does not have")
	}
}

// The listpack limit of hashes follows the level. A hash that is already a hashtable stays one.
func TestLevelHashes(t *testing.T) {
	m := machineAt(t, LevelNewest)
	m.setLevel(release.Level010)
	fill := "for i = 1, 200 do redis.call('HSET', KEYS[1], i, i) end redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]))"
	mustApply(t, m, 2, entryOf(testTime, 0, []string{"EVAL", fill, "2", "a", "b"}))
	mustApply(t, m, 3, levelEntry(release.LevelHashes))
	mustApply(t, m, 4, entryOf(testTime, 0, []string{"EVAL", fill, "2", "c", "d"}, []string{"HSET", "a", "f", "v"}))
	big := map[string]bool{}
	for it := range m.core.DBs[0].Each {
		big[it.Key()] = it.Value().Obj.(*store.Hash).Fields.Big()
	}
	if want := map[string]bool{"a": true, "b": true, "c": false, "d": false}; !maps.Equal(big, want) {
		t.Errorf("big ones: %v, want %v", big, want)
	}
	testenv.Must(t, m.Reload())
}

// The reply that a logged script gets for a node-level command depends on the level and not on the build.
func TestNodeCommandsFollowLevel(t *testing.T) {
	for _, wasSo := range []string{
		"redis.pcall('info').err == '" + errCallNoScript + "'",
		"redis.pcall('memory', 'stats').err == '" + errCallUnknown + "'",
		"redis.pcall('waitaof').err == '" + errCallUnknown + "'",
		"#redis.call('script', 'help') == 13",
	} {
		for _, level := range []Level{release.LevelCommands - 1, release.LevelCommands} {
			m := machineAt(t, LevelNewest)
			m.setLevel(level)
			mustApply(t, m, 2, entryOf(testTime, 0, []string{"EVAL", "if " + wasSo + " then redis.call('set', 'k', 1) end", "0"}))
			if holds := len(m.Keyspaces()) > 0; holds != (level < release.LevelCommands) {
				t.Errorf("level %d: %s is %v", level, wasSo, holds)
			}
		}
	}
}
