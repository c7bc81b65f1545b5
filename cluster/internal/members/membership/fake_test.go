package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/transport"
)

// node is n1, with all that its manager needs. Its entries and configuration changes commit at once.
type node struct {
	*Manager
	raft    *fakeRaft
	members parttest.State
	retired []string
	probes  probes

	// steps are the entries, configuration changes and transfers so far. The one with the number failStep fails.
	steps    []string
	failStep int
	// sent are the calls to peers, which answer answers. By default it returns callErr.
	sent    []string
	answer  func(to transport.Target, req []byte) ([]byte, error)
	callErr error
	log     strings.Builder

	follows, transferring, noTarget bool
	copies                          bool // every peer is a copy of its node
	peersBehind                     bool
	confirmErr, maintainErr         error
	recordErr, capacityErr          error
	transferErr                     error
	failure                         error // what has stopped the node
	removals                        int   // how often it was told of its removal
}

type fakeRaft struct {
	parttest.Raft
	lastContact time.Time
}

func (r *fakeRaft) LastContact() time.Time { return r.lastContact }

// probes adds members that have stopped answering, and whose last response is still known.
type probes struct {
	parttest.Probes
	silentSince map[string]time.Time
}

func (p probes) Get(id string) (probe.Record, bool) {
	r, ok := p.Probes.Get(id)
	if at, silent := p.silentSince[id]; silent {
		r.At = at
	}
	return r, ok
}

func (p probes) Alive(id string) bool {
	r, ok := p.Get(id)
	return ok && time.Since(r.At) < probe.AliveWithin
}

// state has the zone "lost", from which another has taken over.
type state struct {
	parttest.State
	node *node
}

func (s state) Retired(instance string) bool { return slices.Contains(s.node.retired, instance) }
func (state) IsLostZone(zone string) bool    { return zone == "lost" }

func (n *node) Leading() bool                      { return !n.follows }
func (n *node) ConfirmRead() error                 { return n.confirmErr }
func (n *node) Maintain([]raft.Server) error       { return n.maintainErr }
func (n *node) TuneReplication([]raft.Server)      {}
func (n *node) InProgress() bool                   { return n.transferring }
func (n *node) BestTarget() (raft.Server, bool)    { return raft.Server{}, !n.noTarget }
func (n *node) IsAhead(transport.Target) bool      { return !n.peersBehind }
func (n *node) OnRemoved()                         { n.removals++ }
func (n *node) Fail(err error)                     { n.failure = err }
func (n *node) CheckMember(_, _ fsm.Member) error  { return n.recordErr }
func (n *node) CheckCapacity(fsm.Member) error     { return n.capacityErr }
func (n *node) IsOriginal(transport.Identity) bool { return !n.copies }

func (*node) Dismiss(context.Context, raft.Server) func() { return func() {} }

var errStep = errors.New("the step has failed")

// step notes a step, and takes it unless it is to fail.
func (n *node) step(text string, take func()) error {
	n.steps = append(n.steps, text)
	if len(n.steps) == n.failStep {
		return errStep
	}
	take()
	return nil
}

func (n *node) TransferLeadership(ctx context.Context, id string) error { return n.Transfer(ctx, id) }

func (n *node) Transfer(_ context.Context, id string) error {
	if n.transferErr != nil {
		return n.transferErr
	}
	return n.step("transfer to "+cmp.Or(id, "any"), func() { n.follow("n2") })
}

func (n *node) Log(kind fsm.EntryKind, body []byte) error {
	if id := string(body); kind == fsm.EntryForget {
		return n.step("forget "+id, func() {
			n.retired = append(n.retired, n.members[id].Instance)
			delete(n.members, id)
		})
	}
	var m fsm.Member
	if err := json.Unmarshal(body, &m); err != nil {
		return err
	}
	return n.step("record "+describe(m), func() { n.members[m.ID] = m })
}

// describe returns a member's name, and how its record differs from the usual one.
func describe(m fsm.Member) string {
	text := m.ID
	add := func(differs bool, how string) {
		if differs {
			text += " " + how
		}
	}
	add(m.RaftAddr != m.ID, "at "+m.RaftAddr)
	add(m.RespAddr == "", "without clients")
	add(m.Instance != record(m.ID).Instance, "on "+m.Instance)
	add(m.ServerID != "", "with its id")
	add(m.Standby, "standby")
	add(m.Drained, "drained")
	return text
}

type future struct {
	parttest.Future
	err error
}

func (f future) Error() error { return f.err }

func (n *node) position(id raft.ServerID) int {
	return slices.IndexFunc(n.raft.Servers, func(s raft.Server) bool { return s.ID == id })
}

func (n *node) RemoveServer(id raft.ServerID, _ uint64, _ time.Duration) raft.IndexFuture {
	return future{err: n.step("remove "+string(id), func() {
		n.raft.Servers = slices.DeleteFunc(n.raft.Servers, func(s raft.Server) bool { return s.ID == id })
	})}
}

func (n *node) set(role string, s raft.Server) raft.IndexFuture {
	return future{err: n.step(fmt.Sprintf("%s %s at %s", role, s.ID, s.Address), func() {
		if i := n.position(s.ID); i >= 0 {
			n.raft.Servers[i] = s
		} else {
			n.raft.Servers = append(n.raft.Servers, s)
		}
	})}
}

func (n *node) AddVoter(id raft.ServerID, addr raft.ServerAddress, _ uint64, _ time.Duration) raft.IndexFuture {
	return n.set("voter", raft.Server{Suffrage: raft.Voter, ID: id, Address: addr})
}

func (n *node) AddNonvoter(id raft.ServerID, addr raft.ServerAddress, _ uint64, _ time.Duration) raft.IndexFuture {
	return n.set("non-voter", raft.Server{Suffrage: raft.Nonvoter, ID: id, Address: addr})
}

func (n *node) DemoteVoter(id raft.ServerID, _ uint64, _ time.Duration) raft.IndexFuture {
	return future{err: n.step("demote "+string(id), func() { n.server(id).Suffrage = raft.Nonvoter })}
}

var methodNames = map[byte]string{
	peerrpc.MethodProbe: "probe", peerrpc.MethodAdmin: "ask", peerrpc.MethodAnnounce: "announce", peerrpc.MethodRemoved: "notify",
}

func (n *node) call(to transport.Target, method byte, req []byte) ([]byte, error) {
	n.sent = append(n.sent, methodNames[method]+" "+to.Addr)
	return n.answer(to, req)
}

func record(id string) fsm.Member {
	return fsm.Member{ID: id, RaftAddr: id, RespAddr: id, Instance: "of " + id}
}

// newLeader returns the leader of the given voters, which are all up.
func newLeader(t *testing.T, voters ...string) *node {
	n := &node{
		raft: &fakeRaft{Raft: parttest.Raft{Servers: parttest.Voters(voters...)}}, members: parttest.State{},
		probes: probes{parttest.Probes{}, map[string]time.Time{}},
	}
	for _, id := range voters {
		n.members[id] = record(id)
		if id != "n1" { // A node does not probe itself.
			n.probes.Probes[id] = probe.Record{Instance: record(id).Instance}
		}
	}
	n.answer = func(transport.Target, []byte) ([]byte, error) { return nil, n.callErr }
	n.Manager = New(Config{
		Self: record("n1"), Profile: parttest.Profile, PromoteAfter: time.Second, DeadAfter: time.Minute, VotersMin: 3,
		OpTimeout: func() time.Duration { return time.Second }, Raft: &raftview.View{Raft: n.raft},
		Changes: func() Changes { return n }, State: state{n.members, n},
		Probes: n.probes, Transfers: n, Admission: n, Book: addrbook.New(), RPC: n.raft.Client("n1", parttest.Network(n.call)),
		Life: parttest.Life(t), Clock: parttest.Clock{}, Logger: slog.New(slog.NewTextHandler(&n.log, nil)),
	}, n)
	return n
}

// reconcile runs the reconciler for d, and returns the number of voters then.
func (n *node) reconcile(d time.Duration) int {
	n.cfg.Life = lifecycle.New()
	n.cfg.Life.Go(n.Run)
	time.Sleep(d)
	synctest.Wait()
	n.cfg.Life.Wait()
	return api.CountVoters(n.raft.Servers)
}

// follow makes the node a follower, of nobody if leader is empty.
func (n *node) follow(leader raft.ServerID) {
	n.follows = true
	n.raft.Leader = leader
	n.raft.lastContact = time.Now().Add(time.Hour)
}

func (n *node) server(id raft.ServerID) *raft.Server { return &n.raft.Servers[n.position(id)] }

// A change prepares a node for a case of a test.
type change func(*node)

// changed returns the leader of n1, n2 and n3 after some changes.
func changed(t *testing.T, changes ...change) *node {
	n := newLeader(t, "n1", "n2", "n3")
	for _, c := range changes {
		c(n)
	}
	return n
}

func edited(id string, edit func(*fsm.Member)) change {
	return func(n *node) {
		m := n.members[id]
		edit(&m)
		n.members[id] = m
	}
}

func probed(id string, r probe.Record) change { return func(n *node) { n.probes.Probes[id] = r } }
func standby(id string) change                { return edited(id, func(m *fsm.Member) { m.Standby = true }) }
func drained(id string) change                { return edited(id, func(m *fsm.Member) { m.Drained = true }) }
func witness(id string) change                { return edited(id, func(m *fsm.Member) { m.Witness = true }) }
func inZone(id, zone string) change           { return edited(id, func(m *fsm.Member) { m.Zone = zone }) }
func unrecorded(id string) change             { return func(n *node) { delete(n.members, id) } }
func down(id string) change                   { return func(n *node) { n.probes.Drop(id) } }
func follower(of raft.ServerID) change        { return func(n *node) { n.follow(of) } }
func callsFail(err error) change              { return func(n *node) { n.callErr = err } }
func nonvoter(id raft.ServerID) change {
	return func(n *node) { n.server(id).Suffrage = raft.Nonvoter }
}

func silentFor(id string, d time.Duration) change {
	return func(n *node) { n.probes.silentSince[id] = time.Now().Add(-d) }
}

// unconfigured takes a server out of the configuration, and leaves its record.
func unconfigured(id raft.ServerID) change {
	return func(n *node) { n.raft.Servers = slices.Delete(n.raft.Servers, n.position(id), n.position(id)+1) }
}

// added adds a voter that is up.
func added(id string) change {
	return func(n *node) {
		n.raft.Servers = append(n.raft.Servers, parttest.Voters(id)...)
		n.members[id] = record(id)
		n.probes.Probes[id] = probe.Record{Instance: record(id).Instance}
	}
}

// onlyAnswers makes the calls to all other nodes fail.
func onlyAnswers(id string) change {
	return func(n *node) {
		n.answer = func(to transport.Target, _ []byte) ([]byte, error) {
			if to.NodeID != id {
				return nil, parttest.ErrDown
			}
			return nil, nil
		}
	}
}

// instance has the form that makes it a part of a server's id.
var instance = strings.Repeat("a", 32)

// identified gives a server an id that names its data directory.
func identified(id raft.ServerID) change {
	return func(n *node) { n.server(id).ID += raft.ServerID("#" + instance) }
}

func list(items []string) string {
	return strings.ReplaceAll(strings.Join(items, "; "), instance, "aa")
}
