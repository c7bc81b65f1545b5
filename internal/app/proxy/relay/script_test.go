package relay

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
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
	quorum                uint64
	verdict               Verdict
}

func (r *recorder) ToClient(b []byte) { r.client = append(r.client, b...) }
func (r *recorder) ToNode(b []byte)   { r.node = append(r.node, b...) }
func (r *recorder) Blame()            {}
func (r *recorder) Led() bool         { return r.led }
func (r *recorder) Wake()             { r.woken = true }
func (r *recorder) Admits(h *link.Hello) bool {
	return h != nil && strings.HasPrefix(h.Cluster, "ours")
}
func (r *recorder) Disconnect()          { r.misplaced = false }
func (r *recorder) Misplaced(Place) bool { return r.misplaced }
func (r *recorder) Close()               { r.acts = append(r.acts, "close") }

func (r *recorder) Verdict() Verdict { return r.verdict }

func (r *recorder) AskVoters() uint64 {
	r.verdict = Pending
	return r.quorum
}

func (r *recorder) Connect(route Route) {
	r.acts = append(r.acts, "connect"+strings.Repeat(" on", route.Turn))
}

var shorten = strings.NewReplacer(InvalidateAll, "EMPTY\r\n", errReadLost, "READLOST", errReadInDoubt, "READINDOUBT").Replace

// take describes what has happened, as in "app :1; node GET k; close". Errors are cut to their code.
func (r *recorder) take() string {
	var parts, replies, commands []string
	for line := range strings.Lines(shorten(string(r.client))) {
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
	*r = recorder{misplaced: r.misplaced, led: r.led, quorum: r.quorum, verdict: r.verdict}
	return strings.Join(parts, "; ")
}

var large = strings.Repeat("x", pieceBytesMin)

// digestOfMessage is the digest of the message m on the channel a.
var digestOfMessage = fmt.Sprint(link.DigestMessage(0, encodeReplies("*3 $7 message $1 a $1 m")))

var errorTexts = map[string]string{
	"-SKIPPED": link.ErrSkipped, "-NOLINK": link.ErrNoLink, "-LEVEL": link.ErrLevel, "-OLD": "ERR unknown subcommand 'LINK'",
	"-LOST": link.ErrReplyLost, "-ELSEWHERE": link.ErrElsewhere,
	"-GAP":         link.ErrGap,
	"-FEWREPLICAS": "NOREPLICAS Not enough good replicas to write.",
	"-ABORTED":     "EXECABORT Transaction discarded because of: CLUSTERDOWN no leader",
}

// encodeReplies turns each word into a line. An error that ends with "!" is sealed, and "ours" and "theirs" answer a
// greeting.
func encodeReplies(words string) (b []byte) {
	for word := range strings.FieldsSeq(words) {
		word, sealed := strings.CutSuffix(word, "!")
		if word == "ours" || word == "theirs" {
			word = "+OK\r\n" + `+{"seal":" #1","cluster":"` + word + `"}`
		} else if cluster, ok := strings.CutSuffix(word, "-resumes"); ok {
			word = "+OK\r\n" + `+{"seal":" #1","resumes":true,"cluster":"` + cluster + `"}`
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
	shared, shard := newShared(), new(Shard)
	shard.links.put(heldLink{id: "7", used: now})
	var s *Session
	connect := func() {
		s = New(shared, shard, r, Client{})
		s.Connected()
		s.FromNode(now, encodeReplies("ours +info"))
		r.take()
	}
	connect()
	first := s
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
		case "partial":
			s.FromClient(now, []byte("*2\r\n"))
		case "node":
			for _, c := range encodeReplies(rest) { // Replies may be cut anywhere.
				if s.phase.conversing() || s.phase == passing {
					s.FromNode(now, []byte{c})
				}
			}
		case "died", "dismissed", "abandoned":
			s.NodeLost(now, map[string]Loss{"died": Died, "dismissed": Dismissed, "abandoned": Abandoned}[verb])
		case "connected":
			s.Connected()
		case "after":
			d, _ := time.ParseDuration(rest)
			now = now.Add(d)
			if deadline := s.Deadline(); !deadline.IsZero() && !now.Before(deadline) {
				s.Tick(now)
			}
		case "quorum":
			r.quorum = 9
		case "confirmed", "unconfirmed":
			r.verdict = map[string]Verdict{"confirmed": Confirmed, "unconfirmed": Unconfirmed}[verb]
			s.Tick(now)
		case "led":
			r.led = true
		case "greeted": // Another Session is.
			newcomer := New(shared, shard, other, Client{})
			newcomer.Connected()
			newcomer.FromNode(now, encodeReplies("ours"))
		case "abandons": // Another Session does.
			shared.Cancellations.order(nil, scope{shard: shard}, Cancellation{Login: rest, Link: rest, Batch: 1})
		case "writes": // Another Session wants to.
			if !shared.Cancellations.pass(&ticket{scope: scope{shard: shard}}, other) {
				r.acts = append(r.acts, "waits")
			}
		case "again": // The application opens another connection.
			connect()
		case "unread": // The first Session's input is held up.
			first.CheckUnread(now)
		case "first": // Its node replies.
			first.FromNode(now, encodeReplies(rest))
		case "left": // Its application turns out to be gone.
			first.ClientHungUp(now)
		case "track":
			s.TrackOutput()
		case "unsent":
			s.Unsent(number(rest))
		case "undelivered":
			s.Undelivered()
		case "whole":
			shared.WholeReplyBytesMax = number(rest)
		case "cancel": // That many units have run.
			cancellations, done := shared.Cancellations.Next(shard)
			for _, f := range cancellations {
				act := fmt.Sprint("cancelled ", f.Link, " ", f.Batch)
				if f.From > 0 {
					act += fmt.Sprint(" from ", f.From)
				}
				r.acts = append(r.acts, act)
				f.Ran(now, number(rest))
			}
			done()
			if r.woken {
				s.Tick(now)
			}
		case "hangup":
			s.ClientHungUp(now)
		case "truncate":
			s.Truncate(now, "OOM no room")
		case "drain":
			s.Drain(now, time.Second)
		case "hold":
			s.HoldPops(now)
		case "release":
			s.ReleasePops(now)
		case "pooled":
			shard.links.put(heldLink{id: rest, used: now})
		case "misplaced":
			r.misplaced = true
		default:
			t.Fatalf("unknown event in %q", line)
		}
		if s.MissesMessages() && s.end.stage == serving { // The Router would have it closed.
			r.acts = append(r.acts, "broken")
		}
		if got := r.take(); got != strings.TrimSpace(strings.Replace(want, "DIGEST", digestOfMessage, 1)) {
			t.Fatalf("%s\ngot => %s", strings.TrimSpace(line), got)
		}
	}
}

// TestSession plays the scripts of testdata/session. Each follows a line with "==" and its name.
func TestSession(t *testing.T) {
	const dir = "testdata/session/"
	files, err := os.ReadDir(dir)
	testenv.Must(t, err)
	for _, file := range files {
		for _, section := range strings.Split(testenv.ReadText(t, dir+file.Name()), "== ")[1:] {
			name, script, _ := strings.Cut(section, "\n")
			t.Run(file.Name()+"/"+name, func(t *testing.T) { play(t, script) })
		}
	}
}

// redis-py and redis-rb send a whole pipeline again if any of its commands gets READONLY. So no such error may keep its
// code behind a write that has run, whatever lies in between.
func TestNoErrorInvitesAResendBehindAWrite(t *testing.T) {
	commands := map[rune]string{'w': "INCR a", 'r': "GET a", 'p': "PING"}
	for _, kinds := range []string{"w", "wr", "wp", "wrr", "rwr", "wrp", "wwr", "wrw"} {
		var pipeline []string
		for _, kind := range kinds + "w" {
			pipeline = append(pipeline, commands[kind])
		}
		all, replies := strings.Join(pipeline, ", "), strings.Repeat(":1 ", len(kinds))
		play(t, fmt.Sprintf("app %s => node NEXT 7 1 %d MIXED, %[1]s\nnode +OK %[3]s-READONLY => app %[3]s-NOTAPPLIED", all, len(pipeline), replies))
	}
}
