package levels

import (
	"errors"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func newGate(t *testing.T, finalize bool) (*Gate, *parttest.Node) {
	n := parttest.New(t, release.Level010)
	for _, id := range []string{"n1", "n2"} {
		n.Put(fsm.EntryMember, fsm.Member{ID: id, Level: fsm.LevelNewest})
	}
	return New(Config{
		Host: n, Machine: n.Machine, Log: n.Log, Supported: fsm.LevelNewest, Min: release.LevelMin,
		AutoFinalize: func() bool { return finalize }, RedisVersion: func() string { return "" },
	}), n
}

func TestLevelFollowsTheOldestMember(t *testing.T) {
	for finalize, want := range map[bool]fsm.Level{true: release.LevelGuards, false: release.Level010} {
		g, n := newGate(t, finalize)
		testenv.Must(t, g.Raise(n.Servers()))
		if got := n.Machine.Level(); got != release.Level010 {
			t.Errorf("level %d while a member is unknown", got)
		}
		n.Put(fsm.EntryMember, fsm.Member{ID: "n3", Level: release.LevelGuards})
		testenv.Must(t, g.Raise(n.Servers()))
		if got := n.Machine.Level(); got != want {
			t.Errorf("finalize %v: level %d beside an older member, want %d", finalize, got, want)
		}
	}
}

func TestRedisVersionIsLogged(t *testing.T) {
	g, n := newGate(t, true)
	n.Put(fsm.EntryMember, fsm.Member{ID: "n3", Level: fsm.LevelNewest})
	for i, step := range []struct {
		setting string
		want    uint32
		entries int
	}{
		{"7.2.4", 0x070204, 1}, {"7.2.4", 0x070204, 1}, {"", 0x070204, 1}, {"8.2", 0x080200, 2}, {"default", 0, 3},
	} {
		g.cfg.RedisVersion = func() string { return step.setting }
		testenv.Must(t, g.Raise(n.Servers()))
		if got := n.Machine.RedisVersion(); got != step.want || n.Count(fsm.EntryLevel) != step.entries {
			t.Errorf("step %d: version %#x after %d entries", i, got, n.Count(fsm.EntryLevel))
		}
	}
}

func TestMinIsLoggedOnceWhateverTheMembersSay(t *testing.T) {
	g, n := newGate(t, false)
	n.Put(fsm.EntryMember, fsm.Member{ID: "n3", Level: release.Level010})
	for range 2 {
		testenv.Must(t, g.RaiseToMin())
	}
	if n.Machine.Level() != release.LevelMin || n.Count(fsm.EntryLevel) != 1 {
		t.Errorf("level %d after %d entries", n.Machine.Level(), n.Count(fsm.EntryLevel))
	}
	if err := g.CheckMember(fsm.Member{ID: "n4", Level: release.LevelMin - 1}); !errors.Is(err, api.ErrRefusedOp) {
		t.Errorf("an older build joins: %v", err)
	}
}
