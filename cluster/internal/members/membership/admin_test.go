package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/probe"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// operation is a request to the leader of n1, n2 and n3.
type operation struct {
	name    string
	given   []change
	req     Request
	steps   string
	refusal string // a part of the error
}

// check runs the operation, and then once more for each of its steps, which fails. Nothing may follow a failed step.
func (op operation) check(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := changed(t, op.given...)
		err := n.Admin(t.Context(), op.req)
		if (err == nil) != (op.refusal == "") || !strings.Contains(fmt.Sprint(err), op.refusal) || list(n.steps) != op.steps {
			t.Errorf("%s: %v, after the steps %q", op.name, err, list(n.steps))
		}
		for i := range n.steps {
			n := changed(t, op.given...)
			n.failStep = i + 1
			if err := n.Admin(t.Context(), op.req); !errors.Is(err, errStep) || len(n.steps) != n.failStep {
				t.Errorf("%s, if step %d fails: %v, after the steps %q", op.name, n.failStep, err, list(n.steps))
			}
		}
	})
}

func given(changes ...change) []change { return changes }

func join(id string, edits ...func(*fsm.Member)) Request {
	m := record(id)
	for _, edit := range edits {
		edit(&m)
	}
	return Request{Op: OpJoin, Member: m}
}

func at(addr string) func(*fsm.Member)   { return func(m *fsm.Member) { m.RaftAddr = addr } }
func zone(name string) func(*fsm.Member) { return func(m *fsm.Member) { m.Zone = name } }
func asStandby(m *fsm.Member)            { m.Standby = true }
func wiped(m *fsm.Member)                { m.Instance = "another" }
func offersID(m *fsm.Member)             { m.ServerID = m.ID + "#" + instance }
func tooSmall(n *node)                   { n.capacityErr = errors.New("too small") }
func tooOld(n *node)                     { n.recordErr = errors.New("too old") }

func TestJoin(t *testing.T) {
	const joins = "non-voter n4 at n4; record n4"
	for _, op := range []operation{
		{"a new node", nil, join("n4"), joins, ""},
		{"a member", nil, join("n2"), "", ""},
		{"the leader, which the book lacks", nil, join("n1"), "", ""},
		{"a voter moves", nil, join("n2", at("x")), "voter n2 at x; record n2 at x", ""},
		{"a non-voter moves", given(nonvoter("n2")), join("n2", at("x")), "non-voter n2 at x; record n2 at x", ""},
		{"flags stay", given(standby("n2"), drained("n2")), join("n2", zone("a")), "record n2 standby drained", ""},
		{"its id is taken", nil, join("n4", offersID), "non-voter n4#aa at n4; record n4 with its id", ""},
		{"a member keeps its id", nil, join("n2", offersID, at("x")), "voter n2 at x; record n2 at x", ""},

		{"no name", nil, join("n4", func(m *fsm.Member) { m.ID = "" }), "", "must send"},
		{"no peer address", nil, join("n4", at("")), "", "must send"},
		{"no client address", nil, join("n4", func(m *fsm.Member) { m.RespAddr = "" }), "", "must send"},
		{"no instance", nil, join("n4", func(m *fsm.Member) { m.Instance = "" }), "", "must send"},
		{"an old build", given(tooOld), join("n4"), "", "too old"},
		{"too small", given(tooSmall), join("n4"), "", "too small"},
		{"a member is too small", given(tooSmall), join("n2"), "", ""},
		{"another secret", given(callsFail(transport.ErrAuth)), join("n4"), "", "peer port"},
		{"a member has another secret", given(callsFail(transport.ErrAuth)), join("n2"), "", ""},
		{"it refuses plain text", given(callsFail(transport.ErrPlainRefused)), join("n4"), "",
			"cannot talk to n4; " + transport.Cure(transport.ErrPlainRefused)},
		{"another protocol", given(callsFail(transport.ErrProtocol)), join("n4"), "", "node-tls"},
		{"the leader's id", given(func(n *node) { n.cfg.Book.Set("n1", "n1") }), join("n1", wiped, at("x")), "", "node-id n1 is taken"},
		{"the id of a member that runs", nil, join("n2", wiped, at("x")), "", "node-id n2 is taken"},
		{"the id of a silent member", given(down("n2")), join("n2", wiped, at("x")), "", "remove it first"},
		{"it is not up yet", given(callsFail(io.EOF)), join("n4"), joins, ""},
		{"other data", nil, join("n2", wiped), "", "is a member with other data"},
		{"other data than its id names", given(identified("n2"), unrecorded("n2")), join("n2"), "", "other data"},

		{"it asks to be a standby", nil, join("n4", asStandby), joins + " standby", ""},
		{"a zone of standbys", given(inZone("n3", "a"), standby("n3")), join("n4", zone("a")), joins + " standby", ""},
		{"a lost zone", nil, join("n4", zone("lost")), joins + " standby", ""},
		{"a mixed zone", given(inZone("n2", "a"), inZone("n3", "a"), standby("n3")), join("n4", zone("a")), joins, ""},
		{"no zone", given(inZone("n1", "a"), inZone("n2", "a"), standby("n3")), join("n4"), joins, ""},
		{"a member asks", given(nonvoter("n2")), join("n2", asStandby), "", ""},
		{"a voter asks", given(unrecorded("n2")), join("n2", asStandby), "record n2", ""},

		{"the address is in use", nil, join("n4", at("n3")), "", "node n3 answers at"},
		{"nobody is at the address", given(callsFail(io.EOF)), join("n4", at("n3")), "", "does not answer there"},
		{"it has the address", given(onlyAnswers("n4")), join("n4", at("n3")),
			"record n3 at unknown (n3); voter n3 at unknown (n3); non-voter n4 at n3; record n4 at n3", ""},
		{"it has both addresses", given(onlyAnswers("n4")), join("n4", at("n3"), func(m *fsm.Member) { m.RespAddr = "n3" }),
			"record n3 at unknown (n3) without clients; voter n3 at unknown (n3); non-voter n4 at n3; record n4 at n3", ""},
		{"their owner has no record", given(onlyAnswers("n4"), unrecorded("n3")), join("n4", at("n3")),
			"voter n3 at unknown (n3); non-voter n4 at n3; record n4 at n3", ""},
	} {
		op.check(t)
	}
}

// A standby that the leader has never heard from is replaced at once.
func TestReplaceStandby(t *testing.T) {
	lost := func(more ...change) []change {
		return append(given(nonvoter("n3"), standby("n3"), down("n3")), more...)
	}
	const replaced = "remove n3; forget n3; non-voter n3 at n3; record n3 on another standby"
	for _, op := range []operation{
		{"lost", lost(), join("n3", wiped), replaced, ""},
		{"drained", lost(drained("n3")), join("n3", wiped), replaced + "; record n3 on another standby drained", ""},
		{"not lost", lost(), join("n3"), "", ""},
		{"without a record", lost(identified("n3"), unrecorded("n3")), join("n3", wiped, asStandby),
			"remove n3#aa; record n3 without clients on aa; forget n3; non-voter n3 at n3; record n3 on another standby", ""},
		{"a new standby", nil, join("n4", asStandby), "non-voter n4 at n4; record n4 standby", ""},

		{"it has answered", given(nonvoter("n3"), standby("n3")), join("n3", wiped), "", "other data"},
		{"it still votes", given(standby("n3"), down("n3")), join("n3", wiped), "", "other data"},
		{"only its successor is a standby", given(nonvoter("n3"), down("n3")), join("n3", wiped, asStandby), "", "other data"},
		{"an old build", lost(tooOld), join("n3", wiped), "", "too old"},
		{"too small", lost(tooSmall), join("n3", wiped), "", "too small"},
		{"another secret", lost(callsFail(transport.ErrAuth)), join("n3", wiped), "", "peer port"},
	} {
		op.check(t)
	}
}

func TestWaitForAPlace(t *testing.T) {
	for name, c := range map[string]struct {
		req       Request
		meanwhile change
		steps     string
	}{
		"the member stays silent": {join("n3", wiped), func(*node) {}, "remove n3; forget n3; non-voter n3 at n3; record n3 on another"},
		"a voter of a lost zone": {join("n3", wiped, zone("lost")), func(*node) {},
			"remove n3; forget n3; non-voter n3 at n3; record n3 on another standby; record n3 on another"},
		"it has answered":      {join("n3", wiped), silentFor("n3", 0), ""},
		"another term":         {join("n3", wiped), func(n *node) { n.raft.Term++ }, ""},
		"the leader's own one": {join("n1", wiped), func(*node) {}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := changed(t, silentFor("n3", time.Second), added("n4"))
			first := n.Admin(t.Context(), c.req)
			c.meanwhile(n)
			time.Sleep(replaceAfter)
			second := n.Admin(t.Context(), c.req)
			if first == nil || (second == nil) != (c.steps != "") || list(n.steps) != c.steps {
				t.Errorf("%s: %v, then %v, after the steps %q", name, first, second, list(n.steps))
			}
		})
	}
}

func TestPromote(t *testing.T) {
	req := Request{Op: OpPromote, Node: "n3"}
	waiting := func(more ...change) []change { return append(given(nonvoter("n3"), standby("n3")), more...) }
	const behind = "has not caught up"
	for _, op := range []operation{
		{"caught up", waiting(), req, "record n3; voter n3 at n3", ""},
		{"a voter", given(standby("n3"), down("n3")), req, "record n3", ""},
		{"no server", given(unconfigured("n3")), req, "", api.ErrNoSuchNode.Error()},
		{"no record", waiting(unrecorded("n3")), req, "", api.ErrNoSuchNode.Error()},
		{"never heard", waiting(down("n3")), req, "record n3", behind},
		{"silent", waiting(silentFor("n3", time.Minute)), req, "record n3", behind},
		{"other data", waiting(probed("n3", probe.Record{Instance: "another"})), req, "record n3", behind},
		{"an earlier term", waiting(func(n *node) { n.raft.Term++ }), req, "record n3", behind},
	} {
		op.check(t)
	}
}

func TestGiveUpAVoter(t *testing.T) {
	demote := func(id string) Request { return Request{Op: OpDemote, Node: id} }
	remove := func(id string) Request { return Request{Op: OpRemove, Node: id} }
	const removed = "remove n3; forget n3"
	for _, op := range []operation{
		{"demote a voter", nil, demote("n3"), "record n3 standby; demote n3", ""},
		{"demote a non-voter", given(nonvoter("n3"), down("n2")), demote("n3"), "record n3 standby", ""},
		{"demote the leader", nil, demote("n1"), "transfer to any", ""},
		{"demote no server", given(unconfigured("n3")), demote("n3"), "", api.ErrNoSuchNode.Error()},

		{"remove a voter", nil, remove("n3"), removed, ""},
		{"remove a non-voter", given(nonvoter("n3"), down("n2")), remove("n3"), removed, ""},
		{"remove the leader", nil, remove("n1"), "transfer to any", ""},
		{"remove a stranger", nil, remove("n4"), "", api.ErrNoSuchNode.Error()},
		{"complete a removal", given(unconfigured("n3")), remove("n3"), "forget n3", ""},
		{"remove one without a record", given(unrecorded("n3")), remove("n3"),
			"remove n3; record n3 without clients on unknown:n3; forget n3", ""},

		{"the other has just died", given(silentFor("n2", time.Millisecond)), remove("n3"), "", "1 of 2 voters"},
		{"a non-voter does not help", given(down("n2"), added("n4"), nonvoter("n4")), remove("n3"), "", "1 of 2 voters"},
		{"the last voter", given(nonvoter("n2"), nonvoter("n3")), remove("n1"), "", "last voter"},
		{"only witnesses remain", given(witness("n2"), nonvoter("n3")), remove("n1"), "", "only witnesses"},
		{"the leader is a witness", given(witness("n2"), func(n *node) { n.cfg.Self.Witness = true }), remove("n3"), "", "only witnesses"},
		{"one with data remains", given(func(n *node) { n.cfg.Self.Witness = true }), remove("n3"), removed, ""},
		{"all are witnesses", given(witness("n1"), witness("n2"), witness("n3")), remove("n3"), removed, ""},
		{"a witness leads", given(func(n *node) { n.cfg.Self.Witness = true }, nonvoter("n2")), remove("n3"), "", "only witnesses"},
	} {
		op.check(t)
	}
}

func TestDrain(t *testing.T) {
	alone := func(n *node) { n.noTarget = true }
	for _, op := range []operation{
		{"a follower", given(alone), Request{Op: OpDrain, Node: "n2"}, "record n2 drained", ""},
		{"the leader", nil, Request{Op: OpDrain}, "record n1 drained; transfer to any", ""},
		{"nobody else could lead", given(alone), Request{Op: OpDrain}, "", "no other voter"},
		{"undrain the leader", given(alone, drained("n1")), Request{Op: OpUndrain}, "record n1", ""},
	} {
		op.check(t)
	}
}

func TestFollowerForwardsOnce(t *testing.T) {
	req := Request{Op: OpDrain, Node: "n3"}
	body, err := json.Marshal(req)
	testenv.Must(t, err)
	n := changed(t, follower("n2"))
	testenv.Must(t, n.Admin(t.Context(), req))
	if _, err := n.HandleAdmin(transport.Identity{}, body); !errors.Is(err, command.ErrNotLeader) {
		t.Errorf("a request from another node: %v", err)
	}
	n.follow("")
	if err := n.Admin(t.Context(), req); !errors.Is(err, command.ErrLeaderUnknown) {
		t.Errorf("without a leader: %v", err)
	}
	if list(n.sent) != "ask n2" || len(n.steps) > 0 {
		t.Errorf("it has sent %q, and taken the steps %q", n.sent, n.steps)
	}

	n = changed(t)
	_, err = n.HandleAdmin(transport.Identity{}, body)
	testenv.Must(t, err)
	if _, err := n.HandleAdmin(transport.Identity{}, []byte(`{"op": "drain", "node": 2}`)); err == nil || len(n.steps) != 1 {
		t.Errorf("a malformed request: %v, after the steps %q", err, n.steps)
	}
}

func TestForwardedOperationGetsTheSameError(t *testing.T) {
	n := changed(t)
	n.transferErr = raft.ErrLeadershipTransferInProgress
	own := n.Admin(t.Context(), Request{Op: OpTransfer})
	_, forwarded := n.HandleAdmin(transport.Identity{}, []byte(`{"op": "transfer-leader"}`))
	if own != command.ErrTransferInProgress || forwarded != own {
		t.Errorf("the leader's client gets %q, and that of a follower %q", own, forwarded)
	}
}

func TestTransferToTheLeaderNeedsAMajority(t *testing.T) {
	n := changed(t)
	n.confirmErr = command.ErrNotConfirmed
	if err := n.Admin(t.Context(), Request{Op: OpTransfer, Node: "n1"}); err != n.confirmErr {
		t.Errorf("got %v", err)
	}
}

func TestOperationsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := changed(t, unconfigured("n3"))
		testenv.Must(t, n.Lock(t.Context()))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		adminErr := n.Admin(ctx, join("n4"))
		_, announceErr := n.announced(announcement{Member: join("n2", at("x")).Member})
		n.reconcile(time.Second)
		if !errors.Is(adminErr, context.DeadlineExceeded) || !errors.Is(announceErr, context.DeadlineExceeded) || len(n.steps) > 0 {
			t.Errorf("%v and %v, after the steps %q", adminErr, announceErr, n.steps)
		}
	})
}

func TestLeaderHasItsSuccessorRemoveIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := changed(t, callsFail(io.EOF))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second+1) // It ends between two requests.
		defer cancel()
		err := n.Admin(ctx, Request{Op: OpRemove, Node: "n1"})
		if !errors.Is(err, io.EOF) || !errors.Is(err, context.DeadlineExceeded) || len(n.sent) < 2 {
			t.Errorf("%v, after %d requests", err, len(n.sent))
		}

		// It asks nobody while no leader is known, or while it leads again.
		for _, next := range []change{follower(""), func(n *node) { n.follows = false }} {
			n := changed(t)
			n.answer = func(transport.Target, []byte) ([]byte, error) {
				next(n)
				return nil, io.EOF
			}
			if err := n.Admin(t.Context(), Request{Op: OpRemove, Node: "n1"}); err == nil || len(n.sent) != 1 {
				t.Errorf("%v, after %d requests", err, len(n.sent))
			}
		}
	})
}

func TestClosingIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := changed(t, follower("n2"))
		n.cfg.Life.Close()
		n.callErr = io.EOF
		if err := n.transferThen(t.Context(), Request{}); !errors.Is(err, command.ErrClosed) {
			t.Errorf("a request to the successor: %v", err)
		}
	})
}

func TestRemovedNodeIsTold(t *testing.T) {
	n := changed(t)
	testenv.Must(t, n.Admin(t.Context(), Request{Op: OpRemove, Node: "n3"}))
	if list(n.sent) != "notify n3" {
		t.Errorf("it has sent %q", n.sent)
	}
}

// silence is a network that answers no call.
type silence struct{}

func (silence) Go(transport.Target, byte, []byte, time.Time, func([]byte, transport.Identity, error)) {
}

func TestRemovalDoesNotWaitForASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newLeader(t, "n1", "n2", "n3")
		n.server("n3").Suffrage = raft.Nonvoter
		n.cfg.RPC.Network = silence{}
		ctx, cancel := context.WithTimeout(t.Context(), api.AdminTimeout)
		defer cancel()
		testenv.Must(t, n.remove(ctx, "n3"))
		if ctx.Err() != nil {
			t.Error("the notice has used up the operation's time")
		}
	})
}

func TestAllInterruptedRemovalsAreCompleted(t *testing.T) {
	n := changed(t, unconfigured("n2"), unconfigured("n3"))
	testenv.Must(t, n.Admin(t.Context(), Request{Op: OpRemove, Node: "n3"}))
	if len(n.members) != 1 {
		t.Errorf("the records are %v", n.members)
	}
}

func TestNewNodeThatKeepsAskingReplacesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := changed(t, tooSmall)
		if n.Admin(t.Context(), join("n4")) == nil {
			t.Fatal("it is not refused")
		}
		time.Sleep(replaceAfter)
		n.capacityErr = nil
		testenv.Must(t, n.Admin(t.Context(), join("n4")))
	})
}

func TestNodeThatAsksGetsATypedFailure(t *testing.T) {
	n := changed(t)
	body := []byte(`{"op": "transfer-leader", "wants_failure": true}`)
	if resp, err := n.HandleAdmin(transport.Identity{}, body); len(resp) > 0 || err != nil {
		t.Errorf("a success is answered with %q, %v", resp, err)
	}
	n = changed(t)
	n.transferErr = raft.ErrLeadershipTransferInProgress
	const want = `{"text":"leadership is being handed over","answer":2,"unknown":false}`
	if resp, err := n.HandleAdmin(transport.Identity{}, body); string(resp) != want || err != nil {
		t.Errorf("a refusal is answered with %q, %v", resp, err)
	}
}
