package resp

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/pipelined"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/base/redisversion"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/stats"
)

// fakeRoles is a Backend whose role the test sets. It has no state machine, and answers every write with OK. Methods
// that it does not implement panic.
type fakeRoles struct {
	Lone
	unimplemented
	mu          sync.Mutex
	cond        *sync.Cond // signalled by set
	node        info.Node
	leading     bool
	loading     bool
	leader      string
	linkUp      bool
	lastContact time.Duration
	replicas    []Replica
	keys        stats.KeyCounters
	memory      info.Dataset
	handing     bool
	handed      bool
	imports     bool
	waiting     int      // calls of WaitReplicas that wait
	polls       int      // calls of ProbeReplicas
	asked       []string // operations, in order
	// takeover, handover and join answer those operations.
	takeover, handover, join func(ctx context.Context, addr string) error
}

// unimplemented puts the methods of Backend behind those of Lone.
type unimplemented struct{ Backend }

func newFakeRoles() *fakeRoles {
	ok := func(context.Context, string) error { return nil }
	f := &fakeRoles{takeover: ok, handover: ok, join: ok}
	f.cond = sync.NewCond(&f.mu)
	return f
}

// fakeLeader leads two followers, of which the second has no vote.
func fakeLeader() *fakeRoles {
	f := newFakeRoles()
	f.leading, f.leader = true, "127.0.0.1:1"
	f.node = info.Node{
		ID: "n1", ClusterID: "c", Version: "9.9", State: "leader", Term: 3, LeaderID: "n1", CommitIndex: 100, AppliedIndex: 100,
		LastIndex: 100, SnapshotIndex: 50, FirstIndex: 11, Voters: 2, NonVoters: 1, ReplID: "aa", ReplID2: "bb", ReplOffset2: 7,
		RaftAddr: "127.0.0.1:11", RespAddr: "127.0.0.1:1", LogStore: "wal", PeerTraffic: "tls", LogTimeMillis: 5,
	}
	f.replicas = []Replica{
		{ID: "n2", RespAddr: "127.0.0.1:2", RaftAddr: "127.0.0.1:12", Voter: true, Online: true, Applied: 100, Lag: 1500 * time.Millisecond},
		{ID: "n3", RespAddr: "127.0.0.1:3", Online: true, Applied: 99},
	}
	return f
}

// fakeFollower is n2 of the same cluster.
func fakeFollower() *fakeRoles {
	f := fakeLeader()
	f.leading, f.linkUp, f.lastContact = false, true, 2*time.Second
	f.node.ID, f.node.State, f.node.RespAddr = "n2", "follower", "127.0.0.1:2"
	f.replicas[0] = Replica{ID: "n1", RespAddr: "127.0.0.1:1", Voter: true}
	return f
}

// set changes the fake and wakes its waiters.
func (f *fakeRoles) set(change func(f *fakeRoles)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(f)
	f.cond.Broadcast()
}

// await waits until ok returns true.
func (f *fakeRoles) await(t *testing.T, what string, ok func(f *fakeRoles) bool) {
	t.Helper()
	over := false
	timer := time.AfterFunc(testTimeout, func() { f.set(func(*fakeRoles) { over = true }) })
	defer timer.Stop()
	f.mu.Lock()
	defer f.mu.Unlock()
	for !ok(f) && !over {
		f.cond.Wait()
	}
	if !ok(f) {
		t.Fatalf("waited in vain: %s (asked: %q)", what, f.asked)
	}
}

const testTimeout = 30 * time.Second

func get[T any](f *fakeRoles, read func() T) T {
	f.mu.Lock()
	defer f.mu.Unlock()
	return read()
}

func (f *fakeRoles) NodeInfo() info.Node       { return get(f, func() info.Node { return f.node }) }
func (f *fakeRoles) ProbeReplicas()            { f.set(func(f *fakeRoles) { f.polls++ }) }
func (f *fakeRoles) Loading() bool             { return get(f, func() bool { return f.loading }) }
func (f *fakeRoles) Leading() bool             { return get(f, func() bool { return f.leading }) }
func (f *fakeRoles) LeaderAddr() string        { return get(f, func() string { return f.leader }) }
func (f *fakeRoles) TransferInProgress() bool  { return get(f, func() bool { return f.handing }) }
func (f *fakeRoles) RecentlyTransferred() bool { return get(f, func() bool { return f.handed }) }
func (f *fakeRoles) Level() uint32             { return 0 }
func (f *fakeRoles) OutOfMemory() bool         { return false }
func (f *fakeRoles) MemoryInfo() info.Dataset  { return get(f, func() info.Dataset { return f.memory }) }
func (f *fakeRoles) KeyCounters() stats.KeyCounters {
	return get(f, func() stats.KeyCounters { return f.keys })
}
func (f *fakeRoles) OnUsers(func(*acl.Users))  {}
func (f *fakeRoles) ScriptStats() info.Scripts { return info.Scripts{} }
func (f *fakeRoles) Replicas() []Replica {
	return get(f, func() []Replica { return append([]Replica(nil), f.replicas...) })
}
func (f *fakeRoles) LinkUp() (bool, time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.linkUp, f.lastContact
}
func (f *fakeRoles) Importing() bool                                            { return get(f, func() bool { return f.imports }) }
func (f *fakeRoles) Sharded() bool                                              { return false }
func (f *fakeRoles) Slots() *slots.State                                        { return nil }
func (f *fakeRoles) RoutingTable() *slots.RoutingTable                          { return nil }
func (f *fakeRoles) ShardsChanged() <-chan struct{}                             { return nil }
func (f *fakeRoles) OnEvents(command.EventClass, func(uint64, []command.Event)) {}
func (f *fakeRoles) Databases() int                                             { return 16 }
func (f *fakeRoles) KeyspaceInfo() []info.Keyspace {
	return []info.Keyspace{{DB: 0, Keys: 3, Expires: 2, AvgTTLMillis: 1234}, {DB: 9, Keys: 1}}
}

func (f *fakeRoles) OnKeyspaceEvents(func(command.KeyspaceEvents) command.EventClass) {}

func (f *fakeRoles) AppliedIndex() uint64                 { return f.NodeInfo().AppliedIndex }
func (f *fakeRoles) ClusterID() string                    { return f.NodeInfo().ClusterID }
func (f *fakeRoles) FormerSlots() *slots.State            { return nil }
func (f *fakeRoles) KeptSettings() *keptsettings.State    { return nil }
func (f *fakeRoles) ReportedVersion() string              { return redisversion.First.String() }
func (f *fakeRoles) BlockingKeys() (keys, onDelete int)   { return 0, 0 }
func (f *fakeRoles) LinkStats() link.Stats                { return link.Stats{} }
func (f *fakeRoles) IndexStats(int64) command.IndexStats  { return command.IndexStats{} }
func (f *fakeRoles) FeedStatus(int64) []changefeed.Status { return nil }
func (f *fakeRoles) MayBeNoOp(*command.Call) bool         { return false }

func (f *fakeRoles) EstimateRead(*command.Call, bool) (pipelined.Cost, bool) {
	return pipelined.Cost{}, true
}

func (f *fakeRoles) Leadership() (self, leader string, term uint64) {
	node := f.NodeInfo()
	return node.ID, node.LeaderID, node.Term
}

func (f *fakeRoles) SyncState() loading.Sync {
	empty := f.AppliedIndex() == 0
	return loading.Sync{Behind: empty, Never: empty}
}

// FindMember knows this machine by the name localhost too.
func (f *fakeRoles) FindMember(_ context.Context, addr string) (id, respAddr string, ok bool) {
	addr = strings.Replace(addr, "localhost", "127.0.0.1", 1)
	for _, r := range append(f.Replicas(), Replica{ID: f.NodeInfo().ID, RespAddr: f.NodeInfo().RespAddr}) {
		if r.RespAddr == addr {
			return r.ID, addr, true
		}
	}
	return "", "", false
}

func (f *fakeRoles) Member(addr string) bool {
	_, _, ok := f.FindMember(context.Background(), addr)
	return ok
}

func (f *fakeRoles) WaitReplicas(ctx context.Context, index uint64, want int) int {
	count := func() int {
		n := 0
		for _, r := range f.replicas {
			if r.Applied >= index && (index > 0 || r.Online) {
				n++
			}
		}
		return n
	}
	stop := context.AfterFunc(ctx, func() { f.set(func(*fakeRoles) {}) })
	defer stop()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waiting++
	f.cond.Broadcast()
	defer func() { f.waiting-- }()
	for count() < want && ctx.Err() == nil {
		f.cond.Wait()
	}
	return count()
}

func (f *fakeRoles) ask(op string, answer func(context.Context, string) error, ctx context.Context, addr string) error {
	f.set(func(f *fakeRoles) { f.asked = append(f.asked, op) })
	return answer(ctx, addr)
}
func (f *fakeRoles) AcquireLeadership(ctx context.Context) error {
	return f.ask("takeover", f.takeover, ctx, "")
}
func (f *fakeRoles) TransferLeadershipTo(ctx context.Context, addr string) error {
	return f.ask("handover "+addr, f.handover, ctx, addr)
}
func (f *fakeRoles) MoveLeadership(ctx context.Context, id string) error {
	return f.ask("move "+id, f.handover, ctx, id)
}
func (f *fakeRoles) JoinCluster(ctx context.Context, addr string) error {
	return f.ask("join "+addr, f.join, ctx, addr)
}
func (f *fakeRoles) StartImport(_ context.Context, from ImportSource, _ bool) error {
	asked := fmt.Sprintf("import %s:%d", from.Host, from.Port)
	if from.TLS {
		asked += " by TLS"
	}
	f.set(func(f *fakeRoles) { f.asked = append(f.asked, asked) })
	return nil
}
func (f *fakeRoles) SourcePromoted(host string, port int) {
	f.set(func(f *fakeRoles) { f.asked = append(f.asked, fmt.Sprintf("source %s:%d", host, port)) })
}

// Relay records the relayed commands.
func (f *fakeRoles) Relay(_ context.Context, p *command.Proposal) {
	var units command.UnitReader
	units.Reset(p.Body)
	for u := units.Next(); u != nil; u = units.Next() {
		f.set(func(f *fakeRoles) { f.asked = append(f.asked, string(bytes.Join(u.Calls[0].Args, []byte(" ")))) })
	}
	p.Finish(command.Applied, 0, nil)
}
func (f *fakeRoles) Admin(_ context.Context, op string, args []string) error {
	f.set(func(f *fakeRoles) { f.asked = append(f.asked, op+" "+args[0]) })
	return nil
}

// Propose advances the applied index by one for each proposal.
func (f *fakeRoles) Propose(ps ...*command.Proposal) {
	for _, p := range ps {
		f.propose(p)
	}
}

func (f *fakeRoles) propose(p *command.Proposal) {
	f.mu.Lock()
	f.node.AppliedIndex++
	index := f.node.AppliedIndex
	f.mu.Unlock()
	var units command.UnitReader
	units.Reset(p.Body)
	for u := units.Next(); u != nil; u = units.Next() {
		p.Reply.(pipelined.Observer).NextItem(fakeEntry{})
		if !u.Txn {
			p.Reply.Simple("OK")
			p.Reply.EndCall()
			continue
		}
		p.Reply.Array(len(u.Calls))
		for _, c := range u.Calls {
			if len(c.Args) == 0 {
				p.Reply.Deferred()
				continue
			}
			p.Reply.Simple("OK")
			p.Reply.EndCall()
		}
	}
	p.Finish(command.Applied, index, nil)
}

type fakeEntry struct{}

func (fakeEntry) DeliverEvents() {}
func (fakeEntry) Micros() int64  { return 0 }

// roleServer is a server over a fake, without a port of its own: dial connects to it.
type roleServer struct {
	*Server
	t      *testing.T
	listen net.Listener
}

var roleTable = BuildTable(func(t *command.Table, more ...*command.Spec) {
	key := []command.KeySpec{{Flags: command.RW, Index: 1, Step: 1}}
	t.Add(&command.Spec{Name: "set", Arity: -3, Flags: command.Write, Impl: true, Keys: key})
	t.Add(&command.Spec{Name: "get", Arity: 2, Flags: command.ReadOnly, Impl: true, Keys: key})
})

func newRoleServer(t *testing.T, f *fakeRoles, settings ...[2]string) *roleServer {
	t.Helper()
	cfg := config.New()
	if err := cfg.Set(settings, true); len(settings) > 0 && err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	s := &roleServer{Server: NewServer(Options{Config: cfg, Backend: f, Table: roleTable, EntryBytesMax: 1 << 20}), t: t, listen: l}
	s.SetTimeouts(testTimeout)
	s.Serve()
	t.Cleanup(func() {
		_ = l.Close()
		s.Close(testTimeout)
		s.Close(testTimeout)
	})
	return s
}

func (s *roleServer) dial() *respclient.Conn {
	s.t.Helper()
	out, in := SocketPair(s.t, s.listen)
	if bothways.Secure(s.t) {
		in = tls.Server(sockio.UnderTLS(in), bothways.ServerConfig(s.t))
		out = tls.Client(out, &tls.Config{InsecureSkipVerify: true})
	}
	s.admit(in)
	c := respclient.NewConn(out)
	s.t.Cleanup(func() { _ = c.Close() })
	return c
}

// do returns a reply as text: an error with a minus, an aggregate as its elements.
func do(t *testing.T, c *respclient.Conn, args ...string) string {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return show(v)
}

func show(v respclient.Value) string {
	switch {
	case v.IsError():
		return "-" + v.Str
	case v.IsNull():
		return "null"
	case v.Elems != nil || v.Kind == respclient.Array:
		parts := make([]string, len(v.Elems))
		for i, e := range v.Elems {
			parts[i] = show(e)
		}
		return "[" + strings.Join(parts, " ") + "]"
	}
	return v.Text()
}
