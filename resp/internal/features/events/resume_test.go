package events

import (
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respscan"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// node is a Router with its log and its clock.
type node struct {
	*Router
	machine
	skew time.Duration
}

const historyBytes = 64 << 10

func newNode(t *testing.T, keyspaceEvents string) *node {
	n, cfg := new(node), config.New()
	n.level = release.LevelResumption
	testenv.Must(t, cfg.Set([][2]string{{KeyspaceSetting, keyspaceEvents}}, true))
	n.Router = newRouter(&n.machine, cfg)
	n.KeepHistory(historyBytes, func() time.Time { return time.Now().Add(n.skew) })
	n.Start()
	return n
}

func (n *node) apply(happened ...command.Event) {
	n.applied = point{n.applied.index + 1, n.applied.logTime + 1}
	if len(happened) > 0 {
		n.Route(n.applied.index, happened)
	}
}

func message(channel, text string) command.Event {
	return command.Event{Class: command.EventMessage, Key: channel, Message: text}
}

// stream is a proxy's connection to a node.
type stream struct {
	client
	session session.Session
	queue   output.PushQueue
	w       *wire.Writer
}

func (n *node) connect() *stream {
	s := &stream{w: wire.NewWriter()}
	s.queue.Bytes.Total = new(atomic.Int64)
	s.session.Subs.Hub, s.session.Subs.Client = n.Hub, s
	return s
}

func (s *stream) Receive(p output.Push, limit config.OutputLimit, now time.Time) {
	s.queue.Put(p, 0, limit, now)
}
func (s *stream) takePushes() { s.queue.Take(s.w, math.MaxInt, true, true) }

// subscriber is what a proxy knows, and what its application has got.
type subscriber struct {
	Resumption
	got []string
}

func (n *node) subscribe(names [pubsub.Kinds][]string) (*subscriber, *stream) {
	s, sub := n.connect(), &subscriber{Names: names, CatchUp: func() bool { return true }, Refusal: func() string { return "" }}
	s.session.Shared.ProxyFor.Marks.Store(true)
	n.ChangeSubscriptions(&s.session, s.takePushes, func() { subscribeAll(&s.session.Subs, names) })
	sub.read(s, math.MaxInt)
	return sub, s
}

// read takes at most so many marks and messages, and loses the rest. It reports whether there was a rest.
func (sub *subscriber) read(s *stream, pushes int) (cut bool) {
	s.takePushes()
	defer s.w.Reset()
	b, aside := s.w.Bytes(), false
	for ; len(b) > 0 && pushes > 0; pushes-- {
		size, _ := new(respscan.Scanner).Scan(b)
		push := b[:size]
		b = b[size:]
		switch mark, isMark := strings.CutPrefix(strings.TrimSpace(string(push)), link.MarkPrefix); {
		case isMark && mark == link.MarkAside:
			aside = true
		case isMark:
			sub.Position, sub.Received, sub.Digest = mark, 0, 0
		case aside:
			aside = false
		default:
			sub.got = append(sub.got, strings.Join(strings.Fields(string(push)), " "))
			sub.Received++
			sub.Digest = link.DigestMessage(sub.Digest, push)
		}
	}
	return len(b) > 0
}

var everything = [pubsub.Kinds][]string{{"a", "__keyevent@1__:set"}, {"*", "?", "[ab]", "*a"}, {"s"}}

func TestSubscriberIsResumedWhereverItsConnectionsBreak(t *testing.T) {
	set := command.Event{Class: command.EventString, Name: "set", DB: 1, Key: "k"}
	miss := command.Event{Class: command.EventMiss, Name: "keymiss", Key: "k"}
	entries := [][]command.Event{
		{message("a", "1"), miss, set, message("b", "2")},
		{},
		{{Class: command.EventTerm}},
		{message("a", "1"), {Class: command.EventShardMessage, Key: "s", Message: "3"}},
	}
	run := func(cuts ...int) (got []string, cut bool) {
		nodes := []*node{newNode(t, "KE$m"), newNode(t, "KE$m"), newNode(t, "KE$m")}
		for _, n := range nodes {
			n.apply(message("a", "before"))
		}
		sub, s := nodes[0].subscribe(everything)
		for _, happened := range entries {
			nodes[0].apply(happened...)
			for _, n := range nodes[1:] { // Only the reader's own node notices a missing key.
				n.apply(slices.DeleteFunc(slices.Clone(happened), func(e command.Event) bool { return e == miss })...)
			}
		}
		last := nodes[0]
		for i, pushes := range cuts {
			cut = sub.read(s, pushes) || cut
			last = nodes[i+1]
			s = last.connect()
			if text := last.Resume(&s.session, &sub.Resumption); text != "" {
				t.Fatalf("with cuts at %v: %s", cuts, text)
			}
		}
		last.apply(message("b", "live"))
		sub.read(s, math.MaxInt)
		return sub.got, cut
	}
	want, _ := run()
	if len(want) != 20 {
		t.Fatalf("an undisturbed subscriber gets %d messages: %q", len(want), want)
	}
	for first, cut := 0, true; cut; first++ {
		_, cut = run(first)
		for second := range 3 {
			if got, _ := run(first, second); !slices.Equal(got, want) {
				t.Fatalf("with cuts at %d and %d the subscriber gets\n%q, want\n%q", first, second, got, want)
			}
		}
	}
}

func TestResumedSubscriberGetsTheFieldsOfAHash(t *testing.T) {
	first, next := newNode(t, "hS"), newNode(t, "hS")
	first.apply(message("a", "before"))
	next.apply(message("a", "before"))
	sub, _ := first.subscribe([pubsub.Kinds][]string{{"__subkeyspace@0__:k"}})
	next.apply(command.Event{Class: command.EventHash, Name: "hset", Key: "k", Message: "4:name"})
	s := next.connect()
	if text := next.Resume(&s.session, &sub.Resumption); text != "" {
		t.Fatal(text)
	}
	sub.read(s, math.MaxInt)
	testenv.Contains(t, strings.Join(sub.got, "\n"), "hset|4:name")
}

func TestNodeThatCannotBeSureResumesNobody(t *testing.T) {
	first, second := message("a", "1"), message("a", "2")
	alike := func(n *node) { n.apply(); n.apply(first, second) }
	then := func(f func(*node, *subscriber)) func(*node, *subscriber) {
		return func(n *node, sub *subscriber) { alike(n); f(n, sub) }
	}
	for name, tc := range map[string]struct {
		prepare func(*node, *subscriber)
		want    string
	}{
		"the same log": {then(func(*node, *subscriber) {}), ""},
		"a snapshot":   {then(func(n *node, _ *subscriber) { n.apply(command.Event{Class: command.EventReplaced}) }), link.ErrGap},
		"too many bytes": {then(func(n *node, _ *subscriber) {
			n.apply(message("other", strings.Repeat("x", historyBytes)))
		}), link.ErrGap},
		"old messages": {then(func(n *node, sub *subscriber) {
			sub.Received, sub.Digest = 0, 0 // Otherwise the digest would show the gap too.
			for range pageAgeMax {
				n.history.grow()
			}
		}), link.ErrGap},
		"an old position":              {then(func(n *node, _ *subscriber) { n.skew = link.ResumeTime + time.Second }), link.ErrGap},
		"other keyspace events":        {then(func(n *node, _ *subscriber) { n.Keyspace.own.Store(newSelection("Eg")) }), link.ErrGap},
		"other messages in the entry":  {func(n *node, _ *subscriber) { n.apply(); n.apply(second, first) }, link.ErrGap},
		"the message in a later entry": {func(n *node, _ *subscriber) { n.apply(); n.apply(); n.apply(first) }, link.ErrGap},
		"a log that was put back": {func(n *node, _ *subscriber) {
			n.applied.logTime = 1000
			n.apply(command.Event{Class: command.EventTerm})
			n.apply(first, second)
		}, link.ErrGap},
		"a shorter log":        {func(n *node, _ *subscriber) { n.apply() }, link.ErrGap},
		"no leader":            {func(_ *node, sub *subscriber) { sub.CatchUp = func() bool { return false } }, errCannotDeliver},
		"a stuck node":         {then(func(n *node, _ *subscriber) { n.lagsUntil = time.Now().Add(time.Hour) }), errCannotDeliver},
		"lost mail":            {then(func(n *node, _ *subscriber) { n.apply(command.Event{Class: command.EventGap}) }), errMailLost},
		"a slot that has left": {then(func(n *node, _ *subscriber) { n.slots = new(slots.State) }), errSlotMoved},
		"a slot that is back": {then(func(n *node, _ *subscriber) {
			n.slots = new(slots.State)
			n.slots.Owned, n.slots.Epoch = slots.All(), 2
		}), errSlotMoved},
		"no permission": {then(func(_ *node, sub *subscriber) { sub.Refusal = func() string { return "NOPERM" } }), "NOPERM"},
		"no position":   {then(func(_ *node, sub *subscriber) { sub.Position = "1.2" }), errNoResumption},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old, next := newNode(t, "E$"), newNode(t, "E$")
				sub, s := old.subscribe(everything)
				alike(old)
				sub.read(s, 2) // These are the position of the first entry, and one message of the second.
				tc.prepare(next, sub)
				s = next.connect()
				if got := next.Resume(&s.session, &sub.Resumption); got != tc.want || s.session.Subs.Any() != (got == "") {
					t.Errorf("the node answers %q, want %q", got, tc.want)
				}
			})
		})
	}
}

func TestQuietSubscriberIsToldItsPositionOnceTheUpgradeIsFinal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, "")
		n.level--
		sub, s := n.subscribe(everything)
		n.apply(message("a", "1"))
		sub.read(s, math.MaxInt)
		if sub.Position != "" {
			t.Errorf("a position in the middle of an upgrade: %s", sub.Position)
		}
		n.level++
		n.apply()
		go n.TellPositions(t.Context())
		time.Sleep(2 * positionPeriod)
		synctest.Wait()
		sub.read(s, math.MaxInt)
		if at, _ := parsePosition(sub.Position); at.point != n.applied {
			t.Errorf("the subscriber is at %v, want %v", at.point, n.applied)
		}
		s.session.Subs.Clear()
		time.Sleep(link.LoggingTime - time.Second)
		if !n.HasProxySubscribers() {
			t.Error("messages may bypass the log while the subscriber can be resumed")
		}
		time.Sleep(2 * time.Second)
		if n.HasProxySubscribers() {
			t.Error("messages are logged for good")
		}
	})
}
