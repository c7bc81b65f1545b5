package events

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/features/tracking"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func TestWhoIsDismissed(t *testing.T) {
	subscribes := func(k pubsub.Kind, names ...string) func(*Router, *client) {
		return func(r *Router, c *client) {
			subs := pubsub.Subscriptions{Hub: r.Hub, Client: c}
			for _, name := range names {
				subs.Add(k, name)
			}
		}
	}
	tracks := func(o tracking.Options) func(*Router, *client) {
		return func(r *Router, c *client) { r.Tracker.Enable(c, wire.NewWriter(), &o) }
	}
	for name, test := range map[string]struct {
		listen    func(*Router, *client)
		dismissed bool
	}{
		"a channel":              {subscribes(pubsub.Channel, "news"), true},
		"a phone number":         {subscribes(pubsub.Channel, "+15550100"), true},
		"a shard channel":        {subscribes(pubsub.ShardChannel, "+sdown"), true},
		"every channel":          {subscribes(pubsub.Pattern, "*"), true},
		"Sentinel's channels":    {subscribes(pubsub.Channel, "+switch-master", "-sdown", "__sentinel__:hello"), false},
		"Sentinel's patterns":    {subscribes(pubsub.Pattern, "[-+]sdown", "+slave"), false},
		"Sentinel's and another": {subscribes(pubsub.Channel, "+switch-master", "news"), true},
		"tracking, but no read":  {tracks(tracking.Options{OptIn: true}), false},
		"BCAST":                  {tracks(tracking.Options{Bcast: true}), true},
		"REDIRECT":               {tracks(tracking.Options{Redirect: &client{id: 2}}), true},
		"the target of a REDIRECT": {func(r *Router, c *client) {
			tracks(tracking.Options{Redirect: c})(r, &client{id: 2})
		}, true},
		"a cached key": {func(r *Router, c *client) {
			reply := wire.NewWriter()
			r.Tracker.Enable(c, reply, &tracking.Options{})
			r.Route(1, []command.Event{{Class: command.EventRead, Key: "k", By: reply}})
		}, true},
	} {
		r := newRouter(new(machine), config.New())
		c := &client{id: 1}
		test.listen(r, c)
		r.DismissListeners("a test")
		if c.dismissed != test.dismissed {
			t.Errorf("%s: dismissed is %t", name, c.dismissed)
		}
	}
}

func TestSubscriptionsWaitForTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{lagsUntil: time.Now().Add(subscribeTimeout + time.Second)}
		r := newRouter(m, config.New())
		s := &session.Session{Ctx: t.Context()}
		admits := func(names string) bool { return r.Admits(s, pubsub.Channel, bytes.Fields([]byte(names))) }
		if admits("+sdown news") || !admits("+sdown -sdown") {
			t.Error("a node that lags must admit Sentinel's channels, and no others")
		}
		if r.AwaitAdmission(s) {
			t.Error("a subscription was admitted while the node lagged")
		}
		if !r.AwaitAdmission(s) || !admits("news") {
			t.Error("a subscription was not admitted when the node had caught up")
		}
	})
}

func TestLostMessagesOfAnotherShardDismissWhoCouldHaveHeardThem(t *testing.T) {
	r := newRouter(new(machine), config.New())
	var clients [pubsub.Kinds]client
	for k := range pubsub.Kinds {
		clients[k].id = int64(k)
		subs := pubsub.Subscriptions{Hub: r.Hub, Client: &clients[k]}
		subs.Add(k, "news")
	}
	r.Route(1, []command.Event{{Class: command.EventGap}})
	for k := range pubsub.Kinds {
		if clients[k].dismissed == (k == pubsub.ShardChannel) {
			t.Errorf("kind %d: dismissed is %t", k, clients[k].dismissed)
		}
	}
}
