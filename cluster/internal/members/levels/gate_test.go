package levels

import (
	"errors"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func newGate(t *testing.T, finalize bool) (*Gate, *parttest.Node) {
	n := parttest.New(t, fsm.LevelFirst)
	for _, id := range []string{"n1", "n2"} {
		n.Put(fsm.EntryMember, fsm.Member{ID: id, Level: fsm.LevelNewest})
	}
	return New(Config{
		Host: n, Machine: n.Machine, Log: n.Log, Self: "n1", Supported: fsm.LevelNewest,
		AutoFinalize: func() bool { return finalize }, RedisVersion: func() string { return "" },
	}), n
}

func TestLevelFollowsTheOldestMember(t *testing.T) {
	for finalize, want := range map[bool]fsm.Level{true: fsm.LevelGuards, false: fsm.LevelFirst} {
		g, n := newGate(t, finalize)
		testenv.Must(t, g.Raise(n.Servers()))
		if got := n.Machine.Level(); got != fsm.LevelFirst {
			t.Errorf("level %d while a member is unknown", got)
		}
		n.Put(fsm.EntryMember, fsm.Member{ID: "n3", Level: fsm.LevelGuards})
		testenv.Must(t, g.Raise(n.Servers()))
		if got := n.Machine.Level(); got != want {
			t.Errorf("finalize %v: level %d beside an older member, want %d", finalize, got, want)
		}
	}
}

// An entry with an unknown outcome may still be applied, until its term ends.
func TestNoOldBuildJoinsWhileShardingIsUndecided(t *testing.T) {
	g, n := newGate(t, true)
	if err := g.BecomeShard(nil); !errors.Is(err, ErrStillJoining) {
		t.Errorf("with an unknown member: %v", err)
	}
	old := fsm.Member{ID: "n4", Level: fsm.LevelShards - 1}
	testenv.Must(t, g.CheckMember(old))
	n.Put(fsm.EntryMember, fsm.Member{ID: "n3", Level: fsm.LevelNewest})
	n.FailAppends(command.ErrWriteTimeout)
	if err := g.BecomeShard(nil); !errors.Is(err, command.ErrWriteTimeout) {
		t.Fatal(err)
	}
	if err := g.CheckMember(old); !errors.Is(err, api.ErrRefusedOp) {
		t.Errorf("in the same term: %v", err)
	}
	n.StepDown()
	testenv.Must(t, g.CheckMember(old))
}

func TestRedisVersionIsLogged(t *testing.T) {
	g, n := newGate(t, true)
	n.Put(fsm.EntryMember, fsm.Member{ID: "n3", Level: fsm.LevelDocuments})
	for i, step := range []struct {
		setting string
		want    uint32
		entries int
	}{
		{"7.2.4", 0, 1}, // n3 could not apply it yet.
		{"7.2.4", 0x070204, 2}, {"7.2.4", 0x070204, 2}, {"", 0x070204, 2}, {"8.2", 0x080200, 3}, {"default", 0, 4},
	} {
		g.cfg.RedisVersion = func() string { return step.setting }
		testenv.Must(t, g.Raise(n.Servers()))
		if got := n.Machine.RedisVersion(); got != step.want || n.Count(fsm.EntryLevel) != step.entries {
			t.Errorf("step %d: version %#x after %d entries", i, got, n.Count(fsm.EntryLevel))
		}
		n.Put(fsm.EntryMember, fsm.Member{ID: "n3", Level: fsm.LevelNewest})
	}
}
