package route

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/resp"
)

var commands = sync.OnceValue(func() *command.Table { return resp.BuildTable(fsm.Commands) })

// world has shards, a proxy and its applications. The proxy learns of a change only when it asks, or by publish.
type world struct {
	t        *testing.T
	now      time.Time
	random   *rand.Rand
	cluster  *Cluster
	shards   []*modelShard
	apps     []*app
	values   map[string]string
	appended []string
	// later has what the Routers have asked for.
	later []func()
}

// newWorld returns one with the shards A, B and so on. A has all slots, but those of the keys b, c and so on.
func newWorld(t *testing.T, shards int) *world {
	w := &world{t: t, now: time.Unix(1e9, 0), random: rand.New(rand.NewPCG(1, 1)), values: map[string]string{}}
	shared := &relay.Shared{Table: commands(), Timeout: 2700 * time.Millisecond, Log: slog.New(slog.DiscardHandler)}
	shared.Routes.Store(true)
	w.cluster = &Cluster{Shared: shared, Refresh: func() { w.later = append(w.later, w.publish) }}
	w.addShard().owned = slots.All()
	for i := 1; i < shards; i++ {
		w.move(string(rune('a'+i)), w.addShard())
	}
	w.publish()
	return w
}

func (w *world) addShard() *modelShard {
	s := &modelShard{id: string(rune('A' + len(w.shards))), scripts: map[string]string{}, replies: map[string]string{}}
	s.arrived = map[string]int{}
	w.shards = append(w.shards, s)
	return s
}

// move gives the slot of a key to a shard, or to none.
func (w *world) move(key string, to *modelShard) {
	slot := slots.Of([]byte(key))
	for _, s := range w.shards {
		if s != to && s.owned.Has(slot) {
			w.invalidate(s, "")
		}
		s.owned = s.owned.Minus(slots.Range(slot, slot))
	}
	if to != nil {
		to.owned.Add(slot)
	}
}

func (w *world) publish() {
	table := PlainTable(w.shards[0])
	if len(w.shards) > 1 {
		var owners []*Owner
		for _, s := range w.shards {
			owners = append(owners, &Owner{ID: s.id, Shard: s, Slots: s.owned})
		}
		table = NewTable(w.shards[0], owners)
	}
	w.cluster.Table.Store(table)
	for _, a := range w.apps {
		a.router.Tick(w.now)
	}
}

// step makes one of the events happen that are due until a time, and reports whether there was one.
func (w *world) step(until time.Time) bool {
	var events []func()
	var deadline time.Time
	if len(w.later) > 0 {
		events = append(events, func() {
			event := w.later[0]
			w.later = w.later[1:]
			event()
		})
	}
	for _, a := range w.apps {
		deadline = earliest(deadline, a.router.Deadline())
		for _, l := range a.transports {
			if (l.dials && !l.shard.down) || (l.conn != nil && l.conn.ready()) {
				events = append(events, l.step)
			}
		}
	}
	switch {
	case len(events) > 0:
		events[w.random.IntN(len(events))]()
	case deadline.IsZero(), deadline.After(until):
		return false
	default:
		w.now = w.now.Add(max(deadline.Sub(w.now), time.Millisecond))
		for _, a := range w.apps {
			a.router.Tick(w.now)
		}
	}
	return true
}

// pass lets things take their course.
func (w *world) pass(d time.Duration) {
	until := w.now.Add(d)
	for steps := 0; w.step(until); steps++ {
		if steps > 1e5 {
			w.t.Fatal("the Routers never rest")
		}
	}
	w.now = until
}

// app is an application, and the Ports of its Router.
type app struct {
	world      *world
	router     *Router
	transports []*modelTransport
	got        []byte
}

func (w *world) connect() *app {
	a := &app{world: w}
	a.router = New(w.cluster, a, relay.Client{})
	w.apps = append(w.apps, a)
	return a
}

func (a *app) ToClient(b []byte) { a.got = append(a.got, b...) }
func (a *app) Close()            { a.ToClient([]byte("closed\r\n")) }
func (a *app) Wake()             { a.soon(a.router.Tick) }

func (a *app) EndSubscriber() {
	a.ToClient([]byte("pops-held\r\n"))
	a.soon(a.router.Leave)
}

func (a *app) soon(event func(time.Time)) {
	a.world.later = append(a.world.later, func() { event(a.world.now) })
}

func (a *app) NewTransport(shard Shard, upstream *Upstream) Transport {
	l := &modelTransport{world: a.world, shard: shard.(*modelShard), upstream: upstream}
	a.transports = append(a.transports, l)
	return l
}

// transportAt returns the open Transport to a shard, or nil.
func (a *app) transportAt(s *modelShard) *modelTransport {
	if i := slices.IndexFunc(a.transports, func(l *modelTransport) bool { return l.shard == s && l.conn != nil }); i >= 0 {
		return a.transports[i]
	}
	return nil
}

// send sends commands with commas between them.
func (a *app) send(pipeline string) {
	var b []byte
	for words := range strings.SplitSeq(pipeline, ",") {
		b = append(b, encode(strings.Fields(words)...)...)
	}
	a.router.FromClient(a.world.now, b)
}

// take returns the lines that have arrived, without the headers of strings and arrays.
func (a *app) take() string {
	var lines []string
	for line := range strings.Lines(strings.ReplaceAll(string(a.got), "*-1", "nil")) {
		if line[0] != '$' && line[0] != '*' {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	a.got = nil
	return strings.Join(lines, " ")
}

// expect lets a moment pass, and matches what has arrived against a pattern.
func (a *app) expect(pattern string) {
	a.world.t.Helper()
	a.world.pass(100 * time.Millisecond)
	got := a.take()
	if matches, _ := path.Match(pattern, strings.ReplaceAll(got, "/", "")); !matches {
		a.world.t.Fatalf("got %q, want %q", got, pattern)
	}
}

func (a *app) do(pipeline, pattern string) {
	a.world.t.Helper()
	a.send(pipeline)
	a.expect(pattern)
}

func (w *world) expectRan(s *modelShard, want string) {
	w.t.Helper()
	if got := strings.Join(s.ran, ", "); got != want {
		w.t.Fatalf("shard %s has run %q, want %q", s.id, got, want)
	}
	s.ran = nil
}

// expectArrived compares how often each shard has got a command since the last call, whether it has run it or not.
func (w *world) expectArrived(name string, want ...int) {
	w.t.Helper()
	var got []int
	for _, s := range w.shards {
		got = append(got, s.arrived[name])
		delete(s.arrived, name)
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("the shards have got %s %v times, want %v", name, got, want)
	}
}

type modelTransport struct {
	world    *world
	shard    *modelShard
	upstream *Upstream
	dials    bool
	conn     *modelConn
}

func (l *modelTransport) Connect(relay.Route)        { l.dials = true }
func (l *modelTransport) Disconnect()                { l.dials, l.conn = false, nil }
func (l *modelTransport) Release()                   { l.Disconnect() }
func (l *modelTransport) AskVoters() uint64          { return 0 }
func (l *modelTransport) Verdict() relay.Verdict     { return relay.Unconfirmed }
func (l *modelTransport) Misplaced(relay.Place) bool { return false }
func (l *modelTransport) Admits(*link.Hello) bool    { return true }
func (l *modelTransport) Blame()                     {}

func (l *modelTransport) ToNode(b []byte) {
	if len(l.conn.input) == 0 {
		l.shard.trips++
	}
	for len(b) > 0 {
		words := relay.Reply(b).Elements()
		b = b[len(fmt.Sprintf("*%d\r\n", len(words)))+len(bytes.Join(words, nil)):]
		var args []string
		for _, word := range words {
			args = append(args, relay.Reply(word).Text())
		}
		l.conn.input = append(l.conn.input, args)
	}
}

func (l *modelTransport) step() {
	if l.dials {
		l.dials = false
		l.conn = &modelConn{world: l.world, shard: l.shard, watched: map[string]string{}}
		l.upstream.Connected()
	} else {
		l.upstream.FromNode(l.world.now, []byte(l.conn.run()))
	}
}

func (l *modelTransport) lose(how relay.Loss) { l.upstream.NodeLost(l.world.now, how) }

func (l *modelTransport) message(text string) {
	l.upstream.FromNode(l.world.now, []byte(list(bulk("message"), bulk("ch"), bulk(text))))
}
