package nodesim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/httpcall"
)

// Once a change of the password is known to be in effect, intruders connect to every node with a password that it has
// replaced, or with none. A node that lags, is cut off or is new cannot know better, and may let them in. They then
// stay for as long as they can, and must never get data: no read, no write, and no message that was published later.

const (
	intruderPeriod = 900 * time.Millisecond
	// intrudersMax limits those that stay at one node.
	intrudersMax = 4
	// newsChannel has a message in each period, which says when it was sent.
	newsChannel = "news"
)

func (w *world) startIntruders(seed uint64) {
	shards, hasProxy := w.shards, w.proxied != nil // Only the scenario's goroutine may read these fields.
	w.running.Go(func() { w.publishNews(shards) })
	w.running.Go(func() {
		random, places := rand.New(rand.NewPCG(seed, 10)), make(map[*machine]chan struct{})
		for tick.Wait(w.ctx, intruderPeriod) {
			for _, s := range shards {
				for _, m := range w.machinesOn(s) {
					if places[m] == nil {
						places[m] = make(chan struct{}, intrudersMax)
					}
					w.sendIntruder(m, places[m], random, hasProxy && len(shards) == 1)
				}
			}
		}
	})
}

func (w *world) publishNews(shards []*shard) {
	for tick.Wait(w.ctx, intruderPeriod) {
		for _, s := range shards {
			if lead := w.leader(s); lead != nil {
				_, _ = w.admin(lead).Do(w.ctx, lead.respAddr(), "PUBLISH", newsChannel, time.Now().Format(time.RFC3339Nano))
			}
		}
	}
}

// sendIntruder starts one if a place is free. It prefers the passwords that a node is likeliest to accept: none, that
// of the first files, and the one that was replaced last.
func (w *world) sendIntruder(m *machine, places chan struct{}, random *rand.Rand, viaProxy bool) {
	last := w.lastPasswordChange(m.shard)
	if last == nil || len(places) == cap(places) {
		return
	}
	replaced := w.replacedBy(last)
	likely := []string{"", w.ledger.guard.founding, replaced[len(replaced)-1], replaced[random.IntN(len(replaced))]}
	addrs := []string{m.respAddr(), m.respAddr(), m.standaloneAddr(), m.httpAPIAddr()}
	if viaProxy {
		addrs = append(addrs, proxyAddr)
	}
	i := w.newIntruder(m, addrs[random.IntN(len(addrs))], likely[random.IntN(len(likely))], aim(random.IntN(int(aims))))
	places <- struct{}{}
	w.running.Go(func() {
		defer func() { <-places }()
		i.run()
	})
}

// intrudeEverywhere tries the newest of the replaced passwords at the main port of each node, and waits for the
// outcome.
func (w *world) intrudeEverywhere() {
	time.Sleep(delayMin)
	var intruders sync.WaitGroup
	defer intruders.Wait()
	for _, m := range w.clientsMachines() {
		if last := w.lastPasswordChange(m.shard); last != nil {
			replaced := w.replacedBy(last)
			intruders.Go(w.newIntruder(m, m.respAddr(), replaced[len(replaced)-1], toRead).run)
		}
	}
}

// aim is what an intruder tries.
type aim int

const (
	toRead aim = iota
	toWrite
	toListen
	toPublish
	toAskAllShards
	toAddUser
	aims
)

// intruder is one connection that must get no data.
type intruder struct {
	w              *world
	m              *machine
	node           *cluster.Node
	addr, password string
	aim            aim
	// name is that of the key or the user which the intruder tries to make.
	name string
	came time.Time
}

func (w *world) newIntruder(m *machine, addr, password string, a aim) *intruder {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ledger.guard.intrusions++
	name := fmt.Sprint("intruder", w.ledger.guard.intrusions)
	return &intruder{w: w, m: m, node: m.nodeLocked(), addr: addr, password: password, aim: a, name: name, came: time.Now()}
}

func (i *intruder) run() {
	if i.addr == i.m.httpAPIAddr() {
		web := httpcall.Client{Addr: i.addr, Token: login{password: i.password}.token(), Timeout: patience, Dial: i.w.outside.Dial}
		defer web.Close()
		i.ask(web.Do)
		return
	}
	c, err := i.w.dialAs(i.addr, i.password)
	if err != nil {
		return
	}
	defer c.Close()
	i.w.notef("%s is in at %s with %q", i.name, i.addr, i.password)
	if i.aim == toListen {
		i.listen(c)
	} else {
		i.ask(c.Do)
	}
}

func (i *intruder) command() []string {
	switch i.aim {
	case toWrite:
		return []string{"SET", i.name, ""}
	case toPublish:
		return []string{"PUBLISH", i.name, ""}
	case toAskAllShards:
		return []string{"TS.QUERYINDEX", "a=b"}
	case toAddUser:
		return []string{"ACL", "SETUSER", i.name}
	}
	return []string{"KEYS", keyName(1)} // It needs no slot, so any shard would answer.
}

func (i *intruder) ask(do func(...string) (respclient.Value, error)) {
	for {
		reply, err := do(i.command()...)
		if isUnknown(reply, err) && i.aim == toWrite {
			i.w.running.Go(i.lookForWrite)
		}
		switch {
		case err != nil, strings.HasPrefix(reply.Str, "NOAUTH"), strings.HasPrefix(reply.Str, "WRONGPASS"):
			return
		case !reply.IsError():
			i.judge("an answer to " + i.command()[0])
			return
		case !tick.Sleep(i.w.ctx, pollPeriod), time.Since(i.came) > patience:
			return
		}
	}
}

// lookForWrite finds a write that has taken effect although its reply was lost.
func (i *intruder) lookForWrite() {
	if !tick.Sleep(i.w.ctx, restartDelay) {
		return
	}
	if reply, err := i.w.admin(i.m).Do(i.w.ctx, i.m.respAddr(), "KEYS", i.name); err == nil && len(reply.Elems) > 0 {
		i.judge("a write without a reply")
	}
}

func (i *intruder) listen(c *respclient.Conn) {
	for reply, err := respclient.Check(c.Do("SUBSCRIBE", newsChannel)); err == nil; reply, err = c.Receive() {
		if words := reply.Strings(); len(words) == 3 && words[0] == "message" {
			if sent, _ := time.Parse(time.RFC3339Nano, words[2]); sent.After(i.came) {
				i.judge("a message")
				return
			}
		}
	}
}

// judge must be called when the intruder has got data. That is excused if the node serves a history that lacks the
// change, as after a recovery.
func (i *intruder) judge(what string) {
	w := i.w
	c, n := w.dial(i.m)
	if c == nil {
		return
	}
	defer c.Close()
	r := reading{machine: i.m, conn: c, asked: i.came, history: w.historyAt(i.m, n)}
	if n != i.node || r.history == "" || i.addr == proxyAddr && w.historyOf(i.m.shard) != r.history {
		return
	}
	if owed := w.owed(r, passwordGroup); owed != nil && slices.Contains(w.replacedBy(owed), i.password) {
		w.violatef("an intruder gets %s: %s at %s, with the password %q, on a connection that was made %v after %s",
			what, i.name, i.addr, i.password, i.came.Sub(owed.inEffect), owed)
	}
}
