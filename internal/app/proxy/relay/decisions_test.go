package relay

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

func TestWhatFliesTogether(t *testing.T) {
	const read, write, multi, exec = kindRead, kindWrite, kindMulti, kindExec
	for name, c := range map[string]struct {
		kinds                   []kind
		open, watchLost, noLink bool
		want                    plan
	}{
		"a write long after a query": {kinds: []kind{kindQuery, read, write}, want: plan{calls: 2}},
		"an unknown command":         {kinds: []kind{kindUnknown, read}, want: plan{1, 1, 1, true, false, false}},
		"a command for a node":       {kinds: []kind{multi, kindOnce, read, exec, read}, want: plan{4, 0, 0, true, true, false}},
		"that beside a write":        {kinds: []kind{multi, kindOnce, write, exec}, want: plan{4, 4, 1, false, true, false}},
		"a setting":                  {kinds: []kind{multi, kindSetting, read, exec, read}, want: plan{calls: 4, execs: true}},
		"a write behind an EXEC":     {kinds: []kind{write, exec, write}, open: true, want: plan{3, 3, 2, false, true, false}},
		"a nested MULTI":             {kinds: []kind{multi, read}, open: true, want: plan{calls: 1}},
		"only the EXEC":              {kinds: []kind{exec}, open: true, watchLost: true, want: plan{calls: 1, execs: true}},
		"writes without a link":      {kinds: []kind{multi, write, exec}, noLink: true, want: plan{calls: 2}},
		"reads without a link":       {kinds: []kind{multi, read, exec}, noLink: true, want: plan{calls: 3, execs: true}},
	} {
		var st state
		st.txn.open, st.watchLost = c.open, c.watchLost
		var calls []call
		for _, k := range c.kinds {
			calls = append(calls, call{kind: k})
		}
		if got := st.planRoundTrip(calls, tripRules{unitsMax: tripCallsMax, mayWrite: !c.noLink}); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

// idleSession returns a Session that has some input, and no node yet.
func idleSession(input string) *Session {
	s := New(newShared(), new(Shard), new(recorder), Client{})
	s.FromClient(time.Unix(1e9, 0), []byte(input))
	return s
}

// greetedSession returns a Session whose node is ready for commands.
func greetedSession(shared *Shared, shard *Shard, ports Ports, client Client) *Session {
	s := New(shared, shard, ports, client)
	s.Connected()
	s.FromNode(time.Unix(1e9, 0), encodeReplies("ours +info"))
	return s
}

func TestInputJoinsAPieceThatIsNotAnsweredYet(t *testing.T) {
	began := time.Unix(1e9, 0)
	var p pipeline
	p.noteInput(began, 1)
	p.wrote = true
	p.noteInput(began.Add(piecePauseMax), 2)
	if !p.wrote || p.bytes != 3 || !p.began.Equal(began) {
		t.Errorf("the piece has forgotten its beginning: %+v", p)
	}
}

func TestWhenAnEarlierPieceWouldBeSentAgain(t *testing.T) {
	for _, c := range []struct {
		wrote      bool
		bytes      int
		pause      time.Duration
		next       string
		repeatable bool
	}{
		{true, pieceBytesMin, 0, "GET k", false},
		{false, pieceBytesMin, 0, "GET k", true},
		{true, pieceBytesMin - 1, 0, "GET k", true},
		{true, pieceBytesMin, piecePauseMax, "GET k", true},
		{true, pieceBytesMin, 0, "BLPOP q 0", true},
	} {
		s, now := idleSession(""), time.Unix(1e9, 0)
		s.pipeline = pipeline{wrote: c.wrote, bytes: c.bytes, answered: now}
		s.FromClient(now.Add(c.pause), []byte(c.next+"\r\n"))
		if s.repeatable() != c.repeatable {
			t.Errorf("%+v: the connection may be closed: %t", c, !c.repeatable)
		}
	}
}

func TestOnlyALargePieceCarriesItsWriteIntoTheNext(t *testing.T) {
	now := time.Unix(1e9, 0)
	for before, want := range map[pipeline]bool{
		{applied: true, bytes: pieceBytesMin}:     true,
		{applied: true, bytes: pieceBytesMin - 1}: false,
		{bytes: pieceBytesMin}:                    false,
	} {
		p := before
		p.answered = now
		p.noteInput(now, 1)
		if p.applied != want {
			t.Errorf("behind %+v, a write has been applied: %t", before, !want)
		}
	}
}

// Such a Session connects without a command, so its failures must slow it down as those of a command would.
func TestOnlyACacheWithBroadcastsCountsIdleFailures(t *testing.T) {
	for broadcasts, want := range map[bool]int{true: 1, false: 0} {
		s := idleSession("")
		s.state.resp3, s.state.cache = true, cache{tracking: true, broadcasts: broadcasts}
		s.NodeLost(time.Unix(1e9, 0), Died)
		if s.idleFailures != want {
			t.Errorf("with broadcasts %t, %d failures are counted", broadcasts, s.idleFailures)
		}
	}
}

// resumableSubscriber returns a Session in RESP3 whose subscription can go on at another node.
func resumableSubscriber(t *testing.T) *Session {
	now, s := time.Unix(1e9, 0), New(newShared(), new(Shard), new(recorder), Client{})
	s.Connected()
	s.FromNode(now, encodeReplies("ours-resumes +info"))
	s.FromClient(now, []byte("HELLO 3\r\nSUBSCRIBE a\r\n"))
	s.FromNode(now, encodeReplies("%0"))
	s.FromNode(now, encodeReplies("+OK >1 +p1 >3 $9 subscribe $1 a :1"))
	if !s.Resumable() || !s.Subscribes() || !s.state.resp3 {
		t.Fatal("the subscription cannot be resumed")
	}
	return s
}

// A subscriber too connects without a command.
func TestSubscriberCountsIdleFailures(t *testing.T) {
	s := resumableSubscriber(t)
	s.NodeLost(time.Unix(1e9, 0), Died)
	if s.idleFailures != 1 {
		t.Errorf("%d failures are counted", s.idleFailures)
	}
}

// In RESP3, a node runs any command of a subscriber.
func TestSubscribersCommandForANodeIsNotRepeated(t *testing.T) {
	now, s := time.Unix(1e9, 0), resumableSubscriber(t)
	s.FromClient(now, []byte("SHUTDOWN\r\n"))
	s.NodeLost(now, Died)
	if len(s.in.calls()) > 0 {
		t.Error("SHUTDOWN waits for the next node")
	}
}

// The Session would otherwise refuse its writes as a second copy, although a helper has sent them.
func TestHelpersWriteKeepsItsOwnerFromClaimingAMark(t *testing.T) {
	now, owner := time.Unix(1e9, 0), idleSession("INCR n\r\n")
	owner.standing = admitted
	owner.shard.links.put(heldLink{id: "7", used: now})
	helper := owner.NewHelper(owner.shard, new(recorder), func(Reply) {})
	helper.Run(now, []byte("INCR n\r\n"))
	helper.Connected()
	helper.FromNode(now, encodeReplies("ours"))

	other := New(owner.shared, owner.shard, new(recorder), Client{})
	other.FromClient(now, []byte("INCR n\r\n"))
	other.ClientTimedOut(now)
	if owner.awaitsFirstCopy(now) {
		t.Error("a write that has been sent waits for an equal one that was abandoned later")
	}
}

func TestSubrequestsInFlightAreNeverRefused(t *testing.T) {
	const subrequests = tripCallsMax + 1
	for risk, want := range map[risk]int{numbered: 1, inDoubt: 1, unprotected: 1, harmless: 0} {
		var replies, unknown int
		helper := idleSession("").NewHelper(new(Shard), new(recorder), func(r Reply) {
			replies++
			unknown += bytes.Count(r, []byte("-UNKNOWN"))
		})
		helper.Run(time.Unix(1e9, 0), bytes.Repeat([]byte("INCR n\r\n"), subrequests))
		helper.trip = roundTrip{calls: 1, risk: risk}
		helper.Abort()
		if replies != subrequests || unknown != want {
			t.Errorf("at risk %d, %d of %d subrequests are unknown, want %d of %d", risk, unknown, replies, want, subrequests)
		}
	}
}

func TestHelpersWritesGoBeforeOthersOrNotAtAll(t *testing.T) {
	now, owner := time.Unix(1e9, 0), idleSession("INCR n\r\n")
	helper := owner.NewHelper(owner.shard, new(recorder), func(Reply) {})
	helper.Run(now, []byte("INCR n\r\n"))
	helper.trip.batchCalls, helper.link.id = 1, "7"
	owner.ClientHungUp(now)

	other := New(owner.shared, owner.shard, new(recorder), Client{})
	other.link = heldLink{id: "8", used: now} // Without a link, the batch would wait in any case.
	if other.prepareBatch(now, plan{}) {
		t.Error("a write overtakes that of a client that has hung up")
	}
	owner.giveWay()
	for _, other.end.stage = range []stage{serving, hungUp} {
		if other.prepareBatch(now, plan{}) {
			t.Errorf("at stage %d, a write overtakes a batch that is not cancelled yet", other.end.stage)
		}
	}
	if helper.prepareBatch(now, plan{}) || helper.phase != closed {
		t.Error("a helper still writes for a client that has been overtaken")
	}
}

func TestCancellationsOfAShard(t *testing.T) {
	var f Cancellations
	here, there := scope{shard: new(Shard)}, scope{shard: new(Shard)}
	for range link.FencesMax + 1 {
		f.order(nil, here, Cancellation{})
	}
	var first, second recorder
	if f.pass(&ticket{scope: here}, &first) || f.pass(&ticket{scope: here}, &second) {
		t.Fatal("a write passes the cancellations")
	}
	if cancellations, _ := f.Next(there.shard); cancellations != nil {
		t.Error("batches are cancelled at another shard than theirs")
	}
	cancellations, done := f.Next(here.shard)
	done()
	if len(cancellations) != link.FencesMax || first.woken {
		t.Errorf("%d cancellations go at once, and a write is woken before the last: %t", len(cancellations), first.woken)
	}
	f.Remove(here.shard)
	f.order(nil, here, Cancellation{})
	if f.Standing() > 0 || !first.woken || !second.woken {
		t.Error("a shard that has left still holds writes back")
	}
}

func TestWhichErrorsLast(t *testing.T) {
	for text, want := range map[string]bool{"NOPERM no": true, "CLUSTERDOWN no": false, errMaxClients: false} {
		if Lasting(text) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}

func TestOnlyAnErrorWithTheNodesSealIsSealed(t *testing.T) {
	for reply, n := range map[string]node{"-TRYAGAIN #1\r\n": {}, "+OK #1\r\n": {seal: []byte(" #1\r\n")}} {
		if _, sealed := n.unseal([]byte(reply)); sealed {
			t.Errorf("%q passes for the node's own refusal", reply)
		}
	}
}

// The node would otherwise never get a login or a SELECT that was made at another shard.
func TestLocalAnswerSaysNothingOfTheNode(t *testing.T) {
	s := idleSession("GET k\r\n")
	s.state.revision++
	s.refuse(okReply)
	if !s.outdated() || s.served {
		t.Error("the proxy's own answer counts as one of the node")
	}
}

// The application may have sent EXEC already, and relies on a WATCH that one server would have taken.
func TestWhichRefusalsOfWatchStopItsTransaction(t *testing.T) {
	for refusal, stops := range map[string]bool{
		"ERR wrong number of arguments": false, "NOAUTH no": false, "NOPERM no": false,
		"CROSSSLOT no": true, errNotSent: true, ErrNoOwner: true, errDeadly: true,
	} {
		s := idleSession("WATCH k\r\n")
		s.refuse(errorReply(refusal))
		if s.state.doomed() != stops || s.state.watchCrossed != (refusal == "CROSSSLOT no") {
			t.Errorf("after a WATCH that gets %q, the transaction runs: %t", refusal, !s.state.doomed())
		}
	}
	s := idleSession("WATCH a b\r\nWATCH k\r\n")
	s.refuse(errorReply("CROSSSLOT no"))
	s.refuse(errorReply(errNotSent))
	if !s.state.watchCrossed {
		t.Error("a second refusal hides that the transaction can never run")
	}
}

// The writes behind such a command rely on it, and would reach another database or run as another user.
func TestWhichRefusalsEndAConnection(t *testing.T) {
	for _, c := range []struct {
		command, refusal string
		queuing, ends    bool
	}{
		{"HELLO 3 AUTH u p", errNotSent, false, true},
		{"SELECT 1", errNotSent, false, false},
		{"AUTH p", errDeadly, false, true},
		{"RESET", errNotSent, false, true},
		{"RESET", errNotSent, true, true},
		{"SELECT 1", errNotSent, true, false},
		{"AUTH p", errNotSent, true, false},
		{"HELLO 2", "ERR no", false, false},
		{"GET k", errNotSent, false, false},
	} {
		s := idleSession(c.command + "\r\n")
		s.state.txn.open = c.queuing
		s.refuse(errorReply(c.refusal))
		if s.end.diverged != c.ends {
			t.Errorf("%+v: the connection ends: %t", c, !c.ends)
		}
	}
}

func TestOnlyExecPutsQueuedSettingsInDoubt(t *testing.T) {
	for command, ends := range map[string]bool{"EXEC": true, "GET k": false} {
		s := idleSession(command + "\r\n")
		s.state.txn.open, s.state.txn.settings = true, make([]queuedSetting, 1)
		s.refuse(errorReply(errInDoubt))
		if s.end.diverged != ends {
			t.Errorf("behind %s, the connection ends: %t", command, !ends)
		}
	}
}

func TestDiscardWithoutMultiKeepsTheWatch(t *testing.T) {
	s := idleSession("DISCARD\r\n")
	s.state.watching = true
	s.refuse(errorReply(errNotSent))
	if !s.state.watching {
		t.Error("a DISCARD that one server would refuse has ended the watch")
	}
}

func TestOnlyAClientThatHasWaitedIsSaidToHaveTimedOut(t *testing.T) {
	for waited, want := range map[time.Duration]bool{0: false, 50 * time.Millisecond: true} {
		var log strings.Builder
		shared := &Shared{Log: slog.New(slog.NewTextHandler(&log, nil))}
		shared.noteHangUp(time.Unix(1e9, 0), Client{}, waited)
		if strings.Contains(log.String(), "timeout") != want {
			t.Errorf("after %v the log has %q", waited, &log)
		}
	}
}
