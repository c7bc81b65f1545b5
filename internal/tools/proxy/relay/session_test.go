package relay

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/link"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/resp"
)

var table = sync.OnceValue(func() *command.Table { return resp.BuildTable(fsm.Commands) })

func newShared() *Shared {
	return &Shared{Table: table(), Timeout: 2700 * time.Millisecond, Log: slog.New(slog.DiscardHandler)}
}

// recorder notes what a Session does.
type recorder struct {
	client, node          []byte
	acts                  []string
	misplaced, led, woken bool
}

func (r *recorder) ToClient(b []byte)         { r.client = append(r.client, b...) }
func (r *recorder) ToNode(b []byte)           { r.node = append(r.node, b...) }
func (r *recorder) Blame()                    {}
func (r *recorder) Led() bool                 { return r.led }
func (r *recorder) Wake()                     { r.woken = true }
func (r *recorder) Admits(h *link.Hello) bool { return h == nil || h.Cluster == "ours" }
func (r *recorder) Disconnect()               { r.misplaced = false }
func (r *recorder) Misplaced(Place) bool      { return r.misplaced }
func (r *recorder) Close()                    { r.acts = append(r.acts, "close") }

func (r *recorder) Connect(route Route) {
	r.acts = append(r.acts, "connect"+strings.Repeat(" on", route.Turn))
}

// take describes what has happened, as in "app :1; node GET k; close". Errors are cut to their code.
func (r *recorder) take() string {
	var parts, replies, commands []string
	for line := range strings.Lines(string(r.client)) {
		if line[0] == '-' {
			line = strings.Fields(line)[0]
		}
		replies = append(replies, strings.TrimSpace(line))
	}
	for rest := r.node; len(rest) > 0; {
		size, _ := new(commandScanner).scan(rest)
		words := string(bytes.Join(argsOf(rest[:size]), []byte(" ")))
		commands = append(commands, strings.TrimPrefix(strings.ReplaceAll(words, large, "LARGE"), "REDOUBT LINK "))
		rest = rest[size:]
	}
	if len(replies) > 0 {
		parts = append(parts, "app "+strings.Join(replies, " "))
	}
	if len(commands) > 0 {
		parts = append(parts, "node "+strings.Replace(strings.Join(commands, ", "), "CLIENT local, HELLO", "greeting", 1))
	}
	parts = append(parts, r.acts...)
	*r = recorder{misplaced: r.misplaced, led: r.led}
	return strings.Join(parts, "; ")
}

var large = strings.Repeat("x", pieceBytesMin)

var errorTexts = map[string]string{
	"-SKIPPED": link.ErrSkipped, "-NOLINK": link.ErrNoLink, "-LEVEL": link.ErrLevel, "-OLD": "ERR unknown subcommand 'LINK'",
	"-LOST": link.ErrReplyLost,
}

// encodeReplies turns each word into a line. An error that ends with "!" is sealed, and "ours" and "theirs" answer a
// greeting.
func encodeReplies(words string) (b []byte) {
	for word := range strings.FieldsSeq(words) {
		word, sealed := strings.CutSuffix(word, "!")
		if word == "ours" || word == "theirs" {
			word = "+OK\r\n" + `+{"seal":" #1","cluster":"` + word + `"}`
		} else if text, ok := errorTexts[word]; ok {
			word = "-" + text
		} else if word[0] == '-' {
			word += " because"
		}
		if sealed {
			word += " #1"
		}
		b = append(append(b, word...), "\r\n"...)
	}
	return b
}

// play runs lines of the form "event => what the Session does". The Session begins connected, with link 7 in the pool.
func play(t *testing.T, script string) {
	now := time.Unix(1e9, 0)
	r, other := new(recorder), new(recorder)
	shared := newShared()
	shared.links.put(heldLink{id: "7", used: now})
	s := New(shared, r, Client{})
	s.Connected(true)
	s.FromNode(now, encodeReplies("ours +info"))
	r.take()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		event, want, _ := strings.Cut(line, "=>")
		verb, rest, _ := strings.Cut(strings.TrimSpace(event), " ")
		switch verb {
		case "app":
			var b []byte
			for words := range strings.SplitSeq(rest, ",") {
				b = respclient.AppendCommand(b, strings.Fields(strings.ReplaceAll(words, "LARGE", large))...)
			}
			s.FromClient(now, b)
		case "node":
			for _, c := range encodeReplies(rest) { // Replies may be cut anywhere.
				if s.phase.conversing() || s.phase == passing {
					s.FromNode(now, []byte{c})
				}
			}
		case "died", "dismissed", "abandoned":
			s.NodeLost(now, map[string]Loss{"died": Died, "dismissed": Dismissed, "abandoned": Abandoned}[verb])
		case "connected":
			s.Connected(true)
		case "after":
			d, _ := time.ParseDuration(rest)
			now = now.Add(d)
			if deadline := s.Deadline(); !deadline.IsZero() && !now.Before(deadline) {
				s.Tick(now)
			}
		case "led":
			r.led = true
		case "abandons": // Another Session does.
			shared.Fences.order(nil, Fence{Login: rest, Link: rest, Batch: 1})
		case "writes": // Another Session wants to.
			if !shared.Fences.pass(new(ticket), other) {
				r.acts = append(r.acts, "waits")
			}
		case "fence":
			fences, done := shared.Fences.Next()
			for _, f := range fences {
				r.acts = append(r.acts, fmt.Sprint("fenced ", f.Link, " ", f.Batch))
			}
			done()
			if r.woken {
				s.Tick(now)
			}
		case "hangup":
			s.ClientHungUp(now)
		case "drain":
			s.Drain(now, time.Second)
		case "hold":
			s.HoldPops(now)
		case "release":
			s.ReleasePops(now)
		case "pooled":
			shared.links.put(heldLink{id: rest, used: now})
		case "misplaced":
			r.misplaced = true
		default:
			t.Fatalf("unknown event in %q", line)
		}
		if got := r.take(); got != strings.TrimSpace(want) {
			t.Fatalf("%s\ngot => %s", strings.TrimSpace(line), got)
		}
	}
}

func TestSession(t *testing.T) {
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) { play(t, script) })
	}
}

var scripts = map[string]string{
	"reads in front of a write are numbered, and those behind it are not": `
		app GET a, INCR n, GET b => node NEXT 7 1 2, GET a, INCR n, GET b
		app INCR n               =>
		node +OK :1 :2 :3        => app :1 :2 :3; node NEXT 7 2 1, INCR n`,
	"a long read is answered before the write leaves": `
		app KEYS *, DEL a => node KEYS *
		node *0           => app *0; node NEXT 7 1 1, DEL a`,
	"only what has not run is sent again": `
		app INCR a, INCR b, INCR c, GET c => node NEXT 7 1 3, INCR a, INCR b, INCR c, GET c
		node +OK :1 $5                    => app :1
		died                              => connect
		connected                         => node greeting
		node ours                         => node SETTLE 7 1
		node *2 :1 :2                     => app :2; node NEXT 7 2 1, INCR c, GET c`,
	"a refusal is not repeated, although it has not run": `
		app SET a 1, INCR b => node NEXT 7 1 2, SET a 1, INCR b
		node +OK -OOM       => app -OOM
		died                => connect
		connected           => node greeting
		node ours *0        => node SETTLE 7 1, NEXT 7 2 1, INCR b`,
	"replies behind a skipped command are dropped": `
		app SET a 1, INCR b, GET b     => node NEXT 7 1 2, SET a 1, INCR b, GET b
		node +OK -NOPERM -SKIPPED $1 0 => app -NOPERM; node NEXT 7 2 1, INCR b
		node +OK :1                    => app :1; node GET b`,
	"a script's own error is passed on": `
		app EVAL s 0, EVAL s 0, FCALL f 0, EVAL_RO s 0 => node NEXT 7 1 3, EVAL s 0, EVAL s 0, FCALL f 0, EVAL_RO s 0
		node +OK -UNKNOWN -SKIPPED -NOLINK -TRYAGAIN => app -UNKNOWN -SKIPPED -NOLINK -TRYAGAIN
		app EVAL s 0       => node NEXT 7 2 1, EVAL s 0
		node +OK -SKIPPED! => node NEXT 7 3 1, EVAL s 0
		node +OK -UNKNOWN! => connect
		connected          => node greeting
		node ours *1 :1    => app :1; node SETTLE 7 3`,
	"a link that is gone is replaced": `
		app INCR n       => node NEXT 7 1 1, INCR n
		node +OK -NOLINK => node OPEN
		node :8          => node NEXT 8 1 1, INCR n`,
	"a link that is gone proves nothing": `
		app INCR n, GET n => node NEXT 7 1 1, INCR n, GET n
		died              => connect
		connected         => node greeting
		node ours -NOLINK => app -UNKNOWN -CLUSTERDOWN; node SETTLE 7 1`,
	"the idle links are dropped with one that is gone": `
		app INCR n        => node NEXT 7 1 1, INCR n
		pooled 8          =>
		died              => connect
		connected         => node greeting
		node ours -NOLINK => app -UNKNOWN; node SETTLE 7 1
		after 2s          =>
		app INCR n        => connect
		connected         => node greeting
		node ours         => node OPEN`,
	"nothing is sent before the state is restored": `
		app HELLO 3 AUTH u p SETNAME me, SELECT 2, SELECT 99, SELECT 3 => node HELLO 3 AUTH u p SETNAME me
		node %0 +OK -ERR +OK => app %0 +OK -ERR +OK; node SELECT 2, SELECT 99, SELECT 3
		died                 =>
		app INCR n           => connect
		connected            => node greeting
		node ours            => node AUTH u p, HELLO 3 SETNAME me, HELLO 3, SELECT 3
		node +OK %0 %0       =>
		node +OK             => node OPEN`,
	"a login that no longer works ends the connection": `
		app AUTH p      => node AUTH p
		node +OK        => app +OK
		died            =>
		app GET k       => connect
		connected       => node greeting
		node ours       => node AUTH p
		node -WRONGPASS => close`,
	"a transaction that has run gets all its replies": `
		app MULTI, INCR n, EXEC, INCR m => node NEXT 7 1 2, MULTI, INCR n, EXEC, INCR m
		died                            => connect
		connected                       => node greeting
		node ours *1 *1 :1              => app +OK +QUEUED *1 :1; node SETTLE 7 1, NEXT 7 2 1, INCR m`,
	"an open transaction is queued again, with its failure": `
		app MULTI, INCR n, SET k v => node MULTI, INCR n, SET k v
		node +OK +QUEUED -OOM      => app +OK +QUEUED -OOM
		died                       =>
		app EXEC                   => connect
		connected                  => node greeting
		node ours                  => node MULTI
		node +OK                   => node INCR n, GET
		node +QUEUED -ERR          => node NEXT 7 1 1, EXEC
		node +OK -EXECABORT        => app -EXECABORT`,
	"a SELECT in a transaction is restored": `
		app MULTI, SELECT 4, EXEC, GET k => node MULTI, SELECT 4, EXEC
		node +OK +QUEUED *1 +OK          => app +OK +QUEUED *1 +OK; node GET k
		died                             => connect
		connected                        => node greeting
		node ours                        => node SELECT 4`,
	"a watch does not survive its node": `
		app WATCH k, MULTI, INCR k, EXEC => node WATCH k
		node +OK                         => app +OK; node NEXT 7 1 1, MULTI, INCR k, EXEC
		died                             => connect
		connected                        => node greeting
		node ours *0                     => node SETTLE 7 1, MULTI, INCR k
		node +OK +QUEUED                 => app +OK +QUEUED *-1; node DISCARD`,
	"a pop waits on for the time that is left": `
		app BLPOP 10 10 => node NEXT 7 1 1, BLPOP 10 10
		after 4s        =>
		died            => connect
		connected       => node greeting
		node ours *0    => node SETTLE 7 1, NEXT 7 2 1, BLPOP 10 6.000`,
	"so does a read of a stream": `
		app XREAD COUNT 5 BLOCK 9000 STREAMS s 0 => node XREAD COUNT 5 BLOCK 9000 STREAMS s 0
		after 4s                                 =>
		died                                     => connect
		connected                                => node greeting
		node ours                                => node XREAD COUNT 5 BLOCK 5000 STREAMS s 0`,
	"a pop in doubt is settled beyond the timeout": `
		app BRPOP q 1 => node NEXT 7 1 1, BRPOP q 1
		died          => connect
		after 5s      =>
		after 2s      => close`,
	"no pop is sent whose time has run out in an outage": `
		app BRPOP q 1 => node NEXT 7 1 1, BRPOP q 1
		died          => connect
		after 1500ms  =>
		app BRPOP q 1 =>
		after 1500ms  =>
		app BRPOP q 1 =>
		after 400ms   =>
		connected     => node greeting
		node ours *0  => app *-1 *-1; node SETTLE 7 1, NEXT 7 2 1, BRPOP q 0.600`,
	"a pop that was never sent times out as usual": `
		died          =>
		app BRPOP q 4 => connect
		after 3s      =>
		after 1s      => app *-1`,
	"a hold ends a wait, and the pop goes on after the last release": `
		app BRPOP q 5 => node NEXT 7 1 1, BRPOP q 5
		hold          => connect
		hold          =>
		connected     => node greeting
		node ours *0  => node SETTLE 7 1
		after 1s      =>
		release       =>
		release       => node NEXT 7 2 1, BRPOP q 4.000`,
	"a hold delivers what has been popped, and lets other writes pass": `
		app BRPOP q 0             => node NEXT 7 1 1, BRPOP q 0
		hold                      => connect
		connected                 => node greeting
		node ours *1 *2 $1 q $1 j => app *2 $1 q $1 j; node SETTLE 7 1
		app INCR n, BRPOP q 0     => node NEXT 7 2 1, INCR n
		node +OK :1               => app :1
		hangup                    => close`,
	"a pop that is held times out, or waits for the time that is left": `
		hold          =>
		app BRPOP q 1 =>
		after 1s      => app *-1
		app BRPOP q 3 =>
		after 1s      =>
		release       => node NEXT 7 1 1, BRPOP q 2.000`,
	"a short pop stays held after the release, and the next one is sent": `
		hold          =>
		app BRPOP q 1 =>
		after 800ms   =>
		release       =>
		after 200ms   => app *-1
		app BRPOP q 1 => node NEXT 7 1 1, BRPOP q 1`,
	"a hang-up ends a wait at once": `
		app BRPOP q 0 => node NEXT 7 1 1, BRPOP q 0
		hangup        => close`,
	"a half-closed client gets its replies": `
		app SELECT 1, INCR n => node SELECT 1
		hangup               =>
		node +OK +OK :1      => app +OK :1; node NEXT 7 1 1, INCR n; close`,
	"nothing is sent again for a client that has timed out": `
		app INCR n => node NEXT 7 1 1, INCR n
		died       => connect
		hangup     => close`,
	"a pipeline that has written is never closed": `
		app MULTI, INCR n, EXEC, GET n, MULTI, INCR n => node NEXT 7 1 1, MULTI, INCR n, EXEC, GET n
		after 2s      =>
		abandoned     => connect
		after 700ms   => app +OK +QUEUED -UNKNOWN -CLUSTERDOWN +OK -CLUSTERDOWN
		app EXEC      => connect
		connected     => node greeting
		node ours +OK => node MULTI, GET`,
	"the timeout counts from the start of the flight": `
		app MULTI, INCR n, EXEC => node NEXT 7 1 1, MULTI, INCR n, EXEC
		node +OK +OK +QUEUED    => app +OK +QUEUED
		after 2s                =>
		abandoned               => connect
		after 700ms             => app -UNKNOWN`,
	"a pipeline that has not written is closed in place of a reply": `
		died       =>
		app INCR n => connect
		after 3s   => close`,
	"a slow node has no deadline": `
		app KEYS * => node KEYS *
		after 1h   =>
		node *0    => app *0`,
	"a command for a node is not repeated": `
		app SHUTDOWN => node SHUTDOWN
		died         => close`,
	"nor is one that the proxy does not know": `
		app RENAMED k => node NEXT 7 1 1, RENAMED k
		died          => connect
		connected     => node greeting
		node ours *0  => app -UNKNOWN; node SETTLE 7 1`,
	"a command under which two nodes die is not sent to a third": `
		app GET k => node GET k
		died      => connect
		connected => node greeting
		node ours => node GET k
		died      => app -ERR`,
	"a client that was killed stays dead": `
		app BRPOP q 0 => node NEXT 7 1 1, BRPOP q 0
		dismissed     => connect
		connected     => node greeting
		node ours *0  => node SETTLE 7 1; close`,
	"a subscriber is closed with its node": `
		app SUBSCRIBE a b, UNSUBSCRIBE, PSUBSCRIBE p => node SUBSCRIBE a b
		node *3 $9 subscribe $1 a :1 *3 $7 message $1 a $1 m => app *3 $9 subscribe $1 a :1 *3 $7 message $1 a $1 m
		node *3 $9 subscribe $1 b :2    => app *3 $9 subscribe $1 b :2; node UNSUBSCRIBE
		node *3 $11 unsubscribe $1 a :1 => app *3 $11 unsubscribe $1 a :1
		node *3 $11 unsubscribe $1 b :0 => app *3 $11 unsubscribe $1 b :0; node PSUBSCRIBE p
		node *3 $10 psubscribe $1 p :1  => app *3 $10 psubscribe $1 p :1
		died                            => close`,
	"a client with a cache is answered first": `
		app CLIENT TRACKING on, GET k, INCR n => node CLIENT TRACKING on
		node +OK >1 :0 _                      => app +OK >1 :0 _; node GET k, NEXT 7 1 1, INCR n
		died                                  => connect
		connected                             => node greeting
		node ours *1 :1                       => app :1; node SETTLE 7 1; close`,
	"a connection follows the leader between flights, unless it watches": `
		app WATCH k        => node WATCH k
		misplaced          =>
		node +OK           => app +OK
		app UNWATCH, GET k => node UNWATCH
		node +OK           => app +OK; connect`,
	"a drain answers what is in flight": `
		app INCR n, BRPOP q 5 => node NEXT 7 1 1, INCR n
		drain                 =>
		node +OK :1           => app :1 *-1
		after 200ms           => close`,
	"a drain that takes too long does not make a pipeline run again": `
		app INCR a, KEYS *, INCR b => node NEXT 7 1 1, INCR a, KEYS *
		drain                      =>
		node +OK :1 *0             => app :1 *0; node NEXT 7 2 1, INCR b
		app INCR c                 =>
		after 5s                   =>
		node +OK :1                => app :1 -CLUSTERDOWN; close`,
	"a drain settles a wait": `
		app BRPOP q 0             => node NEXT 7 1 1, BRPOP q 0
		drain                     => connect
		connected                 => node greeting
		node ours *1 *2 $1 q $1 j => app *2 $1 q $1 j; node SETTLE 7 1
		after 200ms               => close`,
	"an old node gets no numbers, and its end is the client's": `
		died           =>
		app INCR n     => connect
		connected      => node greeting
		node -OLD -OLD => node INCR n
		died           => close`,
	"protection begins when the level rises": `
		app INCR n              => node NEXT 7 1 1, INCR n
		node +OK -NOLINK -LEVEL => node OPEN, INCR n
		node :1                 => app :1
		after 2s                =>
		app INCR n              => node OPEN
		node :9                 => node NEXT 9 1 1, INCR n`,
	"protection does not end because a node is starting": `
		app INCR n              => node NEXT 7 1 1, INCR n
		node +OK -NOLINK :8     => node OPEN, NEXT 8 1 1, INCR n
		node +OK -NOLINK -LEVEL => node OPEN; connect`,
	"a write without a link gets the reason": `
		led                         =>
		app AUTH u p, GET k, INCR n => node AUTH u p
		node +OK -MISCONF           => app +OK; node OPEN, GET k
		node _ -MISCONF             => app _ -MISCONF; node OPEN`,
	"a drain waits for the next piece, and holds the last reply until the application pauses": `
		app INCR a  => node NEXT 7 1 1, INCR a
		node +OK :1 => app :1
		drain       =>
		after 150ms =>
		app GET a   => node GET a
		node :2     =>
		after 150ms =>
		app INCR c  => app :2; node NEXT 7 2 1, INCR c
		node +OK :3 =>
		after 200ms => app :3; close`,
	"a client with a cache is not closed between two large pieces": `
		app CLIENT TRACKING on, APPEND k LARGE => node CLIENT TRACKING on
		node +OK +OK :1                        => app +OK :1; node NEXT 7 1 1, APPEND k LARGE
		died                                   =>
		after 200ms                            => close`,
	"a drain closes a reader at once": `
		app GET a => node GET a
		drain     =>
		node :1   => app :1; close`,
	"a drain gives no nil to a wait without a timeout": `
		app BRPOP q 0 => node NEXT 7 1 1, BRPOP q 0
		drain         => connect
		connected     => node greeting
		node ours *0  => node SETTLE 7 1; close`,
	"nor does an outage": `
		died          =>
		app BRPOP q 0 => connect
		after 50s     =>
		after 3s      => close`,
	"nor does an old node": `
		died          =>
		app BRPOP q 0 => connect
		connected     => node greeting
		node +OK -ERR => node NEXT 7 1 1, BRPOP q 0
		node +OK *-1  => connect
		connected     => node greeting
		node ours *0  => node SETTLE 7 1, NEXT 7 2 1, BRPOP q 0`,
	"an outage between two large pieces closes nobody": `
		app APPEND k LARGE => node NEXT 7 1 1, APPEND k LARGE
		node +OK :1        => app :1
		died               =>
		app INCR n         => connect
		after 3s           => app -CLUSTERDOWN`,
	"a stranger gets no password and no command": `
		app AUTH p  => node AUTH p
		node +OK    => app +OK
		died        =>
		app GET k   => connect
		connected   => node greeting
		node theirs => connect`,
	"a node that cannot start is passed over": `
		died          =>
		app GET k     => connect
		connected     => node greeting
		node -LOADING => connect`,
	"a sealed refusal needs no settling, and only the leader's full disk counts": `
		led                   =>
		app INCR a, INCR b    => node NEXT 7 1 2, INCR a, INCR b
		misplaced             =>
		node +OK :1 -MISCONF! => app :1; connect
		connected             => node greeting
		node ours             => node NEXT 7 2 1, INCR b
		node +OK -MISCONF!    => app -MISCONF`,
	"a batch that was given up is fenced before the next": `
		app SET v old => node NEXT 7 1 1, SET v old
		died          => connect
		after 3s      => app -UNKNOWN
		app SET v new => connect
		connected     => node greeting
		node ours :8  => node OPEN
		fence         => node NEXT 8 1 1, SET v new; fenced 7 1`,
	"a write waits only for earlier fences, and a read for none": `
		abandons 1 =>
		app GET k  => node GET k
		node :1    => app :1
		app INCR n =>
		abandons 2 =>
		fence      => node NEXT 7 1 1, INCR n; fenced 1 1`,
	"the batch of a client that has timed out is fenced": `
		app INCR n => node NEXT 7 1 1, INCR n
		after 1s   =>
		hangup     => close
		writes     => waits
		fence      => fenced 7 1
		writes     =>`,
	"the write of a client that hangs up at once goes before others": `
		app INCR n  => node NEXT 7 1 1, INCR n
		hangup      =>
		after 1s    =>
		writes      => waits
		fence       =>
		node +OK :1 => app :1; close
		writes      =>`,
	"unless it takes too long": `
		app INCR n         => node NEXT 7 1 1, INCR n
		hangup             =>
		writes             => waits
		after 500ms        =>
		fence              => fenced 7 1
		writes             =>
		node +OK -SKIPPED! => close`,
	"a link is renewed although it is in use, and a busy leader may take long for that": `
		led          =>
		after 30s    =>
		app EVAL s 0 => node NEXT 7 1 1, EVAL s 0
		node +OK :1  => app :1
		after 30s    =>
		app INCR n   => node OPEN
		after 4s     =>
		node :8      => node NEXT 8 1 1, INCR n`,
	"a reply that one node has lost is asked of the others": `
		app INCR a, INCR b    => node NEXT 7 1 2, INCR a, INCR b
		died                  => connect
		connected             => node greeting
		node ours *2 :1 -LOST => app :1; node SETTLE 7 1; connect on
		connected             => node greeting
		node ours *2 -LOST :2 => app :2; node SETTLE 7 1`,
	"applications cannot use links": `
		app redoubt Link OPEN, PING => app -ERR; node PING`,
	"uncountable replies are passed through": `
		app CLIENT REPLY off, INCR n => node CLIENT local
		node +OK                     => node CLIENT REPLY off, INCR n
		app CLIENT REPLY on          => node CLIENT REPLY on
		node +OK                     => app +OK
		died                         => close`,
}

// An old node on the proxy's machine would take every client for a local one.
func TestRemoteClientIsNotPassedOffAsLocal(t *testing.T) {
	for loopback, want := range map[bool]string{true: "app -DENIED; close", false: "node PING"} {
		r := new(recorder)
		s := New(newShared(), r, Client{Addr: "192.0.2.1:5", Remote: true})
		s.Connected(loopback)
		s.FromClient(time.Now(), []byte("PING\r\n"))
		if got := r.take(); got != "node CLIENT 192.0.2.1:5, HELLO, INFO; connect" {
			t.Errorf("greeting: %s", got)
		}
		s.FromNode(time.Now(), encodeReplies("-OLD -OLD -OLD"))
		if got := r.take(); got != want {
			t.Errorf("over loopback %v: %s", loopback, got)
		}
	}
}

func TestLargeCommandsNeedALogin(t *testing.T) {
	for _, tc := range []struct{ login, loginReply, header, want string }{
		{"PING\r\n", "-NOAUTH", "*11\r\n", "app -ERR; close"},
		{"AUTH x\r\n", "-WRONGPASS", "*3\r\n$3\r\nSET\r\n$20000\r\n", "app -ERR; close"},
		{"RESET\r\n", "+RESET", "*11\r\n", "app -ERR; close"},
		{"PING\r\n", "-NOAUTH", "*10\r\n$16384\r\n", ""},
		{"AUTH p\r\n", "+OK", "*11\r\n$20000\r\n", ""},
	} {
		r := new(recorder)
		s := New(newShared(), r, Client{})
		s.Connected(true)
		s.FromClient(time.Now(), []byte(tc.login))
		s.FromNode(time.Now(), encodeReplies("ours -NOAUTH"))
		s.FromNode(time.Now(), encodeReplies(tc.loginReply))
		r.take()
		s.FromClient(time.Now(), []byte(tc.header))
		if got := r.take(); got != tc.want {
			t.Errorf("%q after %s: %s", tc.header, tc.loginReply, got)
		}
	}
}

// roundTrip returns a function that takes a pipeline through a Session.
func roundTrip() func() {
	now := time.Now()
	r := new(recorder)
	shared := newShared()
	shared.links.put(heldLink{id: "1234567890123", used: now})
	s := New(shared, r, Client{})
	s.Connected(true)
	s.FromNode(now, encodeReplies("ours +info"))
	commands := respclient.AppendCommand(respclient.AppendCommand(nil, "SET", "key", "value"), "GET", "key")
	replies := encodeReplies("+OK +OK $5 value")
	return func() {
		s.FromClient(now, commands)
		s.FromNode(now, replies)
		r.client = r.client[:0]
		r.node = r.node[:0]
	}
}

func TestCommandsAllocateNothing(t *testing.T) {
	// The race detector makes pools drop a part of what they get, which is less than one buffer a run.
	if n := testing.AllocsPerRun(1000, roundTrip()); n >= 1 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkRoundTrip(b *testing.B) {
	run := roundTrip()
	for b.Loop() {
		run()
	}
}

// No input of an application or a node may make a Session panic, however it is cut.
func FuzzSession(f *testing.F) {
	f.Add([]byte("MULTI\r\nSELECT 1\r\nSET k v\r\nEXEC\r\nSUBSCRIBE a\r\n"), encodeReplies("+OK +OK +QUEUED +QUEUED *2 +OK +OK"), uint8(3))
	f.Add([]byte("*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n\r\n*0\r\nBLPOP q 1\r\n*x"), encodeReplies("+OK :5 +OK -UNKNOWN +OK *1 :1"), uint8(1))
	f.Fuzz(func(t *testing.T, commands, replies []byte, piece uint8) {
		now := time.Unix(1e9, 0)
		s := New(newShared(), new(recorder), Client{})
		for len(commands)+len(replies) > 0 && s.phase != closed {
			n := min(int(piece)+1, len(commands))
			s.FromClient(now, commands[:n])
			commands = commands[n:]
			if s.phase == connecting {
				s.Connected(true)
			}
			n = min(int(piece)+1, len(replies))
			if s.phase.conversing() || s.phase == passing {
				s.FromNode(now, replies[:n])
			}
			replies = replies[n:]
			now = now.Add(time.Duration(piece) * time.Millisecond)
			s.Tick(now)
		}
	})
}
