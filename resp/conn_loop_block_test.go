package resp_test

import (
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// inLoopBackend counts the blocking writes whose end is reported to a callback. At the main port, only an event loop
// asks for that.
type inLoopBackend struct {
	resp.Backend
	inLoop *atomic.Int64
}

func (b inLoopBackend) Propose(ps ...*command.Proposal) {
	for _, p := range ps {
		if p.MayBlock && p.Ended != nil {
			b.inLoop.Add(1)
		}
	}
	b.Backend.Propose(ps...)
}

func TestBlockingPopBehindAReplyStaysInTheLoop(t *testing.T) {
	var inLoop atomic.Int64
	s := resptest.StartWith(t, func(o *resp.Options) { o.Backend = inLoopBackend{o.Backend, &inLoop} })
	c := s.Dial(t)
	expect(t, c, "2", "LPUSH", "q", "a", "b")
	expectPipeline(t, c, "PING, BRPOP q 0, PING, BRPOP q 0, PING, BRPOP q 0.001, PING", "PONG [q a] PONG [q b] PONG nil PONG")
	if n := inLoop.Load(); n != 3 {
		t.Errorf("the loop has proposed %d of 3 pops", n)
	}
}

// The proxy must get the reply to LINK NEXT first, whichever way the wait ends.
func TestRepliesInFrontOfAWaitKeepTheirPlace(t *testing.T) {
	_, dial := startStandalone(t, sameBackend)
	l, other := openLink(t, dial()), dial()
	expect(t, other, "1", "LPUSH", "q", "a")
	l.expect(1, "BRPOP q 0", "[q a]")
	l.expectSettled(other, "[[q a]]")
	l.expect(1, "BRPOP q 0.001", "nil")
	l.begin(1, "BRPOP q 0") // It returns once NEXT has its reply, which must not wait for an element.
	expect(t, other, "1", "LPUSH", "q", "b")
	if got := brief(receive(t, l.Conn)); got != "[q b]" {
		t.Errorf("the wait has ended with %s", got)
	}
}
