package vouch

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// leader serves term 5 with the voters b and c, and has committed entry 10. Its entries name their sender in the data.
type leader struct {
	*Voucher
	term                api.Term
	committed           uint64
	config, changes     uint64
	need                int
	deposed, oldMembers bool
	whileAsked          func()
	sent                string
}

func newLeader() *leader {
	l := &leader{term: api.Term{Number: 5, Ended: make(chan struct{})}, config: 3, need: 1, whileAsked: func() {}}
	l.committed = 10
	l.Voucher = &Voucher{Host: l}
	l.Begin(false)
	return l
}

func (l *leader) Term() api.Term               { return l.term }
func (l *leader) CommitIndex() uint64          { return l.committed }
func (l *leader) ConfigurationIndex() uint64   { return l.config }
func (l *leader) ConfigurationChanges() uint64 { return l.changes }
func (l *leader) Upgraded() bool               { return !l.oldMembers }
func (l *leader) SenderOf(e *raft.Log) string  { return string(e.Data) }

func (l *leader) Quorum(api.Term) ([]raft.Server, int, error) {
	l.whileAsked()
	if l.deposed {
		return []raft.Server{{ID: "b"}, {ID: "c"}}, l.need, command.ErrNotLeader
	}
	return []raft.Server{{ID: "b"}, {ID: "c"}}, l.need, nil
}

func (l *leader) SendVouch(follower string, term, index uint64) {
	l.sent += fmt.Sprintf("%s %d/%d, reads wait for %d;", follower, term, index, l.Index(term))
}

func TestWhenTheLeaderVouches(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*leader, *raft.Log)
		wanted bool
	}{
		"a voter of three has forwarded it": {func(*leader, *raft.Log) {}, true},
		"a change of users has ended":       {func(l *leader, _ *raft.Log) { l.Begin(true); l.End(true) }, true},
		"it is the next to be committed":    {func(l *leader, _ *raft.Log) { l.committed = 11 }, true},
		"new voters were just committed":    {func(l *leader, _ *raft.Log) { l.config = 10 }, true},
		"no follower waits any more":        {func(l *leader, _ *raft.Log) { l.End(false) }, false},
		"the leader has proposed it":        {func(_ *leader, e *raft.Log) { e.Data = nil }, false},
		"the sender has no vote":            {func(_ *leader, e *raft.Log) { e.Data = []byte("standby") }, false},
		"it is of another term":             {func(_ *leader, e *raft.Log) { e.Term = 4 }, false},
		"it is committed":                   {func(_ *leader, e *raft.Log) { e.Index = 10 }, false},
		"two are no majority":               {func(l *leader, _ *raft.Log) { l.need = 2 }, false},
		"the voters are changing":           {func(l *leader, _ *raft.Log) { l.config = 11 }, false},
		"they begin to change":              {func(l *leader, _ *raft.Log) { l.whileAsked = func() { l.changes++ } }, false},
		"the leader is deposed":             {func(l *leader, _ *raft.Log) { l.deposed = true }, false},
		"the upgrade is not final":          {func(l *leader, _ *raft.Log) { l.oldMembers = true }, false},
		"a change of users is under way":    {func(l *leader, _ *raft.Log) { l.Begin(true) }, false},
	} {
		l, e := newLeader(), &raft.Log{Term: 5, Index: 12, Data: []byte("b")}
		c.change(l, e)
		l.Durable([]*raft.Log{e})
		if c.wanted && l.sent != "b 5/12, reads wait for 12;" || !c.wanted && (l.sent != "" || l.Index(5) != 0) {
			t.Errorf("%s: the leader has sent %q", name, l.sent)
		}
	}
}

func TestVouchHoldsForItsTermAndForVoters(t *testing.T) {
	l := newLeader()
	l.Durable([]*raft.Log{{Term: 5, Index: 12, Data: []byte("b")}})
	l.sent = ""
	l.Repeat(l.term, "standby")
	l.Repeat(l.term, "c")
	if l.sent != "c 5/12, reads wait for 12;" || l.Index(6) != 0 {
		t.Errorf("the leader has repeated %q, and reads of the next term wait for %d", l.sent, l.Index(6))
	}
}

func TestVouchIsRepeatedUntilItsEntryIsCommitted(t *testing.T) {
	for committed, want := range map[uint64]string{11: "c 5/12, reads wait for 12;", 12: "", 13: ""} {
		l := newLeader()
		l.Durable([]*raft.Log{{Term: 5, Index: 12, Data: []byte("b")}})
		l.sent, l.committed = "", committed
		l.Repeat(l.term, "c")
		if l.sent != want {
			t.Errorf("with entry %d committed, the leader has repeated %q, want %q", committed, l.sent, want)
		}
	}
}

func TestNodeThatDoesNotServePairsWithNobody(t *testing.T) {
	l := newLeader()
	l.term = api.Term{}
	if l.Pairs(l.term, "b") {
		t.Error("it counts as a majority together with a follower")
	}
}
