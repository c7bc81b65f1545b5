package evict

import (
	"encoding/json"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

type host struct {
	*parttest.Node
	woken atomic.Int32
}

func (h *host) MadeRoom() { h.woken.Add(1) }

// start returns a running Evictor without a limit, and a limit that half of its data exceed.
func start(t *testing.T) (*Evictor, *host, fsm.Eviction) {
	h := &host{Node: parttest.New(t, release.LevelGuards)}
	for i := range 100 {
		h.Write("SET", strconv.Itoa(i), strings.Repeat("x", 1000))
	}
	cfg := Config{Host: h, Machine: h.Machine, Group: h.Group, Log: h.Log, Entropy: func() uint64 { return 1 }}
	cfg.Databases = 16
	ev := New(cfg, fsm.Eviction{})
	h.Group.Go(ev.Run)
	policy, _ := fsm.PolicyByName("allkeys-random")
	return ev, h, fsm.Eviction{Limit: h.Machine.Memory() - 50_000, Policy: policy, Samples: 5}
}

func TestSetReturnsOnceTheDataFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ev, h, e := start(t)
		ev.Set(e)
		if h.Machine.Memory() > e.Limit || h.Keys() < 25 || h.woken.Load() == 0 {
			t.Errorf("%d keys take %d of %d bytes; %d wake-ups", h.Keys(), h.Machine.Memory(), e.Limit, h.woken.Load())
		}
	})
}

func TestFailedEntryIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ev, h, e := start(t)
		h.FailAppends(command.ErrQueueFull)
		ev.Set(e)
		if h.Keys() != 100 || ev.Admits(0) {
			t.Errorf("%d keys, and writes are admitted: %v", h.Keys(), ev.Admits(0))
		}
		h.FailAppends(nil)
		time.Sleep(time.Second)
		if h.Machine.Memory() > e.Limit {
			t.Error("the data still exceed the limit")
		}
	})
}

func TestFollowerEvictsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ev, h, e := start(t)
		h.StepDown()
		ev.Set(e)
		if h.Keys() != 100 || ev.Limit() != e.Limit {
			t.Errorf("%d keys, limit %d", h.Keys(), ev.Limit())
		}
	})
}

func TestKeptSettingsTakePrecedence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ev, h, own := start(t)
		if err := h.Append(fsm.EntryLevel, fsm.AppendLevel(nil, release.LevelKeptSettings)); err != nil {
			t.Fatal(err)
		}
		values := config.New().Own().Only(keptsettings.Level18Names...)
		log := func(op keptsettings.Op) {
			text, _ := json.Marshal(keptsettings.Change{Op: op, Values: values})
			h.Write(keptsettings.Call, string(text))
			synctest.Wait()
		}
		log(keptsettings.OpKeep)
		ev.Set(own)
		if h.Keys() != 100 || ev.Limit() != 0 {
			t.Fatalf("the node's own limit is in effect: %d keys, limit %d", h.Keys(), ev.Limit())
		}
		values[keptsettings.Policy] = keptsettings.Value{Text: "allkeys-lru"}
		values[keptsettings.MaxMemory] = keptsettings.Value{Number: own.Limit + 25_000}
		log(keptsettings.OpSet)
		if used := h.Machine.Memory(); h.Keys() == 100 || used <= own.Limit {
			t.Fatalf("%d keys take %d bytes under the kept limit", h.Keys(), used)
		}
		log(keptsettings.OpRelease)
		if used := h.Machine.Memory(); used > own.Limit {
			t.Errorf("the data take %d of %d bytes", used, own.Limit)
		}
	})
}

func TestOwnSettingsHoldUntilTheClusterHasAValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ev, h, own := start(t)
		if err := h.Append(fsm.EntryLevel, fsm.AppendLevel(nil, release.LevelOneConfiguration)); err != nil {
			t.Fatal(err)
		}
		change := keptsettings.Change{Op: keptsettings.OpSet, Values: keptsettings.Values{keptsettings.Policy: {Text: "noeviction"}}}
		h.Write(keptsettings.Call, string(change.Call()[1]))
		ev.Set(own)
		if h.Keys() != 100 || ev.Limit() != own.Limit {
			t.Errorf("%d keys, limit %d", h.Keys(), ev.Limit())
		}
	})
}

func TestDoubtfulRuleEvictsNothing(t *testing.T) {
	for rule, evicts := range map[string]bool{"db0 !1*": false, "db0 db16": false, "db0 db15": true, `db0 \x211*`: true} {
		synctest.Test(t, func(t *testing.T) {
			ev, h, e := start(t)
			e.Policy = 0
			e.Cache = fsm.EvictionOf(e, keptsettings.Values{keptsettings.EvictKeys: {Text: rule}}).Cache
			ev.Set(e)
			over, evictable := h.Machine.OverMaxmemory()
			if (h.Keys() < 100) != evicts || over == evicts || evictable {
				t.Errorf("%s leaves %d keys; over the limit: %t, evictable: %t", rule, h.Keys(), over, evictable)
			}
		})
	}
}
