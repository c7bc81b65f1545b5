package events

import (
	"bytes"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/clients/output"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

// machine remembers what the Router has subscribed to.
type machine struct {
	classes, keyspace command.EventClass
	loading           bool
	// lagsUntil is when it stops lagging.
	lagsUntil time.Time
	applied   point
	level     uint32
	slots     *slots.State
}

func (m *machine) EventTime() int64 { return m.applied.logTime }
func (m *machine) Level() uint32    { return m.level }

func (m *machine) BetweenEntries(f func(uint64, int64, bool)) {
	f(m.applied.index, m.applied.logTime, false)
}

func (m *machine) OnEvents(classes command.EventClass, _ func(uint64, []command.Event)) {
	m.classes = classes
}
func (m *machine) OnKeyspaceEvents(listen func(command.KeyspaceEvents) command.EventClass) {
	m.keyspace = listen(command.KeyspaceEvents{})
}
func (m *machine) Loading() bool       { return m.loading }
func (m *machine) Slots() *slots.State { return m.slots }

func (m *machine) Lagging() string {
	if time.Now().Before(m.lagsUntil) {
		return "it is stuck"
	}
	return ""
}

func newRouter(m *machine, cfg *config.Config) *Router {
	return NewRouter(m, cfg, slog.New(slog.DiscardHandler), func(string) {})
}

type client struct {
	id        int64
	got       []string
	dismissed bool
}

func (c *client) ID() int64                     { return c.id }
func (c *client) Closed() bool                  { return false }
func (c *client) AcceptsInvalidation(bool) bool { return true }
func (c *client) TracksReads() bool             { return true }
func (c *client) Dismiss()                      { c.dismissed = true }
func (c *client) AbortAfter(time.Duration)      {}

func (c *client) Receive(p output.Push, _ config.OutputLimit, _ time.Time) {
	c.got = append(c.got, p.Channel+" "+p.Text)
}

func (c *client) CloseOnOverflow() { c.got = append(c.got, "closed") }

func TestLoadingNodeDropsOnlyHellos(t *testing.T) {
	m, cfg, c := &machine{loading: true}, config.New(), new(client)
	r := newRouter(m, cfg)
	r.Start()
	testenv.Must(t, cfg.Set([][2]string{{"notify-keyspace-events", "K$"}}, true))
	if m.classes != command.EventMessages|command.EventGap || m.keyspace != command.EventString {
		t.Errorf("subscribed to %b and %b", m.classes, m.keyspace)
	}
	subs := pubsub.Subscriptions{Hub: r.Hub, Client: c}
	subs.Add(pubsub.Pattern, "*")
	hello := command.Event{Class: command.EventMessage, Key: sentinel.HelloChannel}
	r.Route(1, []command.Event{
		{Class: command.EventString, DB: 2, Key: "k", Name: "set"},
		hello,
		{Class: command.EventMessage, Key: "news", Message: "today"},
	})
	m.loading = false
	r.Route(2, []command.Event{hello})
	if want := []string{"__keyspace@2__:k set", "news today", "__sentinel__:hello "}; !slices.Equal(c.got, want) || r.Receivers != 1 {
		t.Errorf("got %q, %d receivers", c.got, r.Receivers)
	}
}

func TestMonitorsSeeCommandsButNoSecrets(t *testing.T) {
	m, c, s := new(machine), new(client), &session.Session{Addr: &net.TCPAddr{Port: 7}}
	r := newRouter(m, config.New())
	show := func(line string, flags command.Flags) {
		r.Monitors.Show(s, 1, &command.Spec{Flags: flags}, bytes.Fields([]byte(line)))
	}
	r.StartMonitor(s, c)
	if m.classes&command.EventCall == 0 {
		t.Error("the calls of scripts are not subscribed to")
	}
	show("auth secret", 0)
	show("config get *", command.Admin)
	r.EndMonitor(s)
	if m.classes&command.EventCall != 0 || r.Monitors.Active() {
		t.Error("monitoring goes on")
	}
	show("ping", 0)
	if len(c.got) != 1 || !strings.HasSuffix(c.got[0], `[1 :7] "auth" "(redacted)"`) {
		t.Errorf("got %q", c.got)
	}
}
