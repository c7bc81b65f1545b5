package transport

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// relayed is a pair of nodes, of which a dials b through a relay.
type relayed struct {
	relay
	a, b   *node
	ra, rb *RaftTransport
}

func runRelayed(t *testing.T, test func(*testing.T, *relayed)) {
	synctest.Test(t, func(t *testing.T) {
		p := &relayed{}
		t.Cleanup(func() { time.Sleep(time.Minute) }) // The relay passes on what it still holds.
		p.a, p.ra = raftNode(t, "a", nil, p.at("127.0.0.1:1"))
		p.b, p.rb = raftNode(t, "b", nil, p.at("127.0.0.1:2"))
		test(t, p)
	})
}

func (p *relayed) wantOpen(t *testing.T, want int) {
	t.Helper()
	for _, n := range []*node{p.a, p.b} {
		n.mu.Lock()
		if len(n.streams) != want {
			t.Errorf("%s has %d connections, want %d", n.Addr(), len(n.streams), want)
		}
		n.mu.Unlock()
	}
}

// block starts a call that b does not answer before unblock.
func (p *relayed) block() <-chan error {
	ended := make(chan error, 1)
	p.a.Go(Target{Addr: p.b.Addr()}, methodBlock, nil, time.Time{}, func(_ []byte, _ Identity, err error) { ended <- err })
	<-p.b.entered
	return ended
}

func TestSilentCallConnectionIsReplaced(t *testing.T) {
	for _, shard := range []bool{false, true} {
		runRelayed(t, func(t *testing.T, p *relayed) {
			p.b.Handle(ShardMethodMin, p.b.handlers[methodSlow].Load().slow)
			for range 3 {
				_, _, err := p.a.call(Target{Addr: p.b.Addr(), Shard: shard}, ShardMethodMin, nil)
				testenv.Must(t, err)
				p.forget()
				time.Sleep(4500 * time.Millisecond)
			}
			time.Sleep(10 * time.Second)
			p.wantOpen(t, 0)
		})
	}
}

func TestCallOnADeadConnectionIsUnknownAndNotRepeated(t *testing.T) {
	runRelayed(t, func(t *testing.T, p *relayed) {
		ended := p.block()
		p.forget()
		time.Sleep(10500 * time.Millisecond)
		if len(ended) == 0 {
			t.Fatal("the call still waits")
		}
		err := <-ended
		wantErr(t, err, ErrLost, "")
		if NeverSent(err) || len(p.b.entered) > 0 {
			t.Errorf("%v, after %d repetitions", err, len(p.b.entered))
		}
	})
}

func TestBusyOrIdlePeerKeepsItsConnection(t *testing.T) {
	runRelayed(t, func(t *testing.T, p *relayed) {
		ended := p.block()
		time.Sleep(time.Minute)
		p.b.unblock()
		testenv.Must(t, <-ended)
		time.Sleep(time.Minute)
		p.a.mustEcho(t, p.b.Addr(), "again")
		if n := p.dialed.Load(); n != 1 {
			t.Errorf("%d connections", n)
		}
	})
}

func TestCallOutlastsAFreeze(t *testing.T) {
	runRelayed(t, func(t *testing.T, p *relayed) {
		ended := p.block()
		p.freeze(11 * time.Second)
		time.Sleep(time.Minute)
		p.b.unblock()
		testenv.Must(t, <-ended)
		time.Sleep(15 * time.Second)
		p.wantOpen(t, 1)
	})
}

func TestSlowLinkIsNotSilence(t *testing.T) {
	runRelayed(t, func(t *testing.T, p *relayed) {
		p.perKiB.Store(int64(50 * time.Millisecond))
		_, _, err := p.a.call(Target{Addr: p.b.Addr()}, methodSlow, make([]byte, 1<<20))
		testenv.Must(t, err)
		p.a.mustEcho(t, p.b.Addr(), "next")
		if n := p.dialed.Load(); n != 1 {
			t.Errorf("%d connections", n)
		}
	})
}

// follow makes b answer votes and entries.
func (p *relayed) follow(t *testing.T) {
	p.rb.SetHandler(func(rpc raft.RPC) {
		req, isAppend := rpc.Command.(*raft.AppendEntriesRequest)
		if !isAppend {
			rpc.Respond(&raft.RequestVoteResponse{}, nil)
			return
		}
		if req.ProtocolVersion == pingProtocol {
			t.Error("a ping has reached raft")
		}
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	})
}

// elect sends what a new leader sends, which takes three streams.
func (p *relayed) elect(t *testing.T) {
	t.Helper()
	testenv.Must(t, p.ra.RequestVote("b", p.rb.LocalAddr(), &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{}))
	for _, req := range []*raft.AppendEntriesRequest{{Term: 1}, {Term: 1, PrevLogEntry: 1}} {
		testenv.Must(t, p.ra.AppendEntries("b", p.rb.LocalAddr(), req, &raft.AppendEntriesResponse{}))
	}
}

func TestElectionMeetsNoDeadStreams(t *testing.T) {
	runRelayed(t, func(t *testing.T, p *relayed) {
		p.follow(t)
		for range 2 {
			p.elect(t)
			p.forget()
			time.Sleep(14 * time.Second)
			p.wantOpen(t, 0)
		}
	})
}

// The election comes before the next ping, or while that is unanswered, or after it has failed.
func TestElectionPassesOverStreamsThatHaveJustDied(t *testing.T) {
	runRelayed(t, func(t *testing.T, p *relayed) {
		p.follow(t)
		p.elect(t)
		for dead := time.Duration(0); dead < 16*time.Second; dead += 700 * time.Millisecond {
			time.Sleep(time.Minute)
			p.forget()
			time.Sleep(dead)
			began := time.Now()
			p.elect(t)
			if took := time.Since(began); took > 3*keptAnswerTime {
				t.Errorf("streams that have been dead for %s cost %s of virtual time", dead, took)
			}
		}
	})
}

// The elections come at each point between two pings, and so also while a ping is on its way.
func TestElectionNeedsNoNewStreams(t *testing.T) {
	runRelayed(t, func(t *testing.T, p *relayed) {
		p.follow(t)
		p.perKiB.Store(int64(200 * time.Millisecond))
		for idle := time.Minute; idle < time.Minute+5*time.Second; idle += 30 * time.Millisecond {
			p.elect(t)
			time.Sleep(idle)
		}
		if n := p.dialed.Load(); n != 3 {
			t.Errorf("%d connections", n)
		}
	})
}

func TestSlowFollowerKeepsItsAppendStream(t *testing.T) {
	runRelayed(t, func(t *testing.T, p *relayed) {
		p.ra.timeout = time.Hour
		p.rb.SetHandler(func(rpc raft.RPC) {
			time.Sleep(time.Minute)
			rpc.Respond(&raft.AppendEntriesResponse{}, nil)
		})
		p.perKiB.Store(int64(50 * time.Millisecond))
		req := &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{Index: 1, Data: make([]byte, 1<<20)}}}
		testenv.Must(t, p.ra.AppendEntries("b", p.rb.LocalAddr(), req, &raft.AppendEntriesResponse{}))
	})
}

func TestInstallStreamIsSilentOnlyAfterTheResult(t *testing.T) {
	runRelayed(t, func(t *testing.T, p *relayed) {
		p.rb.SetHandler(func(rpc raft.RPC) {
			_, _ = io.Copy(io.Discard, rpc.Reader)
			time.Sleep(time.Minute)
			p.forget()
			p.ra.Release() // The leader does not come back for the result.
			rpc.Respond(&raft.InstallSnapshotResponse{}, nil)
		})
		data, req := snapshotOf(1 << 10)
		err := p.ra.InstallSnapshot("b", p.rb.LocalAddr(), req, &raft.InstallSnapshotResponse{}, bytes.NewReader(data))
		if n := p.dialed.Load(); !isTimeout(err) || n != 1 {
			t.Errorf("%v, on %d connections", err, n)
		}
		time.Sleep(2 * installIdleTimeout)
		p.wantOpen(t, 0)
	})
}

// Idle streams are closed while they lie in raft's pool, so the errors of real sockets must lead to a new dial.
func TestVotePassesOverAStreamThatWasClosedHere(t *testing.T) {
	for _, tc := range []*TLSConfig{nil, newAuthority(t, "ca").node("n", false)} {
		a, ra := raftNode(t, "a", nil, withTLS(tc))
		_, rb := raftNode(t, "b", func(rpc raft.RPC) { rpc.Respond(&raft.RequestVoteResponse{}, nil) }, withTLS(tc))
		for range 2 {
			testenv.Must(t, ra.RequestVote("b", rb.LocalAddr(), &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{}))
			a.Drop(func(Identity) bool { return true })
		}
	}
}
