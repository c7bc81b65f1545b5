package nodesim

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// The proxy confirms plain reads itself (docs/adr/0085).

// runReader must see each count that the clerk has seen.
func (a *proxied) runReader() {
	c := a.newConn()
	defer c.close()
	for tick.Wait(a.w.ctx, clerkPeriod/2) {
		history := a.history()
		if history == "" {
			continue
		}
		a.w.mu.Lock()
		seen := a.bookLocked(history).counter
		a.w.mu.Unlock()
		reply := c.exchange([][]string{{"GET", counterKey(history)}}, func() {})[0]
		if count, _ := strconv.ParseInt(reply.Str, 10, 64); !reply.IsError() && count < seen && a.history() == history {
			a.w.violatef("a stale read behind the proxy: %d follows %d", count, seen)
		}
	}
}

// depose replaces leaders in each way that leaves them running, also just after a change of the voters. Meanwhile
// clients write and poll at whichever node leads, and others read and poll through the proxy.
func (w *world) depose(m *machine) {
	if w.proxied == nil {
		return
	}
	defer w.proxied.useRegister()()
	other := func(lead *machine) *machine { return without(m.shard.main, lead)[0] }
	for _, replace := range []func(lead *machine){
		w.cutOffBriefly,
		w.freeze,
		func(lead *machine) { w.perform(cluster.OpTransfer, other(lead)) },
		func(lead *machine) {
			w.perform(cluster.OpDemote, other(lead))
			time.Sleep(time.Duration(w.random.Int64N(int64(time.Second))))
			w.perform(cluster.OpPromote, other(lead))
			time.Sleep(time.Duration(w.random.Int64N(int64(time.Second))))
			w.cutOffBriefly(lead)
		},
	} {
		time.Sleep(2 * time.Second)
		if lead := w.leader(m.shard); lead != nil {
			w.provokeProxied()
			replace(lead)
		}
	}
}

// registerPause is far below the time that the proxy takes to learn of a new leader.
const registerPause = 30 * time.Millisecond

// useRegister starts the clients of depose.
func (a *proxied) useRegister() (stop func()) {
	w := a.w
	ctx, cancel := context.WithCancel(w.ctx)
	var clients sync.WaitGroup
	repeat := func(operate func(history, key string)) {
		for tick.Sleep(ctx, registerPause) {
			if history := a.history(); history != "" {
				operate(history, fmt.Sprintf("p:register:%s:%d", history, time.Since(w.began)/time.Second))
			}
		}
	}
	w.mu.Lock()
	machines := slices.Clone(w.machines)
	w.mu.Unlock()
	// Each machine has a queue whose worker polls there. The last queue's worker polls through the proxy.
	queues := make([]polledQueue, len(machines)+1)
	for i := range queues {
		queues[i].key = fmt.Sprintf("p:polled:%d:%d", i, time.Since(w.began))
	}
	first := a.history()
	contend := func(do caller, client int, queue *polledQueue, history, key string) {
		holds := func() bool { return a.history() == history }
		w.claimRegister(do, client, key, fmt.Sprint("claim ", client, "@", time.Since(w.began)), holds)
		if violation := queue.poll(do); violation != "" && history == first && holds() {
			w.violatef("%s", violation)
		}
	}
	for i, m := range machines {
		clients.Go(func() { repeat(func(history, key string) { a.writeRegister(m, history, key) }) })
		clients.Go(func() {
			repeat(func(history, key string) {
				if do := w.atLeader(m); do != nil {
					contend(do, m.number, &queues[i], history, key)
				}
			})
		})
		clients.Go(func() {
			for turn := 0; tick.Sleep(ctx, registerPause); turn++ {
				if do := w.atLeader(m); do != nil {
					queues[turn%len(queues)].push(do)
				}
			}
		})
	}
	clients.Go(func() {
		c := a.newConn()
		defer c.close()
		repeat(func(history, key string) {
			call := w.history.Begin()
			if reply := c.do("GET", key); !reply.IsError() && a.history() == history {
				w.history.Read(0, key, reply.Str, call)
			}
		})
	})
	clients.Go(func() {
		c := a.newConn()
		defer c.close()
		repeat(func(history, key string) { contend(c.do, 0, &queues[len(machines)], history, key) })
	})
	return func() {
		cancel()
		clients.Wait()
	}
}

func (a *proxied) writeRegister(m *machine, history, key string) {
	w := a.w
	if n := w.nodeOf(m); n == nil || !n.Leading() {
		return
	}
	c, _ := w.dial(m)
	if c == nil {
		return
	}
	defer c.Close()
	value := fmt.Sprint(m, "@", time.Since(w.began))
	call := w.history.Begin()
	reply, err := c.Do("SET", key, value)
	if unknown := isUnknown(reply, err); unknown || !reply.IsError() {
		w.history.Wrote(m.number, key, value, call, unknown || a.history() != history)
	}
}
