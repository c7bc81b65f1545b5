package simtest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// Bare is a plain hashicorp/raft node on the simulated network and disk. It lacks the workarounds of package cluster,
// so tests use it to show the bugs that they address. Its state machine is a list of strings. It is not safe for
// concurrent use.
type Bare struct {
	ID   string
	Raft *raft.Raft // nil while it is down

	s       *Sim
	conf    BareConfig
	disk    *Disk
	ep      *endpoint
	stop    chan struct{} // closed when this process has ended
	fsm     *stringsFSM
	servers []raft.Server
}

// BareConfig configures bare nodes.
type BareConfig struct {
	Tune      func(c *raft.Config)
	Stable    raft.StableStore // if set, replaces the disk's stable store
	OnlyFirst bool             // start only b1; the others exist only in the configuration
}

// StartBare starts a cluster of bare nodes named b1, b2 and so on, voters first.
func (s *Sim) StartBare(conf BareConfig, voters, nonvoters int) []*Bare {
	s.T.Helper()
	var servers []raft.Server
	for i := range voters + nonvoters {
		id := fmt.Sprint("b", i+1)
		suffrage := raft.Voter
		if i >= voters {
			suffrage = raft.Nonvoter
		}
		servers = append(servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id), Suffrage: suffrage})
	}
	if conf.OnlyFirst {
		return []*Bare{s.newBare(conf, "b1", servers)}
	}
	var all []*Bare
	for _, sv := range servers {
		all = append(all, s.newBare(conf, string(sv.ID), servers))
	}
	return all
}

func (s *Sim) newBare(conf BareConfig, id string, servers []raft.Server) *Bare {
	b := &Bare{ID: id, s: s, conf: conf, disk: s.newDisk(id), servers: servers}
	s.OnClose(b.Crash)
	b.start(true)
	return b
}

// Start restarts the process on its current disk.
func (b *Bare) Start() { b.s.T.Helper(); b.start(false) }

func (b *Bare) start(first bool) {
	b.s.T.Helper()
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(b.ID)
	lan := cluster.ProfileLAN
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = lan.Heartbeat, lan.Election, lan.LeaderLease
	c.CommitTimeout, c.ShutdownOnRemove, c.Logger = 10*time.Millisecond, false, hclog.NewNullLogger()
	if b.conf.Tune != nil {
		b.conf.Tune(c)
	}
	b.ep = b.s.Net.listenBare(b.s.T, b.ID, b.disk, b.s.opts.RaftTimeout)
	b.fsm, b.stop = &stringsFSM{}, make(chan struct{})
	b.disk.Open()
	log, stable, snaps := b.disk.Log(), b.Stable(), b.disk.Snapshots()
	trans := raftTransport{e: b.ep, fast: b.s.opts.FastHeartbeats}
	if first {
		testenv.Must(b.s.T, raft.BootstrapCluster(c, log, stable, snaps, trans, raft.Configuration{Servers: b.servers}))
	}
	var err error
	if b.Raft, err = raft.NewRaft(c, b.fsm, log, stable, snaps, trans); err != nil {
		b.s.T.Fatal(err)
	}
}

// listenBare adds an endpoint whose address is its id and that accepts every peer.
func (w *Network) listenBare(t testing.TB, id string, disk *Disk, timeout time.Duration) *endpoint {
	e := &endpoint{
		checker: w.checker, disk: disk, id: id, addr: id, timeout: timeout, book: cluster.NewAddressBook(), clock: &Clock{},
		verify:   func(transport.Identity) error { return nil },
		identity: func() transport.Identity { return transport.Identity{NodeID: id} },
	}
	testenv.Must(t, w.listen(e))
	return e
}

// Stable returns the node's stable store.
func (b *Bare) Stable() raft.StableStore { return cmp.Or(b.conf.Stable, b.disk.Stable()) }

// SetStable replaces the stable store for the next start.
func (b *Bare) SetStable(st raft.StableStore) { b.conf.Stable = st }

// Disk returns the node's disk, which a crash replaces.
func (b *Bare) Disk() *Disk { return b.disk }

// Crash kills the process, if one runs.
func (b *Bare) Crash() {
	if b.Raft == nil {
		return
	}
	b.ep.stop()
	b.disk = b.disk.Fork()
	_ = b.Raft.Shutdown().Error()
	close(b.stop)
	b.Raft = nil
}

// Wipe replaces the disk by an empty one. The process must be down.
func (b *Bare) Wipe() { b.disk = b.s.newDisk(b.ID) }

var errNoAnswer = errors.New("raft does not answer")

// Wait waits up to limit for a raft future.
func (b *Bare) Wait(f raft.Future, limit time.Duration) error {
	// Raft abandons futures at shutdown unless their ShutdownCh is set. The field is exported but its struct is not,
	// hence the reflection.
	if ch := reflect.ValueOf(f).Elem().FieldByName("ShutdownCh"); ch.IsValid() && ch.CanSet() && ch.IsNil() {
		ch.Set(reflect.ValueOf(b.stop))
	}
	done := make(chan error, 1)
	b.s.Net.spawn(func() { done <- f.Error() })
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		return errNoAnswer
	}
}

// Unanswered reports whether err is a timeout of Wait.
func Unanswered(err error) bool { return errors.Is(err, errNoAnswer) }

// Apply proposes text and waits up to limit for it to be applied.
func (b *Bare) Apply(text string, limit time.Duration) error {
	return b.Wait(b.Raft.Apply([]byte(text), 0), limit)
}

// ApplyAsync proposes text without waiting.
func (b *Bare) ApplyAsync(text string) { b.Raft.Apply([]byte(text), 0) }

// SnapshotIndex returns the last index of the newest snapshot, or 0 if there is none.
func (b *Bare) SnapshotIndex() uint64 {
	list, _ := b.disk.Snapshots().List()
	if len(list) == 0 {
		return 0
	}
	return list[0].Index
}

// Has reports whether a text has been applied.
func (b *Bare) Has(text string) bool { return b.fsm.has(text) }

// IsLeader reports whether raft believes that this node leads.
func (b *Bare) IsLeader() bool { return b.Raft != nil && b.Raft.State() == raft.Leader }

// AskVote sends b a vote request from a fictitious candidate and reports whether it was granted.
func (s *Sim) AskVote(b *Bare, candidate string, term, lastIndex, lastTerm uint64) bool {
	s.T.Helper()
	resp, err := inject[raft.RequestVoteResponse](b.ep, b.ep, &raft.RequestVoteRequest{
		RPCHeader: header(candidate, candidate), Term: term, LastLogIndex: lastIndex, LastLogTerm: lastTerm,
	})
	testenv.Must(s.T, err)
	return resp.Granted
}

// InstallFrom sends l's newest snapshot to b, whether or not b needs it.
func (b *Bare) InstallFrom(l *Bare) error {
	b.s.T.Helper()
	return sendSnapshot(l.ep, l.disk, l.Raft.CurrentTerm(), b.ID, b.ep.addr)
}

// SendCommit sends an empty AppendEntries with the given commit index, bypassing the network, and reports its success.
func (b *Bare) SendCommit(to *Bare, prev, prevTerm, commit uint64) bool {
	b.s.T.Helper()
	resp, err := inject[raft.AppendEntriesResponse](b.ep, to.ep, commitRequest(b.ep, b.Raft.CurrentTerm(), prev, prevTerm, commit))
	testenv.Must(b.s.T, err)
	return resp.Success
}

// stringsFSM implements raft.FSM.
type stringsFSM struct {
	mu  sync.Mutex
	all []string
}

func (f *stringsFSM) has(text string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.all, text)
}

func (f *stringsFSM) Apply(l *raft.Log) any {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = append(f.all, string(l.Data))
	return nil
}

func (f *stringsFSM) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	b, err := json.Marshal(f.all)
	return stringsSnapshot(b), err
}

func (f *stringsFSM) Restore(r io.ReadCloser) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = nil
	return errors.Join(json.NewDecoder(r).Decode(&f.all), r.Close())
}

type stringsSnapshot []byte

func (t stringsSnapshot) Persist(sink raft.SnapshotSink) error {
	_, err := sink.Write(t)
	return errors.Join(err, sink.Close())
}

func (stringsSnapshot) Release() {}
