package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/app/node/peerport"
	"github.com/redoubtdb/redoubt/internal/base/files/dirpin"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// Like otherAddr, these are never dialed.
const (
	ownAddr   = "127.0.0.1:1"
	thirdAddr = "127.0.0.1:3"
)

// scene is the node n1 on a real data directory, with a fake Raft node and fake other nodes. A test sets its fields
// before anything runs, and later only through edit.
type scene struct {
	*Member
	t   *testing.T
	cfg Config
	dir *storage.Dir
	log strings.Builder

	mu      sync.Mutex
	others  otherNodes
	silence error // if not nil, takes the place of a refused connection
	// admin answers the commands that are not for the status.
	admin func(op string) (respclient.Value, error)
	acts  []string // what the node has done, apart from asking for statuses
	asked []string // the addresses that it has asked for a status
	// whileAsked, unless it is nil, runs before each such answer, with mu held.
	whileAsked func(context.Context)
	// whileApproached, unless it is nil, runs between a join's question and its request, with mu held.
	whileApproached func()
	discovered      string // the ids that the node's own status lists
	reviews         int    // how often Raft was told that the hold has ended

	voters, size                  int
	leader                        string
	removed                       bool
	configuredID                  string
	raftAddr, clientAddr          string
	status                        cluster.NodeStatus
	readErr, doubt                error
	bootstrapErr, reviewErr       error
	machine                       *fsm.Machine
	advice                        string
	approachErr                   error
	loading, unused, atClientPort bool
	// unlisted is set while the configuration lacks the node, as the first of a log that it copies does.
	unlisted               bool
	machineAddr, forgotten string
	// peers is the cluster of the nodes that answer a handshake, and dialed has their addresses.
	peers  string
	dialed []string
	// stopped is why the node has stopped, or has not started.
	stopped error
}

// A setup prepares a scene, before the member is opened.
type setup func(*scene)

func given(setups ...setup) []setup { return setups }

// play runs a test in virtual time, on a scene whose member is open.
func play(t *testing.T, name string, setups []setup, test func(*scene)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newScene(t, setups)
			testenv.Must(t, s.open())
			test(s)
		})
	})
}

func newScene(t *testing.T, setups []setup) *scene {
	s := &scene{t: t, others: otherNodes{}, status: cluster.NodeStatus{ID: "n1"}, machine: fsm.New(), raftAddr: "own"}
	s.admin = func(string) (respclient.Value, error) { return respclient.Value{}, nil }
	s.cfg = Config{
		Settings: life.Settings{NodeID: "n1"}, Dir: t.TempDir(), Size: func() int { return s.size }, Ask: s.ask,
		Logger: slog.New(slog.NewTextHandler(&s.log, nil)),
	}
	s.openAndPin()
	for _, prepare := range setups {
		prepare(s)
	}
	return s
}

// openAndPin takes the data directory that it finds, as a new process does.
func (s *scene) openAndPin() {
	s.dir = openDir(s.t, s.cfg.Dir)
	pin := dirpin.New(s.cfg.Dir)
	s.t.Cleanup(pin.Close)
	s.cfg.CheckDir = pin.Check
}

func (s *scene) open() (err error) {
	j := New(s.cfg)
	j.unused = s.unused
	if s.Member, err = j.Open(s.dir); err == nil {
		s.t.Cleanup(s.Close)
	}
	return err
}

// closed closes the data directory, and returns what takes the steps that need that.
func (s *scene) closed() *Joiner {
	testenv.Must(s.t, s.dir.Close())
	return New(s.cfg)
}

func (s *scene) edit(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *scene) ask(ctx context.Context, addr, name string, words ...string) (respclient.Value, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if words[0] == "INFO" {
		return respclient.Value{Kind: '$', Str: "redoubt_version:1.0.0\r\n"}, nil
	}
	if words[1] == "STATUS" {
		s.asked = append(s.asked, addr)
		if s.whileAsked != nil {
			s.whileAsked(ctx)
		}
		if s.others[addr] == nil && s.silence != nil {
			return respclient.Value{}, s.silence
		}
		return s.others.ask(ctx, addr, name)
	}
	s.acts = append(s.acts, words[2]+" at "+addr[len(addr)-1:])
	if s.others[addr] == nil {
		return respclient.Value{}, errors.New("connection refused")
	}
	return s.admin(words[2])
}

// attach takes the member through the steps of a server's start that precede Settle.
func (s *scene) attach() {
	if _, s.stopped = s.Check(fakeNode{s}, s.book()); s.stopped == nil {
		s.Attach(fakeNode{s})
	}
}

// start takes the member through all steps of a server's start.
func (s *scene) start() {
	s.attach()
	if s.stopped != nil {
		return
	}
	if s.stopped = cmp.Or(s.Settle(false), s.Settle(true)); s.stopped == nil {
		s.Start()
	}
}

func (s *scene) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// run starts the member, and stops it after d.
func (s *scene) run(d time.Duration) {
	s.start()
	s.pass(d)
	s.Close()
}

// reopen is a new process on the same directory.
func (s *scene) reopen() {
	s.Close()
	testenv.Must(s.t, s.dir.Close())
	s.openAndPin()
	testenv.Must(s.t, s.open())
}

func (s *scene) why() string { return s.Verdict().Why }

func (s *scene) wantState(want life.State) {
	s.t.Helper()
	if v := s.Verdict(); v.State != want {
		s.t.Errorf("the node is %s (%s), want %s", v.State, v.Text(), want)
	}
}

// limit returns a context that ends after d.
func (s *scene) limit(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), d)
	s.t.Cleanup(cancel)
	return ctx
}

func (s *scene) wantActs(want string) {
	s.t.Helper()
	if got := strings.Join(s.acts, "; "); got != want {
		s.t.Errorf("the node has done %q, want %q", got, want)
	}
}

func (s *scene) wantAsked(addr string, want bool) {
	s.t.Helper()
	if slices.Contains(s.asked, addr) != want {
		s.t.Errorf("the node has asked %q, and should have asked %s: %t", s.asked, addr, want)
	}
}

func (s *scene) wantLogged(text string, times int) {
	s.t.Helper()
	if got := strings.Count(s.log.String(), text); got != times {
		s.t.Errorf("%q is logged %d times, want %d:\n%s", text, got, times, &s.log)
	}
}

// fakeNode is the scene as a Node.
type fakeNode struct{ s *scene }

func read[T any](n fakeNode, field *T) T {
	n.s.mu.Lock()
	defer n.s.mu.Unlock()
	return *field
}

func (n fakeNode) act(text string) { n.s.edit(func() { n.s.acts = append(n.s.acts, text) }) }

func (n fakeNode) Self() fsm.Member                  { return fsm.Member{ID: "n1", RaftAddr: n.s.raftAddr} }
func (n fakeNode) Status() cluster.NodeStatus        { return read(n, &n.s.status) }
func (n fakeNode) Suffrage() (voters, nonVoters int) { return read(n, &n.s.voters), 0 }
func (n fakeNode) IsSoleVoter() bool                 { return read(n, &n.s.voters) == 1 && !n.s.unlisted }
func (n fakeNode) ForgottenMember() string           { return read(n, &n.s.forgotten) }
func (n fakeNode) Failed() error                     { return nil }
func (n fakeNode) StopServing(error)                 { n.act("stop serving") }
func (n fakeNode) NoteConflict(string)               { n.act("conflict") }
func (n fakeNode) Loading() bool                     { return read(n, &n.s.loading) }
func (n fakeNode) MayBeCalled() bool                 { return n.s.atClientPort }
func (n fakeNode) Address(life.Address) life.Address {
	return life.Address{Peer: n.s.raftAddr, Client: cmp.Or(n.s.clientAddr, ownAddr), Machine: n.s.machineAddr}
}
func (n fakeNode) Removed() bool         { return read(n, &n.s.removed) }
func (n fakeNode) ConfiguredID() string  { return read(n, &n.s.configuredID) }
func (n fakeNode) Machine() *fsm.Machine { return n.s.machine }
func (n fakeNode) SetDiscovered(ids []string) {
	n.s.edit(func() { n.s.discovered = strings.Join(ids, " ") })
}
func (n fakeNode) AnnounceTo(addr string)                    { n.act("announce to " + addr) }
func (n fakeNode) ConfirmFollowerRead(context.Context) error { return read(n, &n.s.readErr) }

func (n fakeNode) Leadership() (self, leader string, term uint64) {
	return "n1", read(n, &n.s.leader), 0
}

func (n fakeNode) ShardRemoved(_ context.Context, v shard.Vacancy) bool { return v.Shard == "lost" }

func (n fakeNode) Handshake(_ context.Context, addr string) error {
	n.s.edit(func() { n.s.dialed = append(n.s.dialed, addr) })
	n.s.NotePeer(transport.Identity{ClusterID: n.s.peers})
	return nil
}

func (n fakeNode) IsOfOwnCluster(_ context.Context, addr string) (bool, error) {
	n.s.mu.Lock()
	defer n.s.mu.Unlock()
	if st := n.s.others[addr]; st != nil {
		return st.ClusterID == n.s.status.ClusterID, nil
	}
	return false, cmp.Or(n.s.silence, error(syscall.ECONNREFUSED))
}

func (n fakeNode) Bootstrap() error {
	n.act("bootstrap")
	n.s.edit(func() { n.s.voters = 1 })
	return n.s.bootstrapErr
}

func (n fakeNode) ReviewHold() error {
	n.s.edit(func() { n.s.reviews++ })
	return n.s.reviewErr
}

func (n fakeNode) Fail(err error) {
	if err == nil {
		n.s.t.Error("the node fails without a cause")
	}
	n.s.edit(func() { n.s.stopped = err })
}

func (n fakeNode) CheckHeld(_ context.Context, d cluster.FormerDirectory) error {
	n.act(fmt.Sprintf("check term %d", d.Term))
	return read(n, &n.s.doubt)
}

func configured(change func(*Config)) setup { return func(s *scene) { change(&s.cfg) } }
func joins(addrs ...string) setup           { return func(s *scene) { s.cfg.Addrs = addrs } }
func expects(nodes int) setup               { return func(s *scene) { s.cfg.Settings.Expect = nodes } }
func sized(nodes int) setup                 { return func(s *scene) { s.size = nodes } }
func bootstraps(s *scene)                   { s.cfg.Settings.Bootstrap = true }
func rejoins(s *scene)                      { s.cfg.Settings.Rejoin = true }

// answers puts a node at an address, and names that in join.
func answers(addr string, st *cluster.ClusterStatus) setup {
	return func(s *scene) {
		s.others[addr] = st
		s.cfg.Addrs = append(s.cfg.Addrs, addr)
	}
}

// silent names an address in join at which nothing answers.
func silent(addr string) setup { return answers(addr, nil) }

// inBook puts a node at an address that only the address book has.
func inBook(id, addr string, st *cluster.ClusterStatus) setup {
	return func(s *scene) {
		s.others[addr] = st
		book := s.book()
		book.Set("n1", "own")
		book.SyncWithLog("n1", []fsm.Member{
			{ID: "n1", RaftAddr: "own", RespAddr: ownAddr}, {ID: id, RaftAddr: "peer of " + id, RespAddr: addr},
			{ID: "witness", RaftAddr: "peer of the witness"},
		}, 1)
		testenv.Must(s.t, s.dir.SaveBook(book.State()))
	}
}

func (s *scene) book() *cluster.AddressBook {
	var saved cluster.BookState
	testenv.Must(s.t, s.dir.LoadBook(&saved))
	book := cluster.NewAddressBook()
	book.Load("n1", saved)
	return book
}

// memberOf gives the node the state of a member of cluster "ours", which has so many voters.
func memberOf(voters int, entries ...*raft.Log) setup {
	return func(s *scene) {
		s.voters = voters
		s.status.ClusterID = "ours"
		testenv.Must(s.t, s.dir.SetClusterID("ours"))
		testenv.Must(s.t, s.dir.Stable().SetUint64([]byte("CurrentTerm"), 2))
		for i, e := range entries {
			stored := *e
			stored.Index = uint64(i + 1)
			stored.Term = 2
			testenv.Must(s.t, s.dir.Log().StoreLog(&stored))
		}
	}
}

// startedOver turns the node's data into former data.
func startedOver(s *scene) {
	testenv.Must(s.t, s.closed().startOver())
	s.voters = 0
	s.openAndPin()
}

// damage flips a bit at the end of a file of the data directory.
func damage(t *testing.T, path ...string) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	testenv.Must(t, err)
	data[len(data)-1] ^= 1
	testenv.WriteFile(t, filepath.Join(path...), data)
}

// with returns a status that has further members.
func with(st *cluster.ClusterStatus, members ...cluster.MemberStatus) *cluster.ClusterStatus {
	changed := *st
	changed.Members = append(slices.Clone(st.Members), members...)
	return &changed
}

// leaderless returns the status of a node that knows no leader.
func leaderless(node, clusterID string) *cluster.ClusterStatus {
	members := []cluster.MemberStatus{{ID: node, State: "follower", Voter: true, RaftAddr: "peer of " + node}}
	return &cluster.ClusterStatus{NodeID: node, ClusterID: clusterID, Members: members}
}

// The ways in which a cluster may list n1.
var (
	lostSelf    = cluster.MemberStatus{ID: "n1", State: cluster.StateUnreachable, Voter: true}
	runningSelf = cluster.MemberStatus{ID: "n1", State: "follower", Voter: true}
)

func (n fakeNode) Approach(context.Context, string) (peerport.Request, string, error) {
	if n.s.whileApproached != nil {
		n.s.edit(n.s.whileApproached)
	}
	return peerport.Request{Member: n.Self()}, n.s.advice, n.s.approachErr
}
