package outage

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

const timeout = 2 * time.Second

// fakeConn is a connection to a cluster that refuses everything for a while, and then gives the outcome then.
type fakeConn struct {
	began               time.Time
	refusesFor          time.Duration
	refusal             error
	then                command.Outcome
	hangsUpAfter        time.Duration // 0 for never
	buffered, arrived   bool
	closing, removed    bool
	replyBytes, submits int

	mu sync.Mutex // orders submits with the test
}

func (f *fakeConn) Submit(p *command.Proposal) {
	f.mu.Lock()
	f.submits++
	f.mu.Unlock()
	if time.Since(f.began) < f.refusesFor {
		p.Finish(command.Refused, 0, f.refusal)
		return
	}
	p.Finish(f.then, 0, nil)
}

func (f *fakeConn) HungUp() bool    { return f.hangsUpAfter > 0 && time.Since(f.began) >= f.hangsUpAfter }
func (f *fakeConn) Removed() bool   { return f.removed }
func (f *fakeConn) Closing() bool   { return f.closing }
func (f *fakeConn) Buffered() bool  { return f.buffered }
func (f *fakeConn) HasInput() bool  { return f.buffered || f.arrived }
func (f *fakeConn) ReplyBytes() int { return f.replyBytes }

func newClient(f *fakeConn) *Client {
	f.began = time.Now()
	if f.refusal == nil {
		f.refusal = command.ErrLeaderUnknown
	}
	return New(context.Background(), f, func() time.Duration { return timeout })
}

func propose(c *Client, blocks bool) *command.Proposal {
	p := command.NewProposal(command.Discard)
	p.AddCall(0, nil)
	p.MayBlock = blocks
	if c.Prepare(p, time.Time{}) {
		c.conn.Submit(p)
	}
	<-p.Done
	return p
}

func TestOnlyWhatWasRefusedIsRepeated(t *testing.T) {
	const long = time.Hour
	for name, c := range map[string]struct {
		conn   *fakeConn
		blocks bool
		want   command.Outcome
		after  time.Duration
	}{
		"an election":          {&fakeConn{refusesFor: time.Second, then: command.Applied}, false, command.Applied, time.Second},
		"a full leader":        {&fakeConn{refusesFor: time.Second, refusal: command.ErrDiskFull, then: command.Applied}, false, command.Applied, time.Second},
		"an unknown outcome":   {&fakeConn{then: command.Unknown}, false, command.Unknown, 0},
		"a removed node":       {&fakeConn{refusesFor: long, removed: true}, false, command.Refused, 0},
		"an outage":            {&fakeConn{refusesFor: long}, false, command.Refused, timeout * 7 / 8},
		"a rejection":          {&fakeConn{refusesFor: long, refusal: command.Rejection("ERR no")}, false, command.Refused, 0},
		"a large write":        {&fakeConn{refusesFor: long, refusal: command.ErrTooLarge}, false, command.Refused, 0},
		"a client's timeout":   {&fakeConn{refusesFor: long, hangsUpAfter: time.Second}, false, command.Refused, time.Second},
		"a half-closed client": {&fakeConn{refusesFor: time.Second / 4, then: command.Applied, hangsUpAfter: 1}, false, command.Applied, time.Second / 4},
		"a worker":             {&fakeConn{refusesFor: 2 * timeout, then: command.Applied}, true, command.Applied, 2 * timeout},
		"a starved worker":     {&fakeConn{refusesFor: long}, true, command.Refused, BlockedTimeoutMin},
		"a dismissed worker":   {&fakeConn{refusesFor: long, closing: true}, true, command.Refused, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := propose(newClient(c.conn), c.blocks)
			if took := time.Since(c.conn.began); p.Outcome != c.want || took < c.after || took > c.after+pauseMax {
				t.Errorf("%s: outcome %d after %v, want %d after %v", name, p.Outcome, took, c.want, c.after)
			}
			if c.conn.refusesFor == 0 && c.conn.submits != 1 {
				t.Errorf("%s: %d attempts", name, c.conn.submits)
			}
			if !p.MayBlock && p.Timeout > timeout-c.after+pauseMax {
				t.Errorf("%s: the last attempt had %v", name, p.Timeout)
			}
		})
	}
}

func TestWhatBecomesOfAPipeline(t *testing.T) {
	for _, c := range []struct{ events, want string }{
		{"CLUSTERDOWN write send", "refused closed"},
		{"LOADING write send", "refused closed"},
		{"ERR write send", "applied open"},
		{"MISCONF write send", "applied open"},
		{"write TRYAGAIN write send write", "applied refused open applied"},
		{"UNKNOWN write CLUSTERDOWN send write", "refused open applied"},
		{"write send CLUSTERDOWN send", "applied open closed"},
		{"write worker send", "applied closed"},
		// The rest of the pipeline is still on its way when the first replies leave.
		{"write input send CLUSTERDOWN send", "applied open open"},
		{"UNKNOWN input send write second write", "open refused applied"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeConn{then: command.Applied, replyBytes: 5}
			client := newClient(f)
			var got []string
			for event := range strings.FieldsSeq(c.events) {
				got = append(got, play(t, client, f, event)...)
			}
			if !slices.Equal(got, strings.Fields(c.want)) {
				t.Errorf("%s: got %v, want %s", c.events, got, c.want)
			}
		})
	}
}

func play(t *testing.T, c *Client, f *fakeConn, event string) (seen []string) {
	switch event {
	case "write":
		p := propose(c, false)
		if p.Outcome != command.Applied {
			return []string{"refused"}
		}
		p.Units = 2
		c.Wrote(p)
		return []string{"applied"}
	case "send":
		keepBytes, last := c.Answering()
		if !last {
			return []string{"open"}
		}
		if keepBytes != f.replyBytes {
			t.Errorf("%d bytes of the replies are kept", keepBytes)
		}
		return []string{"closed"}
	case "input":
		f.arrived = true
	case "second":
		time.Sleep(refusalTimeMax)
	case "worker":
		c.WordBlocking("CLUSTERDOWN why")
	default:
		// redis-py repeats a pipeline for LOADING in any place.
		if text := c.Word(event + " why"); strings.HasPrefix(text, "LOADING") {
			t.Errorf("%s has become %s", event, text)
		}
	}
	return nil
}

func TestReadsWait(t *testing.T) {
	for name, c := range map[string]struct {
		conn         *fakeConn
		wrote, fails bool
		after        time.Duration
	}{
		"an election":           {&fakeConn{refusesFor: 2 * timeout}, false, false, 2 * timeout},
		"an outage":             {&fakeConn{refusesFor: time.Hour}, false, true, ReadTimeoutMin},
		"a removed node":        {&fakeConn{refusesFor: time.Hour, removed: true}, false, true, 0},
		"behind a write":        {&fakeConn{refusesFor: 2 * timeout}, true, true, timeout},
		"the client has resent": {&fakeConn{refusesFor: time.Second, hangsUpAfter: time.Second}, false, true, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := newClient(c.conn)
			if c.wrote {
				client.Wrote(command.NewProposal(command.Discard))
			}
			err := client.Await(false, func(time.Time) error {
				if time.Since(c.conn.began) < c.conn.refusesFor {
					return errors.New("no leader")
				}
				return nil
			})
			if took := time.Since(c.conn.began); (err != nil) != c.fails || (took-c.after).Abs() > pauseMax {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}

// A worker that polls with a short timeout must not stay for ever at a node that refuses every call.
func TestStarvedWorkerIsSentAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeConn{refusesFor: time.Hour, closing: true}
		c := newClient(f)
		for propose(c, true); !c.Starved(); propose(c, true) {
			time.Sleep(time.Second)
		}
		if took := time.Since(f.began); took < BlockedTimeoutMin || took > BlockedTimeoutMin+time.Second {
			t.Errorf("it was sent away after %v", took)
		}
	})
}

func TestClientWaitsOnceForAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeConn{refusesFor: time.Hour, refusal: command.ErrDiskFull, then: command.Applied}
		client := newClient(f)
		expectWait := func(when string, blocks, want bool) {
			t.Helper()
			began := time.Now()
			propose(client, blocks)
			client.Answering() // The pipeline ends, as it does after each round trip of a proxy.
			if waited := time.Since(began) > 0; waited != want {
				t.Errorf("%s: waited %t", when, waited)
			}
		}
		expectWait("the first write", false, true)
		expectWait("the second write", false, false)
		expectWait("a blocking write", true, true)
		f.refusal = command.ErrLeaderUnknown
		expectWait("a write without a leader", false, true)
		f.refusal = command.ErrDiskFull
		time.Sleep(fullDiskTimeMax)
		expectWait("a write after a long pause", false, true)
		client.ForgetFullDisk()
		expectWait("a write after one that had room", false, true)
		f.refusesFor = 0
		if p := propose(client, false); p.Outcome != command.Applied {
			t.Errorf("a write with room: %v", p.Err)
		}
	})
}

// A library's timeout runs from when it has sent a write, so a read-index round in front of the proposal counts.
func TestLongRoundCountsAgainstTheTimeout(t *testing.T) {
	for name, c := range map[string]struct {
		round, hangsUpAfter time.Duration
		want                command.Outcome
	}{
		"a quick round":          {time.Millisecond, 0, command.Applied},
		"time is left":           {timeout / 2, 0, command.Applied},
		"no time is left":        {timeout, 0, command.Refused},
		"the client has hung up": {timeout / 2, timeout / 3, command.Refused},
	} {
		synctest.Test(t, func(t *testing.T) {
			conn := &fakeConn{then: command.Applied, hangsUpAfter: c.hangsUpAfter}
			client, p := newClient(conn), command.NewProposal(command.Discard)
			time.Sleep(c.round)
			if client.Prepare(p, conn.began) {
				conn.Submit(p)
			}
			<-p.Done
			if p.Outcome != c.want || c.want == command.Refused && conn.submits != 0 {
				t.Errorf("%s: the outcome is %d after %d attempts", name, p.Outcome, conn.submits)
			}
		})
	}
}
