package blocked

import (
	"bytes"
	"encoding/binary"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// host records the unblock requests that reach the log.
type host struct {
	*parttest.Node
	logged chan []byte
}

func (*host) NodeOf(uint64) string  { return "n2" }
func (*host) IsBlocked(uint64) bool { return true }
func (*host) StoppedApplying() bool { return false }

func (h *host) Submit(_ fsm.EntryKind, body []byte) func() (uint64, error) {
	h.logged <- body
	return func() (uint64, error) { return 1, nil }
}

const writeTimeout = 4 * time.Second

func start(t *testing.T) (*Calls, *host) {
	h := &host{parttest.New(t, release.LevelGuards), make(chan []byte, 1)}
	b := New(Config{
		Host: h, RPC: h.RPC, Origin: 1, Suspicion: time.Second / 4, Clock: h.Clock, Group: h.Group, Log: h.Log,
		WriteTimeout: func() time.Duration { return writeTimeout },
	})
	h.Group.Go(b.Run)
	return b, h
}

func TestUnblockMayComeFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, h := start(t)
		p := command.NewProposal(command.Discard)
		b.Unblock(p, command.UnblockGone)
		b.Add(7, p)
		if got := <-h.logged; !bytes.Equal(got, fsm.AppendUnblock(nil, 7, command.UnblockGone)) {
			t.Errorf("logged %x", got)
		}
		b.Served(7)
		b.Finish(3)
		<-p.Done
		if p.Outcome != command.Applied || p.Index != 3 || b.Len() != 0 {
			t.Errorf("outcome %v at %d; %d calls remain", p.Outcome, p.Index, b.Len())
		}
	})
}

// The call would consume an element for a client that has left, so its request outlives the proposal.
func TestUnblockWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, h := start(t)
		h.StepDown()
		p := command.NewProposal(command.Discard)
		b.Add(7, p)
		b.Unblock(p, command.UnblockGone)
		<-p.Done
		if p.Outcome != command.Unknown {
			t.Errorf("outcome %v", p.Outcome)
		}
		h.SetPeers(func(_ string, _ byte, req []byte) ([]byte, error) { h.logged <- req; return nil, nil })
		if got := <-h.logged; !bytes.Equal(got, fsm.AppendUnblock(nil, 7, command.UnblockGone)) {
			t.Errorf("the next leader got %x", got)
		}
	})
}

func TestCallsOfARestartedProcessEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, h := start(t)
		var origin atomic.Uint64
		origin.Store(2)
		h.SetPeers(func(string, byte, []byte) ([]byte, error) {
			time.Sleep(b.presencePeriod())
			return binary.LittleEndian.AppendUint64(nil, origin.Load()), nil
		})
		b.OnRemoteBlocked(7, 2)
		time.Sleep(time.Minute)
		if len(h.logged) != 0 {
			t.Fatal("the client of a living process was unblocked")
		}
		origin.Store(3)
		if got := <-h.logged; !bytes.Equal(got, fsm.AppendUnblock(nil, 7, command.UnblockGone)) {
			t.Errorf("logged %x", got)
		}
	})
}
