package simtest

import (
	"context"
	"errors"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// ErrDown means that the member was down or was killed during the call.
var ErrDown = errors.New("simulated client: the node is down")

// Write is the result of a write as its client sees it. If the process was killed before it replied, the outcome is
// Unknown.
type Write struct {
	Outcome command.Outcome
	Err     error
	Replies []string
	Index   uint64
}

var table = func() *command.Table {
	t := command.NewTable()
	fsm.Commands(t)
	return t
}()

func args(words []string) [][]byte {
	out := make([][]byte, len(words))
	for i, w := range words {
		out[i] = []byte(w)
	}
	return out
}

// Call builds a command for database 0.
func Call(words ...string) command.Call {
	a := args(words)
	return command.Call{Spec: table.Lookup(a), Args: a}
}

// Pending is a write in progress.
type Pending struct {
	proc  *process
	prop  *command.Proposal
	reply *Reply
}

// Propose begins a write of one or several commands. Any goroutine may call it.
func (m *Member) Propose(calls ...command.Call) *Pending {
	return m.propose(func(p *command.Proposal) {
		for _, c := range calls {
			p.AddCall(c.DB, c.Args)
		}
	})
}

// ProposeBlocking starts a blocking command, such as BLPOP.
func (m *Member) ProposeBlocking(words ...string) *Pending {
	return m.propose(func(p *command.Proposal) {
		p.AddCall(0, args(words))
		p.MayBlock = true
	})
}

// Unblock asks the node to unblock the command.
func (w *Pending) Unblock(how command.UnblockReason) {
	if w.proc != nil {
		w.proc.node.Unblock(w.prop, how)
	}
}

// PutBack has the completed pops put back, as if their client had left, and reports whether the log has decided on that
// within limit.
func (w *Pending) PutBack(limit time.Duration) bool {
	select {
	case err := <-w.proc.node.PutBack(w.reply.pops...):
		return err == nil && !w.proc.killed()
	case <-time.After(limit):
		return false
	}
}

// Proposal returns the write's proposal and its node, which is nil if the member was down.
func (w *Pending) Proposal() (*cluster.Node, *command.Proposal) {
	if w.proc == nil {
		return nil, w.prop
	}
	return w.proc.node, w.prop
}

// ProposeTxn begins a transaction.
func (m *Member) ProposeTxn(watches []command.Watch, calls ...command.Call) *Pending {
	return m.propose(func(p *command.Proposal) { p.AddTxn(watches, calls) })
}

func (m *Member) propose(fill func(*command.Proposal)) *Pending {
	r := &Reply{}
	w := &Pending{proc: m.process(), prop: command.NewProposal(r), reply: r}
	fill(w.prop)
	w.prop.Forward, w.prop.ForwardAfterTransfer = m.Forwards, true
	if p := w.proc; p != nil {
		w.prop.Ended = func() { p.checkAck(w.prop); m.delayApply(w.prop); w.prop.Done <- struct{}{} }
		p.node.Propose(w.prop)
	}
	return w
}

// CompletesWithin reports whether the write completes within limit.
func (w *Pending) CompletesWithin(limit time.Duration) bool {
	if w.proc == nil {
		return true
	}
	select {
	case <-w.prop.Done:
		w.prop.Done <- struct{}{} // for Wait
		return true
	case <-w.proc.dead:
		return true
	case <-time.After(limit):
		return false
	}
}

// Wait waits for the write's result.
func (w *Pending) Wait() Write {
	if w.proc == nil {
		return Write{Outcome: command.Refused, Err: ErrDown}
	}
	select {
	case <-w.prop.Done:
	case <-w.proc.dead:
	}
	if w.proc.killed() {
		return Write{Outcome: command.Unknown, Err: ErrDown}
	}
	return Write{Outcome: w.prop.Outcome, Err: w.prop.Err, Replies: w.reply.Values, Index: w.prop.Index}
}

func (p *process) killed() bool { return isClosed(p.dead) }

// Write runs one write command and waits for its result. Any goroutine may call it.
func (m *Member) Write(words ...string) Write { return m.Propose(Call(words...)).Wait() }

// Consistency is how a read is confirmed.
type Consistency int

// The kinds of reads.
const (
	Stale    Consistency = iota // local state, unconfirmed
	Strong                      // Node.ConfirmReadAsync: the leader only
	Lease                       // Node.ConfirmLease: the leader only
	Follower                    // Node.ConfirmFollowerRead: any node
)

const readTimeout = 5 * time.Second

// Read runs a read command the way a client connection does. Any goroutine may call it.
func (m *Member) Read(how Consistency, words ...string) ([]string, error) {
	return m.ReadCall(how, Call(words...))
}

// ReadCall is Read for any database.
func (m *Member) ReadCall(how Consistency, call command.Call) ([]string, error) {
	p := m.process()
	if p == nil {
		return nil, ErrDown
	}
	for {
		if err := p.confirm(how); err != nil {
			return nil, err
		}
		r := &Reply{}
		o := command.ReadOptions{Corrections: p.node.KnownCorrections(), Clock: m.Clock.Now().UnixMilli(), NoTouch: true}
		if how == Strong || how == Lease {
			o.Clock, o.LeaderClock = p.node.LogTime(), true
		}
		ok := p.node.Machine().View([]command.Call{call}, o, r)
		if p.killed() {
			return nil, ErrDown
		}
		if ok {
			return r.Values, nil
		}
		if err := p.node.AdvanceTime(); err != nil {
			return nil, err
		}
	}
}

func (p *process) confirm(how Consistency) error {
	switch how {
	case Strong:
		result := make(chan error, 1)
		p.node.ConfirmReadAsync(func(err error) { result <- err })
		return <-result
	case Lease:
		return p.node.ConfirmLease()
	case Follower:
		ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
		defer cancel()
		return p.node.ConfirmFollowerRead(ctx)
	}
	return nil
}

// MustWrite writes through the current leader, retries refusals, and fails the test unless the write is applied.
func (s *Sim) MustWrite(words ...string) Write {
	s.T.Helper()
	end := time.Now().Add(electionLimit)
	for {
		w := Write{Outcome: command.Refused, Err: command.ErrLeaderUnknown}
		if l := s.Leader(); l != nil {
			w = l.Write(words...)
		}
		switch {
		case w.Outcome == command.Applied:
			return w
		case w.Outcome == command.Unknown || time.Now().After(end):
			s.T.Fatalf("write %q: %v\n%s", words, w.Err, s.describe())
		}
		time.Sleep(10 * time.Millisecond)
	}
}
