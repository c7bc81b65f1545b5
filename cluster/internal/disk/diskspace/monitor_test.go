package diskspace

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/diskpeers"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const mebibyte, reserve = 1 << 20, 64 << 20

// host is the node, its file system and its queue of writes.
type host struct {
	*parttest.Node
	free      atomic.Uint64
	refusal   atomic.Pointer[Refusal]
	transfers atomic.Int32
	deposed   atomic.Bool
	purges    atomic.Int32 // calls of RefuseQueued
}

func (h *host) DiskSpace() (uint64, uint64, error)               { return h.free.Load(), 1 << 30, nil }
func (*host) DataSize() (int64, uint64)                          { return fsm.MemoryBase, 0 }
func (*host) ChooseSuccessor(context.Context) (string, bool)     { return "n2", true }
func (h *host) TransferLeadership(context.Context, string) error { h.transfers.Add(1); return nil }
func (*host) InflightBytes() int64                               { return 0 }
func (h *host) SetRefusal(r *Refusal)                            { h.refusal.Store(r) }
func (h *host) WriteError() error                                { return h.refusal.Load().Err() }
func (h *host) RefuseQueued(error, func(*command.Proposal) bool) { h.purges.Add(1) }
func (h *host) Leading() bool                                    { return !h.deposed.Load() && h.Node.Leading() }
func (*host) Wake()                                              {}

func start(t *testing.T, peersLow bool) (*Monitor, *host) {
	h := &host{Node: parttest.New(t, release.LevelGuards)}
	h.free.Store(512 * mebibyte)
	h.SetPeers(func(to string, _ byte, _ []byte) ([]byte, error) {
		return json.Marshal(api.NodeStatus{ID: to, DiskLow: peersLow, TakesEntries: true})
	})
	d := New(Config{
		FS: h, Reserve: reserve, Host: h, Writes: h, Peers: diskpeers.New(h.RPC, h.Group), Self: "n1",
		Clock: h.Clock, Group: h.Group, Log: h.Log,
	})
	h.Group.Go(d.Run)
	return d, h
}

// refuses reports whether a command on one key is refused.
func (h *host) refuses(name string) bool {
	body := command.AppendCall(nil, 0, [][]byte{[]byte(name), []byte("k")})
	return errors.Is(h.refusal.Load().ErrFor(body), command.ErrDiskFull)
}

func TestStagesOfAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, h := start(t, false)
		entries := raft.RPC{Command: &raft.AppendEntriesRequest{Entries: []*raft.Log{{}}}}
		for _, c := range []struct {
			free          uint64
			low, critical bool
		}{
			{reserve, false, false},
			{reserve - 1, true, false},
			{reserve/2 - 1, true, true},
			{reserve, true, false}, // within the margin
			{reserve + reserve/4, false, false},
			{reserve - 1, true, false},
			{reserve, true, false},
			{reserve, false, false}, // The space has lasted.
		} {
			h.free.Store(c.free)
			time.Sleep(2 * time.Second)
			if d.Low() != c.low || h.refuses("INCR") != c.low {
				t.Errorf("%+v: low %v, INCR refused %v", c, d.Low(), h.refuses("INCR"))
			}
			if err := d.CheckRPC(entries); h.refuses("DEL") != c.critical || (err != nil) != c.critical {
				t.Errorf("%+v: DEL refused %v, entries: %v", c, h.refuses("DEL"), err)
			}
		}
		if h.transfers.Load() == 0 {
			t.Error("it never gave up leadership")
		}
	})
}

// A script that a leader without space admits fails with OOM, although the next leader could run it.
func TestLeaderLeavesScriptsToItsSuccessor(t *testing.T) {
	for _, peersLow := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d, h := start(t, peersLow)
			time.Sleep(time.Second)
			h.free.Store(reserve - 1)
			testenv.Eventually(t, "space is low", d.Low)
			synctest.Wait()
			if h.refuses("EVAL") == peersLow {
				t.Errorf("peers low %v: EVAL refused %v", peersLow, h.refuses("EVAL"))
			}
			if h.refuses("DEL") {
				t.Errorf("peers low %v: DEL is refused", peersLow)
			}
			time.Sleep(2 * successorWait)
			if h.refuses("EVAL") {
				t.Errorf("peers low %v: EVAL is still refused, although no successor has taken over", peersLow)
			}
		})
	}
}

// The queue of a follower holds writes for the leader, which may have room for them.
func TestOnlyALeaderRefusesWritesThatWaitedForSpace(t *testing.T) {
	for _, deposed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d, h := start(t, false)
			time.Sleep(time.Second)
			if d.Admit(1<<30, nil) {
				t.Fatal("a write larger than the free space was admitted")
			}
			h.deposed.Store(deposed)
			time.Sleep(2 * writeWaitMax)
			if refused := h.purges.Load() > 0; refused == deposed {
				t.Errorf("deposed %v: the queued writes were refused: %v", deposed, refused)
			}
		})
	}
}

func TestWritesNeedAQuorumWithSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, h := start(t, true)
		time.Sleep(time.Second)
		if d.Low() || !h.refuses("INCR") || h.refuses("DEL") {
			t.Errorf("low %v, INCR refused %v, DEL refused %v", d.Low(), h.refuses("INCR"), h.refuses("DEL"))
		}
	})
}

func TestCreditIsTheSpareSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := start(t, false)
		synctest.Wait()
		testenv.Must(t, d.AwaitCredit(512*mebibyte-reserve))
		if err := d.AwaitCredit(512*mebibyte - reserve + 1); !errors.Is(err, command.ErrDiskFull) {
			t.Errorf("a byte too many: %v", err)
		}
	})
}
