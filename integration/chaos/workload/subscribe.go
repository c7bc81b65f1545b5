package workload

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/workloads"
)

// subscribe has a publisher and a subscriber behind the proxy for each client. The subscriber has a channel, a pattern
// that matches it, and a shard channel, and stays for as long as the proxy keeps it (docs/adr/0097). Meanwhile it must
// hear each acknowledged message once and in order. Every second subscriber speaks RESP3.
type subscribe struct {
	*run
	connections, heard atomic.Int64
}

func newSubscribe(r *run) Workload { return &subscribe{run: r} }

// Run implements Workload.
func (w *subscribe) Run(ctx context.Context) {
	w.drive(ctx, func(c *client) {
		for round := 0; c.begin(); round++ {
			w.listen(c, w.key(c.id)+":"+strconv.Itoa(round))
			sleep(ctx, retryPause)
		}
	})
}

// listen is one connection of a subscriber.
func (w *subscribe) listen(c *client, channel string) {
	conn, err := c.dial(c.ctx, c.proxy(), longTimeout)
	if err != nil {
		return
	}
	defer conn.Close()
	hello := []string{"HELLO", strconv.Itoa(2 + c.id%2)}
	for _, words := range [][]string{hello, {"SUBSCRIBE", channel}, {"PSUBSCRIBE", channel}, {"SSUBSCRIBE", channel}} {
		if _, err := respclient.Check(conn.Do(words...)); err != nil {
			return
		}
	}
	w.connections.Add(1)
	var global, ofShard workloads.Newsletter
	readers := map[string]*workloads.Reader{
		"message": global.NewReader(), "pmessage": global.NewReader(), "smessage": ofShard.NewReader(),
	}
	sender := func(name string) func(string) command.Outcome {
		return func(text string) command.Outcome {
			_, outcome, _ := c.write(name, channel, text)
			return outcomes[outcome]
		}
	}
	for open := true; open && c.ctx.Err() == nil; open = w.judgeArrivals(conn, channel, readers) {
		for i := 0; i < messagesPerRound && c.begin(); i++ {
			global.Publish(sender("PUBLISH"))
			ofShard.Publish(sender("SPUBLISH"))
		}
	}
}

// judgeArrivals reads the messages that precede the reply to a PING. It returns false if the connection has ended, or
// has shown a violation.
func (w *subscribe) judgeArrivals(conn *respclient.Conn, channel string, readers map[string]*workloads.Reader) bool {
	violation := ""
	for err, answered := conn.Send("PING"), false; !answered && violation == ""; {
		var v respclient.Value
		if err == nil {
			v, err = respclient.Check(conn.Receive())
		}
		switch words := v.Strings(); {
		case err != nil:
			w.countRead(false)
			return false
		case len(words) >= 3 && readers[words[0]] != nil:
			w.heard.Add(1)
			violation = readers[words[0]].Hear(words[len(words)-1])
		case v.Str == "PONG", len(words) == 2 && words[0] == "pong":
			w.countRead(true)
			answered = true
		default:
			violation = fmt.Sprintf("the subscriber got %q", words)
		}
	}
	for _, r := range readers {
		violation = cmp.Or(violation, r.Overdue())
	}
	if violation != "" {
		w.addViolations(channel + ": " + violation)
	}
	return violation == ""
}

// Final implements Workload. Messages leave nothing to read.
func (w *subscribe) Final(context.Context) error { return nil }

// Check implements Workload.
func (w *subscribe) Check() Report {
	report := w.result()
	report.Details = fmt.Sprintf("%d messages heard on %d connections", w.heard.Load(), w.connections.Load())
	return report
}
