package relay

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// The reply to a pop may be the only copy of a job. So the Session follows these rules (docs/adr/0017):
//
//   - It does not give up on a pop while the application waits (holdsPop), and never answers one with nil itself.
//   - When it abandons a batch, it has the elements put back whose replies it has not passed on (orderCancellation).
//   - It keeps a pop's link until the reply has left the process, so that the elements can go back if it never does.

// pops reports whether a command takes elements that go back if its reply reaches no client.
func pops(spec *command.Spec) bool {
	switch spec.Name {
	case "lpop", "rpop", "lmpop", "zpopmin", "zpopmax", "zmpop", "blpop", "brpop", "blmpop", "bzpopmin", "bzpopmax", "bzmpop":
		return true
	}
	return false
}

// holdsPop reports whether the head command waits for the cluster for as long as the application stays. A plain pop
// beside other writes does not, because those need their answer before the library times out.
func (s *Session) holdsPop() bool {
	switch {
	case s.owner != nil, s.end.stage != serving, s.state.txn.open, s.wait.sitsOut:
		return false
	case s.headPops():
		return s.glideDeadline().IsZero()
	}
	writesOtherwise := func(c call) bool { return c.kind.writes() && !c.pops }
	return s.in.calls()[0].pops && !s.state.glide && !s.pipeline.wrote && !slices.ContainsFunc(s.in.calls(), writesOtherwise)
}

// GLIDE, a Redis library, stops waiting for an overdue reply but keeps the connection open, and discards the reply when
// it comes. It waits half a second beyond the timeout of a blocking command, and by default 250 ms for any other.
const (
	glideGraceTime   = 300 * time.Millisecond
	glideRequestTime = 200 * time.Millisecond
)

// namesGlide reports whether a CLIENT SETINFO says that the library is GLIDE, as "LIB-NAME GlidePy" does.
func namesGlide(args [][]byte) bool {
	return command.IsWord(args[2], "lib-name") && bytes.Contains(bytes.ToLower(args[3]), []byte("glide"))
}

// glideDeadline returns when a pop of GLIDE must get an error in place of an element, or the zero time. GLIDE's callers
// share a connection, so a pop's time also runs while the pop waits behind other commands.
//
// If a commit or a large reply always takes longer than glideRequestTime, the application must have raised its timeout,
// and no pop would ever beat the deadline. So a plain pop then gets the error only after a failure.
func (s *Session) glideDeadline() time.Time {
	w := &s.wait
	switch {
	case !s.state.glide, w.since.IsZero(), s.state.txn.open, s.owner != nil, s.node.passingOn, len(s.in.calls()) == 0:
	case s.headPops() && !w.blockEnd.IsZero():
		return w.blockEnd.Add(glideGraceTime)
	case s.headBlocks(), s.phase > inFlight:
	case w.failures > 0, s.shard.quick.Load() && s.node.partial.Len() == 0:
		if arrival := s.in.plainPopArrival(); !arrival.IsZero() {
			return arrival.Add(glideRequestTime)
		}
	}
	return time.Time{}
}

// noteBatchTime is called when a node answers a command of a batch.
func (s *Session) noteBatchTime(now time.Time) {
	if !s.shard.quick.Load() && now.Sub(s.trip.sent) < glideRequestTime/2 {
		s.shard.quick.Store(true)
	}
}

// lateForGlide reports whether that time has come.
func (s *Session) lateForGlide(now time.Time) bool {
	deadline := s.glideDeadline()
	return !deadline.IsZero() && !now.Before(deadline)
}

// hastenLastPop is for a blocking pop with a timeout, when the proxy wants the connection closed. Workers take nil more
// calmly than a closed connection, but only a node can say that the keys are empty. So the pop is sent without any time
// to wait, and the Session closes after its reply. hastenLastPop returns false if the head command is no such pop.
func (s *Session) hastenLastPop(now time.Time) bool {
	if s.end.stage != leaving || s.end.diverged || s.popHolds > 0 || !s.headPops() || s.wait.blockEnd.IsZero() {
		return false
	}
	s.end.lastPop = true
	s.wait.blockEnd, s.wait.resent = earliest(s.wait.blockEnd, now), true
	return true
}

// output follows the bytes that the Session gives to Ports.ToClient.
type output struct {
	tracked bool
	written int64
	// pops has the replies with popped elements that may not have left the process, the oldest first.
	pops []unsentPop
	// held has the pops that helpers have answered, from the oldest one that the Router has not passed on.
	held []*HeldPop
	// linkPopped is set once the Session has noted a pop on its present link.
	linkPopped bool
	// reported is set in a helper while it reports a reply with popped elements.
	reported *HeldPop
}

// HeldPop stands for a helper's reply with popped elements, while the Router keeps that reply.
type HeldPop struct {
	unsentPop
	passed bool
}

type unsentPop struct {
	at       int64 // is where the reply begins among the written bytes
	shard    *Shard
	login    []byte
	link     heldLink
	position int
	// ownsLink is set once the Session has done with the link, which returns to the pool when this reply has left.
	ownsLink bool
}

// TrackOutput promises that the caller reports with Unsent and Undelivered what becomes of the Session's output.
func (s *Session) TrackOutput() { s.out.tracked = true }

// noteUnsentPop must precede the delivery of the head command's reply.
func (s *Session) noteUnsentPop(reply []byte) {
	const emptyBytesMax = len("*-1\r\n")
	out, numbered := &cmp.Or(s.owner, s).out, s.trip.batchCalls > 0 && s.link.id != ""
	if !out.tracked || !numbered || s.state.txn.open || len(reply) <= emptyBytesMax || isError(reply) {
		return
	}
	p := unsentPop{shard: s.shard, login: s.state.login, link: s.link, position: s.trip.position}
	s.out.linkPopped = true
	if s.owner == nil {
		s.addUnsentPop(p)
	} else {
		s.out.reported = &HeldPop{unsentPop: p}
		out.held = append(out.held, s.out.reported)
	}
}

func (s *Session) addUnsentPop(p unsentPop) {
	p.at = s.out.written + int64(s.end.held.Len())
	s.out.pops = append(s.out.pops, p)
}

// TakeHeldPop is for the function to which a helper reports a reply. It returns nil unless that reply has popped
// elements. They go back when the application's Session closes, unless PassPop has been called.
func (s *Session) TakeHeldPop() *HeldPop {
	p := s.out.reported
	s.out.reported = nil
	return p
}

// PassPop must directly precede the Forward of a helper's reply. p may be nil.
func (s *Session) PassPop(p *HeldPop) {
	if p == nil || s.phase == closed {
		return
	}
	p.passed = true
	s.addUnsentPop(p.unsentPop)
	for len(s.out.held) > 0 && s.out.held[0].passed {
		s.out.held = s.out.held[1:]
	}
	if len(s.out.held) == 0 {
		s.out.held = nil
	}
}

// TimesPops reports whether pops have a deadline, which the Session can keep only if it sends them itself.
func (s *Session) TimesPops() bool { return s.state.glide }

// lastUnsentPop returns the newest pop of the Session's link whose reply has not left the process, or nil.
func (s *Session) lastUnsentPop() *unsentPop {
	if !s.out.linkPopped {
		return nil
	}
	out := &cmp.Or(s.owner, s).out
	// Without inlining, a return from a loop over slices.Backward would make every call allocate.
	for i := len(out.held) - 1; i >= 0; i-- {
		if p := out.held[i]; !p.passed && p.shard == s.shard && p.link.id == s.link.id {
			return &p.unsentPop
		}
	}
	for i := len(out.pops) - 1; i >= 0; i-- {
		if p := &out.pops[i]; p.shard == s.shard && p.link.id == s.link.id {
			return p
		}
	}
	return nil
}

// HasUnsentPops reports whether a reply with popped elements has yet to leave the process.
func (s *Session) HasUnsentPops() bool { return len(s.out.pops) > 0 }

// Unsent reports that all output may have reached the application, except for that many bytes at its end. Unsent and
// Undelivered may be called after the Session has closed.
func (s *Session) Unsent(bytes int) {
	sent := 0
	for ; sent < len(s.out.pops) && s.out.pops[sent].at < s.out.written-int64(bytes); sent++ {
		if p := &s.out.pops[sent]; p.ownsLink {
			p.shard.links.put(p.link)
		}
	}
	if s.out.pops = slices.Delete(s.out.pops, 0, sent); len(s.out.pops) == 0 && cap(s.out.pops) > idleCallsMax {
		s.out.pops = nil
	}
}

// Undelivered reports that the bytes of the last Unsent will never be sent. It has the elements in them put back.
func (s *Session) Undelivered() {
	if len(s.out.pops) == 0 {
		return
	}
	if s.lastUnsentPop() != nil || s.phase == delegating { // A batch is under way, and its link must not be used again.
		s.close()
	}
	s.returnPops(s.out.pops)
	s.out.pops = nil
}

// returnHeldPops has the elements put back whose replies the Router will never pass on.
func (s *Session) returnHeldPops() {
	var pops []unsentPop
	for _, p := range s.out.held {
		if !p.passed {
			pops = append(pops, p.unsentPop)
		}
	}
	s.returnPops(pops)
	s.out.held = nil
}

// returnPops cancels each of their batches from its first pop on.
func (s *Session) returnPops(pops []unsentPop) {
	type batch struct {
		shard *Shard
		link  string
	}
	ordered := map[batch]bool{}
	for _, p := range pops {
		if b := (batch{p.shard, p.link.id}); !ordered[b] {
			ordered[b] = true
			s.shared.Cancellations.order(nil, scope{shard: p.shard}, Cancellation{
				Login: string(p.login), Link: p.link.id, Batch: p.link.batch, From: p.position, Pops: true,
			})
		}
	}
}
