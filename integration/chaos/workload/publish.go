package workload

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/workloads"
)

const (
	messagesPerRound = 16
	// One in longRoundEvery rounds has a subscriber at every node, and lasts for longer than most faults.
	longRoundEvery       = 50
	messagesPerLongRound = 400
	longRoundPause       = 20 * time.Millisecond
	// A subscriber waits for its last message while its node answers so many PINGs, one after each pingPause. That is
	// several times what a node takes to find that it is stuck.
	pingsMax  = 1500
	pingPause = 20 * time.Millisecond
)

// publish sends messages in rounds, each to a channel of its own. In half of the rounds only the leader has a
// subscriber, so that messages may bypass the log (docs/adr/0018). That needs a single client. In the other rounds two
// random nodes have one, or all. Besides what workloads.CheckMessages requires, a subscriber hears every acknowledged
// message unless it is closed, and never one that follows a gap.
type publish struct{ *run }

func newPublish(r *run) Workload {
	r.o.Clients = 1
	return publish{r}
}

// Run implements Workload.
func (w publish) Run(ctx context.Context) {
	w.drive(ctx, func(c *client) {
		for round := 0; ; round++ {
			wanted, leaderOnly := c.isLeader, c.rng.IntN(2) == 0
			if leaderOnly {
				wanted = answersAsMaster
			}
			c.disconnect()
			c.turn++
			if !c.connect(ctx, wanted) {
				return
			}
			addrs := []string{c.addr}
			if nodes := w.o.Nodes(); !leaderOnly {
				addrs = append(addrs, nodes[c.rng.IntN(len(nodes))])
			}
			if c.rng.IntN(longRoundEvery) == 0 {
				w.round(c, w.key(round), w.o.Nodes(), messagesPerLongRound, longRoundPause)
				continue
			}
			w.round(c, w.key(round), addrs, messagesPerRound, 0)
		}
	})
}

func answersAsMaster(conn *respclient.Conn) bool {
	v, err := conn.Do("ROLE")
	return err == nil && isMaster(v)
}

// round subscribes at some nodes, publishes and checks.
func (w publish) round(c *client, channel string, addrs []string, messages int, pause time.Duration) {
	subscribers := map[string]*respclient.Conn{}
	for _, addr := range slices.Compact(addrs) {
		conn, err := c.dial(c.ctx, c.portOf(addr), shortTimeout)
		if err != nil {
			continue
		}
		defer conn.Close()
		if _, err := conn.Do("HELLO", strconv.Itoa(2+c.rng.IntN(2)), "SETNAME", channel); err != nil {
			continue
		}
		if _, err := respclient.Check(conn.Do("SUBSCRIBE", channel)); err == nil {
			subscribers[addr] = conn
		}
	}
	var published []workloads.Message
	for len(published) < messages && sleep(c.ctx, pause) && c.begin() {
		text := strconv.Itoa(len(published))
		_, outcome, _ := c.write("PUBLISH", channel, text)
		published = append(published, workloads.Message{Text: text, Outcome: outcomes[outcome]})
	}
	w.askMembers(c, channel, len(addrs))
	for addr, conn := range subscribers {
		heard, open, waited := awaitLast(c.ctx, conn, published)
		w.countRead(open)
		passed := waited
		for i, m := range slices.Backward(published) {
			acknowledged := m.Outcome == command.Applied
			published[i].Owed = acknowledged && passed
			passed = passed || slices.Contains(heard, m.Text)
		}
		for _, v := range workloads.CheckMessages(published, heard) {
			w.addViolations(channel + " at " + addr + ": " + v)
		}
	}
}

// awaitLast returns a subscriber's messages once it has heard the last acknowledged one. It gives up when ctx ends,
// when the connection is no longer open, or when it has waited for as long as a node may take.
func awaitLast(ctx context.Context, conn *respclient.Conn, published []workloads.Message) (heard []string, open, waited bool) {
	last := ""
	for _, m := range published {
		if m.Outcome == command.Applied {
			last = m.Text
		}
	}
	for range pingsMax {
		more, open := drain(conn)
		heard = append(heard, more...)
		if !open || last == "" || slices.Contains(heard, last) || !sleep(ctx, pingPause) {
			return heard, open, false
		}
	}
	return heard, true, true
}

// drain returns a subscriber's messages. complete is set if they are all that its node had queued.
func drain(conn *respclient.Conn) (heard []string, complete bool) {
	for err := conn.Send("PING"); err == nil; {
		var v respclient.Value
		v, err = respclient.Check(conn.Receive())
		switch words := v.Strings(); {
		case len(words) == 3 && words[0] == "message":
			heard = append(heard, words[2])
		case len(words) == 2 && words[0] == "pong", v.Str == "PONG": // The latter is RESP3.
			return heard, true
		}
	}
	return heard, false
}

// Final implements Workload. Messages leave nothing to read.
func (w publish) Final(context.Context) error { return nil }

// Check implements Workload.
func (w publish) Check() Report { return w.result() }
