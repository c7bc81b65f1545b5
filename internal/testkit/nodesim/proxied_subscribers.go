package nodesim

import (
	"cmp"
	"errors"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/workloads"
)

// Behind the proxy, a publisher sends numbered messages, and two subscribers count them (docs/adr/0097). Each
// subscribes to the channel and to a pattern, so a connection can break between the two copies of a message. One
// subscriber speaks RESP2, and the other RESP3. While it is connected, a subscriber must hear each acknowledged message
// once, and in order.

// audience is what the publisher and the subscribers share.
type audience struct {
	// newsletters has the *workloads.Newsletter of each history.
	newsletters sync.Map
	// heard counts the messages that have arrived, and closes the subscriptions that the proxy has ended.
	heard, closes atomic.Int64
}

const publisherPeriod = 700 * time.Millisecond

func (a *proxied) startAudience() {
	a.w.running.Go(a.runPublisher)
	for _, protocol := range []string{"2", "3"} {
		a.w.running.Go(func() {
			for tick.Wait(a.w.ctx, clerkPeriod) {
				if history := a.history(); history != "" {
					a.countMessages(history, protocol)
				}
			}
		})
	}
}

func (a *proxied) newsletter(history string) *workloads.Newsletter {
	n, _ := a.audience.newsletters.LoadOrStore(history, new(workloads.Newsletter))
	return n.(*workloads.Newsletter)
}

func newsletterChannel(history string) string { return "p:news:" + history }

func (a *proxied) runPublisher() {
	c := a.newConn()
	defer c.close()
	for a.awaitTurn(publisherPeriod) {
		history := a.history()
		if history == "" {
			continue
		}
		a.newsletter(history).Publish(func(text string) command.Outcome {
			switch reply := c.do("PUBLISH", newsletterChannel(history), text); {
			case isUnknown(reply, nil), a.history() != history:
				return command.Unknown
			case reply.IsError():
				return command.Refused
			}
			return command.Applied
		})
	}
}

// countMessages is one connection of a subscriber.
func (a *proxied) countMessages(history, protocol string) {
	c := a.newConn()
	defer c.close()
	if c.do("HELLO", protocol).IsError() {
		return
	}
	channel := newsletterChannel(history)
	if c.conn.Send("SUBSCRIBE", channel) != nil || c.conn.Send("PSUBSCRIBE", channel) != nil {
		return
	}
	c.conn.Timeout = 2 * time.Second
	readers := map[string]*workloads.Reader{} // by the kind of the messages
	for a.w.ctx.Err() == nil {
		push, err := respclient.Check(c.conn.Receive())
		violation := ""
		switch words := push.Strings(); {
		case a.history() != history:
			return
		case errors.Is(err, os.ErrDeadlineExceeded):
			for _, r := range readers {
				violation = cmp.Or(violation, r.Overdue())
			}
		case err != nil:
			if len(readers) == 2 && a.w.ctx.Err() == nil {
				a.audience.closes.Add(1)
			}
			return
		case strings.HasSuffix(words[0], "subscribe"):
			kind := strings.Replace(words[0], "subscribe", "message", 1)
			if readers[kind] != nil {
				violation = "a second confirmation"
			}
			readers[kind] = a.newsletter(history).NewReader()
		default:
			a.audience.heard.Add(1)
			violation = readers[words[0]].Hear(words[len(words)-1])
		}
		if violation != "" {
			a.w.violatef("a subscriber behind the proxy, in RESP%s: %s", protocol, violation)
			return
		}
	}
}
