package transport

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/netfault"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// snapshotOf returns random data and a matching request.
func snapshotOf(size int) ([]byte, *raft.InstallSnapshotRequest) {
	rng := rand.NewChaCha8([32]byte{1})
	b := make([]byte, size)
	_, _ = rng.Read(b)
	return b, &raft.InstallSnapshotRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("a"), Addr: []byte("a:1")}, SnapshotVersion: 1, Term: 7,
		LastLogIndex: 100, LastLogTerm: 6, Configuration: []byte("conf\x00\xff"), ConfigurationIndex: 3, Size: int64(size),
	}
}

// installer returns a handler that reads each snapshot and sends it to got.
func installer(got chan<- []byte) func(raft.RPC) {
	return func(rpc raft.RPC) {
		req, ok := rpc.Command.(*raft.InstallSnapshotRequest)
		if !ok {
			rpc.Respond(nil, errors.New("no snapshot"))
			return
		}
		b := bytes.NewBuffer(make([]byte, 0, req.Size+bytes.MinRead))
		_, err := b.ReadFrom(rpc.Reader)
		got <- b.Bytes()
		rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: req.RPCHeader, Term: req.Term, Success: err == nil}, err)
	}
}

func TestInstall(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t, "ca")
	for name, tweak := range map[string]func(id string) []func(*Config){
		"secret": func(string) []func(*Config) { return nil },
		"TLS":    func(id string) []func(*Config) { return []func(*Config){withTLS(ca.node(id, false)), noSecret} },
	} {
		t.Run(name, func(t *testing.T) {
			got := make(chan []byte, 1)
			_, a := raftNode(t, "a", nil, tweak("a")...)
			_, b := raftNode(t, "b", installer(got), tweak("b")...)
			sizes := []int{0, 1, installChunkBytes, installWindowBytes + 12345, 3 * installWindowBytes}
			for _, size := range testenv.Size(sizes[:4], sizes) {
				data, req := snapshotOf(size)
				var resp raft.InstallSnapshotResponse
				if err := a.InstallSnapshot("b", b.LocalAddr(), req, &resp, iotest.HalfReader(bytes.NewReader(data))); err != nil {
					t.Fatal(size, err)
				}
				if !bytes.Equal(<-got, data) || !resp.Success || resp.Term != req.Term || string(resp.ID) != "a" {
					t.Errorf("%d bytes: %+v", size, resp)
				}
			}
		})
	}
}

// After a broken connection, data that has already arrived is not sent again. A removal does not end the transfer.
func TestInstallResumes(t *testing.T) {
	t.Parallel()
	got := make(chan []byte, 1)
	_, a := raftNode(t, "a", nil)
	_, b := raftNode(t, "b", installer(got))
	data, req := snapshotOf(testenv.Size(5, 20) * installWindowBytes / 4)
	link := netfault.Start(t, string(b.LocalAddr()), installWindowBytes/2+4321, 0)
	a.SetRoster(func(raft.ServerID) (string, bool) { return "", link.Conns.Load() < 2 })
	var resp raft.InstallSnapshotResponse
	testenv.Must(t, a.InstallSnapshot("b", raft.ServerAddress(link.Addr().String()), req, &resp, bytes.NewReader(data)))
	if !bytes.Equal(<-got, data) || !resp.Success {
		t.Errorf("not what was sent: %+v", resp)
	}
	if n := link.Conns.Load(); n < testenv.Size[int64](3, 10) {
		t.Errorf("%d connections", n)
	}
	if sent := link.Passed.Load(); sent > int64(len(data))+installWindowBytes*5/4 {
		t.Errorf("%d bytes were sent for %d", sent, len(data))
	}
}

// Raft cannot stop replicating to a removed server while a snapshot is being offered to it.
func TestInstallEndsOnceTheFollowerIsReplaced(t *testing.T) {
	t.Parallel()
	_, a := raftNode(t, "a", nil)
	_, b := raftNode(t, "b", nil)
	var lookups atomic.Int64
	// Another data directory answers in the member's place, and the member is removed after a few attempts.
	a.SetRoster(func(raft.ServerID) (string, bool) { return "former", lookups.Add(1) < 6 })
	data, req := snapshotOf(1)
	ended := make(chan error, 1)
	go func() {
		ended <- a.InstallSnapshot("b", b.LocalAddr(), req, &raft.InstallSnapshotResponse{}, bytes.NewReader(data))
	}()
	testenv.Eventually(t, "the transfer ends", func() bool { return len(ended) > 0 })
	if err := <-ended; !errors.Is(err, ErrOtherInstance) || lookups.Load() < 6 {
		t.Errorf("after %d lookups: %v", lookups.Load(), err)
	}
}

// While raft is not reading, neither side buffers more than one window.
func TestInstallIsBounded(t *testing.T) {
	begin := make(chan struct{})
	got := make(chan []byte, 1)
	install := installer(got)
	_, a := raftNode(t, "a", nil)
	_, b := raftNode(t, "b", func(rpc raft.RPC) { <-begin; install(rpc) })
	data, req := snapshotOf(testenv.Size(5, 16) * installWindowBytes / 4)
	var read atomic.Int64
	ended := make(chan error, 1)
	go func() {
		var resp raft.InstallSnapshotResponse
		ended <- a.InstallSnapshot("b", b.LocalAddr(), req, &resp, readerFunc(func(p []byte) (int, error) {
			at := read.Load()
			n := copy(p, data[at:])
			read.Add(int64(n))
			return n, nil
		}))
	}()
	testenv.Eventually(t, "a window is sent", func() bool { return read.Load() >= installWindowBytes/2 })
	if n := read.Load(); n > installWindowBytes {
		t.Errorf("%d bytes were read ahead", n)
	}
	close(begin)
	if err := <-ended; err != nil || !bytes.Equal(<-got, data) {
		t.Error(err)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// Raft's main loop must not wait for a vanished leader during or after an election.
func TestStaleInstallIsCanceled(t *testing.T) {
	for name, c := range map[string]struct {
		command any
		want    error
	}{
		"an election":    {&raft.RequestVoteRequest{Term: 8}, errInstallElection},
		"a later leader": {&raft.AppendEntriesRequest{Term: 8}, errInstallNewerTerm},
	} {
		t.Run(name, func(t *testing.T) {
			failed := make(chan error, 1)
			_, a := raftNode(t, "a", nil)
			_, b := raftNode(t, "b", func(rpc raft.RPC) {
				if rpc.Reader != nil {
					_, err := io.Copy(io.Discard, rpc.Reader)
					failed <- err
					rpc.Respond(nil, err)
				}
			})
			_, req := snapshotOf(0)
			req.Size = installWindowBytes
			part := bytes.NewReader(make([]byte, installWindowBytes/4))
			var resp raft.InstallSnapshotResponse
			if err := a.InstallSnapshot("b", b.LocalAddr(), req, &resp, part); !errors.Is(err, io.EOF) {
				t.Fatalf("a snapshot that is cut short on its leader's disk: %v", err)
			}
			testenv.Eventually(t, "the follower has noticed", func() bool {
				b.installs.mu.Lock()
				defer b.installs.mu.Unlock()
				for _, in := range b.installs.all {
					return in.interrupted()
				}
				return false
			})
			b.deliver(raft.RPC{Command: &raft.AppendEntriesRequest{Term: 7}}) // the same term must not abort it
			select {
			case err := <-failed:
				t.Fatal(err)
			default:
			}
			b.deliver(raft.RPC{Command: c.command})
			if err := <-failed; !errors.Is(err, c.want) {
				t.Error(err)
			}
		})
	}
}

// A node that shuts down does not wait for the rest of a snapshot.
func TestInstallEndsWithRaft(t *testing.T) {
	failed := make(chan error, 1)
	_, b := raftNode(t, "b", func(rpc raft.RPC) {
		_, err := io.Copy(io.Discard, rpc.Reader)
		failed <- err
		rpc.Respond(nil, err)
	})
	hello := installHello{Transfer: "x", Request: &raft.InstallSnapshotRequest{Size: 9}}
	if _, err := b.receiverFor(&hello); err != nil {
		t.Fatal(err)
	}
	b.Release()
	if err := <-failed; !errors.Is(err, ErrClosed) {
		t.Error(err)
	}
	hello.Transfer = "y"
	if _, err := b.receiverFor(&hello); !errors.Is(err, ErrClosed) {
		t.Errorf("a snapshot was begun afterwards: %v", err)
	}
}

// A restarted follower has lost the start of the snapshot and must refuse to resume.
func TestInstallToARestartedFollower(t *testing.T) {
	_, b := raftNode(t, "b", nil)
	if _, err := b.receiverFor(&installHello{Transfer: "x", From: 1, Request: &raft.InstallSnapshotRequest{Size: 9}}); err == nil {
		t.Error("the rest of an unknown snapshot was taken")
	}
}

// Raft's error reaches the leader even if raft never reads the snapshot.
func TestInstallRefusal(t *testing.T) {
	_, a := raftNode(t, "a", nil)
	_, b := raftNode(t, "b", func(rpc raft.RPC) { rpc.Respond(nil, errors.New("no room")) })
	data, req := snapshotOf(testenv.Size(1, 3) * installWindowBytes)
	var remote *RemoteError
	err := a.InstallSnapshot("b", b.LocalAddr(), req, &raft.InstallSnapshotResponse{}, bytes.NewReader(data))
	if !errors.As(err, &remote) || remote.Text != "no room" {
		t.Error(err)
	}
}

// If the connection breaks in the middle of the result, the leader must reconnect and fetch it, not report an empty
// one.
func TestInstallSurvivesATornResult(t *testing.T) {
	_, a := raftNode(t, "a", nil)
	_, b := raftNode(t, "b", nil)
	var conns atomic.Int64
	b.layer.serve(nil, func(s *stream) {
		defer s.Close()
		var out bytes.Buffer
		result := installResult{Response: &raft.InstallSnapshotResponse{Success: true}}
		err := errors.Join(readJSON(s, new(installHello)), writeProgress(&out, 0), writeJSON(&out, []byte{installDone}, result))
		if err != nil {
			t.Error(err)
		}
		if conns.Add(1) == 1 {
			out.Truncate(out.Len() - 1)
		}
		_, _ = out.WriteTo(s)
	})
	_, req := snapshotOf(0)
	var resp raft.InstallSnapshotResponse
	if err := a.InstallSnapshot("b", b.LocalAddr(), req, &resp, nil); err != nil || !resp.Success {
		t.Errorf("got %+v, %v", resp, err)
	}
}
